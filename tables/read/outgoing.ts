// Converts table rows and outbox entries to messages.
import { type BadBytes, isMarked } from '../capture/bad-bytes.ts';
import { OUTBOX, type Sent } from '../capture/outbox.ts';
import type { PublishableRow } from '../capture/row-texts.ts';
import {
  DEEPEST_NESTING,
  fieldsOf,
  isDeeperThan,
  MAX_BODY_BYTES,
  MAX_ROW_JSON,
  parsedOf,
  timeOrderedId,
} from '../../messages/body.ts';
import { parseJson } from '../../messages/json.ts';
import { numberOfRow, type Outgoing, writeEnvelope } from '../../messages/outgoing.ts';
import type { AttachedTable } from '../../messages/source-table.ts';
import { readAlias } from '../../rabbitmq/headers.ts';
import { TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { mapRow } from './map.ts';

/** Metadata shared by a target's rows: where they come from, and how the destination handles deletes. */
export interface RowStamp {
  system: string;
  kind: string;
  table: string;
  /** The primary key column names. */
  key: readonly string[];
  deletes: 'keep' | 'follow';
  map?: AttachedTable['map'];
  /** The ID of the description that the destination table must match. */
  description?: string | undefined;
}

/** Builds the message for a row from an attached table. */
export function messageOfRow(read: PublishableRow, stamp: RowStamp, id: string, successorId?: string): Outgoing {
  const { kind, system: source, table, description } = stamp;
  const key = namedKey(stamp, read.key);
  const row = description === undefined ? { table, key } : { table, key, description };
  const mapped = stamp.map && read.text !== undefined ? mapRow(stamp.map, read.text, stamp.key, read.key) : undefined;
  const json = mapped ? mapped.json : read.text;
  if (mapped?.fault !== undefined) {
    const notice = { refused: `${nameOfRow(read, stamp)} was not published, because ${mapped.fault}` };
    return { kind, id, source, row, notice, ...(mapped.hasThrown && { mapError: mapped.fault }) };
  }
  const refused = refusalOfRow(read, json, stamp);
  if (refused !== undefined) return { kind, id, source, row, notice: { refused } };
  if (json !== undefined) return { kind, id, source, row, json };
  const deleted = read.hasBadKey ? 'keep' : stamp.deletes;
  const typed = read.keyData === undefined ? {} : { key_data: parseJson(read.keyData) };
  if (read.successor && successorId !== undefined) {
    const successor = { message_id: successorId, key: namedKey(stamp, read.successor) };
    return { kind, id, source, row, notice: { deleted, ...typed, successor } };
  }
  if (read.isFiltered) return { kind, id, source, row, notice: { deleted, filtered: true, ...typed } };
  return { kind, id, source, row, notice: { deleted, ...typed } };
}

const namedKey = ({ key }: RowStamp, values: readonly string[]) =>
  Object.fromEntries(key.map((name, n) => [name, values[n]]));

const nameOfRow = ({ key }: PublishableRow, stamp: RowStamp): string =>
  `the row of ${stamp.table} with ${stamp.key.map((name, n) => `${name} = "${key[n]?.slice(0, 200) ?? ''}"`).join(', ')}`;

/** Returns the reason to dead-letter a row, or undefined if the row can be sent. */
function refusalOfRow(read: PublishableRow, text: string | undefined, stamp: RowStamp): string | undefined {
  const { key, tooLarge, badBytes } = read;
  if (tooLarge !== undefined)
    return (
      `${nameOfRow(read, stamp)} has ${tooLarge.bytes} bytes, and the limit is 8 MiB. Its largest column is ${tooLarge.column}. ` +
      'Shorten the value in the source, or leave the column out with except'
    );
  const fault = badBytes ? faultOfBytes(badBytes) : text && faultOfJson(text, MAX_ROW_JSON);
  if (!fault) return undefined;
  const columns = badBytes ? [...stamp.key.filter((_, n) => isMarked(key[n] ?? '')), ...columnsWith(badBytes)] : [];
  const where = columns.length > 0 ? ` in column ${[...new Set(columns)].join(', ')}` : '';
  return `${nameOfRow(read, stamp)} ${fault}${where}. Correct it in the source, which then publishes it again`;
}

const faultOfBytes = ({ encoding }: BadBytes): string =>
  encoding === 'SQL_ASCII' ? 'has bytes that are not UTF-8' : `has bytes that are not characters of ${encoding}`;

/** Returns the columns that contain invalid bytes. This can only be determined for the SQL_ASCII encoding. */
function columnsWith({ encoding, lossy }: BadBytes): string[] {
  const fields = encoding === 'SQL_ASCII' ? fieldsOf(parsedOf(Buffer.from(lossy))) : {};
  return Object.keys(fields).filter((name) => JSON.stringify(fields[name]).includes('\uFFFD'));
}

/** Leaves room for two more levels of JSON nesting: the envelope, and the array that may pack several messages into one delivery. */
const DEEPEST_DATA = DEEPEST_NESTING - 2;
const LARGEST_DATA = MAX_BODY_BYTES - 2_000;

/** Detects data that would make a consumer reject the whole delivery, including the other messages in the same list. */
function faultOfJson(json: string, limit = LARGEST_DATA): string | undefined {
  if (json.length <= 2 * DEEPEST_DATA) return undefined;
  // The database has checked the size in its own encoding, but UTF-8 may need more bytes.
  if (json.length * 3 > limit && Buffer.byteLength(json) > limit)
    return `has ${Buffer.byteLength(json)} bytes in UTF-8, which do not fit into a message`;
  const mayBeDeep = json.split(/[[{]/, DEEPEST_DATA + 2).length > DEEPEST_DATA + 1;
  if (mayBeDeep && isDeeperThan(JSON.parse(json), DEEPEST_DATA)) return `is nested deeper than ${DEEPEST_DATA} levels`;
  return undefined;
}

/** AMQP limits the `type` property to this many bytes. */
const LONGEST_KIND = 255;
/** How many characters of oversized data to keep in the dead letter. Small enough to fit in a message even if fully escaped. */
const KEPT_OF_LARGE = 40_000;

/** Builds the message for an outbox entry. An invalid entry becomes a dead letter that includes the original payload. */
export function messageOfSent({ n, messageId: id, kind, data, sendAt, cancels }: Sent, source: string): Outgoing {
  const isKind =
    typeof kind === 'string' && kind !== '' && kind !== TICKET_TYPE && Buffer.byteLength(kind) <= LONGEST_KIND;
  const shown = (text: string | BadBytes) => (typeof text === 'string' ? text : text.escaped);
  if (cancels) {
    const alias = readAlias(fieldsOf(parsedOf(Buffer.from(shown(data)))));
    return { kind: shown(kind), id, source, command: 'cancel', ...(alias && { alias }) };
  }
  const faultOfData = typeof data === 'string' ? faultOfJson(data) : faultOfBytes(data);
  // `ingestion.send` numbers entries with microsecond timestamps. A number from the column's default says nothing about the time.
  const sentAt = Number(n) > 1e15 ? Math.ceil(Number(n) / 1_000) : undefined;
  if (isKind && faultOfData === undefined) return { kind, id, source, json: shown(data), sendAt, sentAt };
  const fault = isKind ? faultOfData : `has "${shown(kind).slice(0, 80)}" as its kind, which is not the name of a kind`;
  const refused = `the message "${id}" in ${OUTBOX} ${fault}. Send it again with ingestion.send(kind, data), and discard this dead letter`;
  const sent = { kind: shown(kind), data: shown(data) };
  const whole = { kind: isKind ? kind : OUTBOX, id, source, notice: { refused_by_source: refused, sent } };
  if (Buffer.byteLength(writeEnvelope(whole)) <= LARGEST_DATA) return whole;
  const beginning = { kind: sent.kind.slice(0, LONGEST_KIND), data: sent.data.slice(0, KEPT_OF_LARGE) };
  return { ...whole, notice: { refused_by_source: refused, beginning } };
}

/** Derives a deterministic message ID for a row. For numeric keys, IDs follow key order, because random IDs are slower to insert. */
export const rowMessageId = (namespace: string, key: readonly string[]): string =>
  timeOrderedId(numberOfRow(key), JSON.stringify([namespace, ...key]));
