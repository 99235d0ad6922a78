/** Serializes a message to exactly `bytes` bytes, using an additional field that consumers ignore (docs/rabbitmq/format.md). */
export function paddedBody(message: object, bytes: number): Buffer {
  const bare = Buffer.byteLength(JSON.stringify({ ...message, padding: '' }));
  if (bare > bytes) throw new RangeError(`the message has ${bare} bytes without padding`);
  return Buffer.from(JSON.stringify({ ...message, padding: 'x'.repeat(bytes - bare) }));
}
