// Builds the message envelope for all senders. Destinations store body digests, so the fields and their order must not change.
import { rememberingLast } from '../runtime/remembering.ts';
import { idOfName } from './body.ts';
import type { Received } from './received.ts';

/** A message that is about to be published. It has one of `data`, `json`, `notice` and `body`. */
export interface Outgoing {
  kind: string;
  id: string;
  /** The name of the sending system. */
  source: string;
  /** For a source row: its table, its primary key, and the ID of the table description it depends on. */
  row?: { table: string; key: Readonly<Record<string, string | undefined>>; description?: string };
  /** Stored versions below this number are replaced even if their content is the same. Not included in the body. */
  rerun?: number | undefined;
  data?: unknown;
  /** The data as JSON text. It is not parsed, so numbers keep all their digits. */
  json?: string | undefined;
  notice?: Notice;
  /** Set if a row was refused because `map` threw. Not included in the body. */
  mapError?: string;
  /** The complete body, for plugin kinds with a custom format. */
  body?: string;
  /** Only set if the message came from another program. */
  received?: Received | undefined;
  /** When the first attempt is due. Not supported for source rows or received messages. */
  sendAt?: Date | undefined;
  /** The time of a schedule's run. Only read if the source is `SCHEDULE_SOURCE`. */
  scheduledAt?: Date | undefined;
  /** When the message entered the outbox, in epoch milliseconds. */
  sentAt?: number | undefined;
  /** Only for an outbox entry with a key: its time in microseconds, which tells a new message after a cancel from a redelivery. */
  issued?: number;
  /** If set, this is a command that targets the earlier message with the same `id`. Commands carry no data. */
  command?: 'cancel';
  /** Only for a command that names its message by key. See `idsOfKey`. */
  alias?: string;
}

/** Sent instead of data when a row was deleted, or when a row or outbox entry must be dead-lettered. */
export type Notice =
  /** `filtered` means that the row still exists but fails the table's filter. `key_data` is the key in the form that handlers receive. */
  | { deleted: 'keep' | 'follow'; filtered?: true; key_data?: unknown; successor?: { message_id: string; key: object } }
  | { refused: string }
  | { refused_by_source: string; sent: object }
  | { refused_by_source: string; beginning: object };

/** Derives a message ID from a key supplied by a publisher or handler. `kind` must be the kind's original name. */
export const idOfKey = ({ system, kind, key }: { system: string; kind: string; key: string }): string =>
  idOfName(JSON.stringify({ system, type: kind, key }));

/** The ID of a webhook, or of a message from another program's queue. */
export const idOfReceived = (kind: string, key: string): string => idOfName(JSON.stringify(['received', kind, key]));

/** The source name of messages received over HTTP. They exist only in the destination, not in a source database. */
export const HTTP_SOURCE = 'storefront';

/** The source name of the runs of schedules. The prefix keeps it apart from the names of users' systems. */
export const SCHEDULE_SOURCE = 'ingestion:schedule';

/** The source name of messages that `sendIn` writes to the destination. */
export const SEND_IN_SOURCE = 'ingestion:send-in';

/** The source name of a publisher without the option `system`. */
export const DEFAULT_SYSTEM = 'application';

/** The source name that the balance uses for all follow-ups. */
export const FOLLOW_UP_SOURCE = 'follow-up';

/**
 * Returns the ID that a key gives to a new message. The application and its handlers share their keys. A follow-up may be stored
 * under the key's other ID, `alias`, instead. See db/destination/functions/keys.sql.
 */
export function idsOfKey(kind: string, key: string, system = DEFAULT_SYSTEM): { id: string; alias?: string } {
  const idIn = (system: string) => idOfKey({ system, kind, key });
  const isShared = system === DEFAULT_SYSTEM || system === FOLLOW_UP_SOURCE;
  return isShared ? { id: idIn(DEFAULT_SYSTEM), alias: idIn(FOLLOW_UP_SOURCE) } : { id: idIn(system) };
}

/**
 * Outbox entries with a key get this prefix before the name of their source, which does not count them. It cannot know which ones are
 * duplicates, so the balance would report those as lost.
 */
export const KEYED_PREFIX = 'keyed:';

/** Returns the system from which a source's messages derive their IDs. `sendIn` shares the keys of the default publisher. */
export const systemOfKeys = (source: string): string =>
  source === SEND_IN_SOURCE || source.startsWith(KEYED_PREFIX) ? DEFAULT_SYSTEM : source;

/** Derives an ID for an HTTP request, so that repeats can be detected. `name` holds the idempotency key, or the body if there is no key. */
export const idOfRequest = (kind: string, owner: string | undefined, name: object, ...period: number[]): string =>
  idOfName(JSON.stringify([kind, owner ?? null, name, ...period]));

/** 2^48, the exclusive upper bound for a message ID's numeric prefix. */
const TOO_LARGE = 281_474_976_710_656;

/** Returns the numeric prefix for a source row's message ID: the first key value if it is an integer in range, otherwise 0. */
export function numberOfRow(key: readonly string[]): number {
  const number = Number(key[0]);
  return Number.isSafeInteger(number) && number >= 0 && number < TOO_LARGE ? number : 0;
}

/** Returns the message body as an object, so that senders can validate it. */
export function envelopeOf(message: Omit<Outgoing, 'kind' | 'json' | 'body'>): Record<string, unknown> {
  const { id, source, row, data, notice, received, sendAt } = message;
  if (row) {
    const { table, key, description } = row;
    const origin = description === undefined ? { system: source, table } : { system: source, table, description };
    return { message_id: id, origin, key, data, ...notice };
  }
  const envelope = { message_id: id, origin: { system: source }, data, ...notice, ...(received && { received }) };
  if (message.scheduledAt) return { ...envelope, scheduled_at: message.scheduledAt.toISOString() };
  return sendAt ? { ...envelope, send_at: sendAt.toISOString() } : envelope;
}

/** Serializes the message body to JSON. */
export function writeEnvelope(message: Outgoing): string {
  const { id, source, row, body, json, received } = message;
  if (body !== undefined) return body;
  if (json === undefined) return JSON.stringify(envelopeOf(message));
  if (row) {
    // Produces the same text as serializing `envelopeOf`, in a third of the time.
    const description = row.description === undefined ? '' : `,"description":${descriptionText(row.description)}`;
    const origin = `{"system":${sourceText(source)},"table":${tableText(row.table)}${description}}`;
    return `{"message_id":"${id}","origin":${origin},"key":${JSON.stringify(row.key)},"data":${json}}`;
  }
  const start = JSON.stringify(envelopeOf(received ? { id, source } : message)).slice(0, -1);
  return `${start},"data":${json}${received ? `,"received":${JSON.stringify(received)}` : ''}}`;
}

const quoted = (text: string): string => JSON.stringify(text);
const sourceText = rememberingLast(quoted);
const tableText = rememberingLast(quoted);
const descriptionText = rememberingLast(quoted);
