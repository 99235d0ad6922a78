// Closes gaps in how amqplib receives messages. This file uses its internals.
import type { Channel, ChannelModel, GetMessage } from 'amqplib';
import { reasonOf } from '../runtime/errors.ts';
import { decodeTable, isOrdinary } from './field-tables.ts';

export interface FrameReader {
  /** The bytes that have been received but not parsed yet. */
  rest: Buffer;
  recvFrame: () => false | { fields?: object };
}

export const HEADER_FRAME = 2;
/** Byte offsets. A frame's payload begins at `FRAME_START`. Within a header frame's payload, the properties begin at `HEADER_START`. */
export const FRAME_START = 7;
export const HEADER_START = 12;
const SIZE_AT = 3;

/** The flags of the first three properties. */
const CONTENT_TYPE = 0x8000;
const CONTENT_ENCODING = 0x4000;
const HEADERS = 0x2000;

/** Returns the offset of the first frame's end marker, or Infinity if its size has not arrived yet. */
export const endOfFrame = (bytes: Buffer): number =>
  bytes.length >= FRAME_START ? FRAME_START + bytes.readUInt32BE(SIZE_AT) : Infinity;

/** Returns the offset of the length of the headers, if the first frame is complete and has headers. */
function findHeaders(bytes: Buffer): number | undefined {
  if (bytes[0] !== HEADER_FRAME || endOfFrame(bytes) >= bytes.length) return undefined;
  let at = FRAME_START + HEADER_START + 2;
  const flags = bytes.readUInt16BE(at - 2);
  if (flags & CONTENT_TYPE) at += 1 + bytes.readUInt8(at);
  if (flags & CONTENT_ENCODING) at += 1 + bytes.readUInt8(at);
  return flags & HEADERS ? at : undefined;
}

/** Makes the connection decode all headers that RabbitMQ accepts. If a frame still cannot be parsed, the connection closes with an error that says so. */
export function acceptAllHeaders(model: Pick<ChannelModel, 'connection'>): void {
  const connection = model.connection as unknown as FrameReader;
  const receive = connection.recvFrame.bind(connection);

  function receiveFrame(): ReturnType<typeof receive> {
    const { rest } = connection;
    const at = findHeaders(rest);
    if (at === undefined) return receive();
    const [start, end] = [at + 4, at + 4 + rest.readUInt32BE(at)];
    if (isOrdinary(rest, start, end)) return receive();
    const headers = decodeTable(rest.subarray(start, end));
    // amqplib parses a copy of the frame, whose table is empty.
    const next = endOfFrame(rest) + 1;
    const copy = Buffer.concat([rest.subarray(0, at), Buffer.alloc(4), rest.subarray(end, next)]);
    copy.writeUInt32BE(copy.length - FRAME_START - 1, SIZE_AT);
    connection.rest = copy;
    const frame = receive();
    connection.rest = rest.subarray(next);
    if (frame && frame.fields) Object.assign(frame.fields, { headers });
    return frame;
  }

  connection.recvFrame = () => {
    try {
      return receiveFrame();
    } catch (error) {
      // After reading from the socket, amqplib calls this function again, so an error can pass here twice.
      throw error instanceof FrameError ? error : new FrameError(`a frame could not be parsed: ${reasonOf(error)}`);
    }
  };
}

class FrameError extends Error {}

interface Requests {
  /** The requests that amqplib sends one by one, each once the previous one has its answer. */
  pending: { method: number | undefined; fields: object }[];
  sendImmediately: (method: number | undefined, fields: object) => boolean;
}

const pipelining = new WeakSet<Channel>();

/** Sends the waiting requests now. RabbitMQ answers the requests of a channel in their order, so amqplib still finds the callback of each. */
function sendPending(channel: Channel): void {
  const requests = channel as unknown as Requests;
  if (!pipelining.has(channel)) {
    const send = requests.sendImmediately.bind(requests);
    requests.sendImmediately = (method, fields) => method === undefined || send(method, fields);
    pipelining.add(channel);
  }
  for (const request of requests.pending) {
    requests.sendImmediately(request.method, request.fields);
    request.method = undefined;
  }
}

/**
 * Polls a queue `count` times in one round trip, and passes on each answer as it arrives. Use this instead of `channel.get`, which never
 * settles if the channel or its connection closes between the broker's answer and the end of the message. Rejects in that case.
 */
export function getMessages(
  channel: Channel,
  queue: string,
  count: number,
  onAnswer: (answer: GetMessage | false) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    // If the broker has refused the request, its error rejects first.
    const onClose = () => setImmediate(() => reject(new Error('the channel closed during a delivery')));
    channel.once('close', onClose);
    void Promise.all(Array.from({ length: count }, () => channel.get(queue).then(onAnswer)))
      .then(() => resolve(), reject)
      .finally(() => channel.off('close', onClose));
    if (count > 1) sendPending(channel);
  });
}
