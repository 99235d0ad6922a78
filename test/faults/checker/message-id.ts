import { createHash } from 'node:crypto';

/**
 * The message ID of a source row. This is an independent implementation of the documented rule: a UUIDv8 (RFC 9562) made of
 * `created_at` in milliseconds (48 bits, 0 for times before 1970) and the SHA-256 of `namespace:system:table:id:created_at`. The
 * namespace is stored in `source_identity` of the source database.
 */
export function messageIdOf(
  namespace: string,
  row: { system: string; table: string; id: string; createdAt: string },
): string {
  const name = [namespace, row.system, row.table, row.id, row.createdAt].join(':');
  return uuidOf(Math.max(0, new Date(row.createdAt).getTime()), name);
}

/** The message ID of a row in an attached table. It begins with the first value of the key if that is a number of up to 48 bits. */
export function rowMessageIdOf(namespace: string, key: readonly string[]): string {
  const first = Number(key[0]);
  return uuidOf(
    Number.isInteger(first) && first >= 0 && first < 2 ** 48 ? first : 0,
    JSON.stringify([namespace, ...key]),
  );
}

function uuidOf(number: number, name: string): string {
  const prefix = number.toString(16).padStart(12, '0');
  const hash = createHash('sha256').update(name).digest('hex');
  // Version and variant replace some bits of the hash.
  const id = `${prefix}8${hash.slice(0, 3)}${(8 + (parseInt(hash.charAt(3), 16) % 4)).toString(16)}${hash.slice(4, 19)}`;
  return id.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
