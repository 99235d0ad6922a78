// The envelope of a message, as every sender writes it. Destinations keep digests of bodies, so its fields and their order must not change.
import { rememberingLast } from '../runtime/remembering.ts';
import { idOfName } from './body.ts';
import type { Received } from './received.ts';

/** A message that is about to be published. It has one of `data`, `json`, `notice` and `body`. */
export interface Outgoing {
  kind: string;
  id: string;
  /** The name of the system that sends it. */
  source: string;
  /** The source row that the message carries, with the names and values of the primary key, and the ID of the description that it needs. */
  row?: { table: string; key: Readonly<Record<string, string | undefined>>; description?: string };
  /** See `Version`. It is not part of the body. */
  rerun?: number | undefined;
  data?: unknown;
  /** The data as JSON text. It is not parsed, so numbers keep all their digits. */
  json?: string | undefined;
  notice?: Notice;
  /** The complete body, for a plugin's kind that has its own format. */
  body?: string;
  /** Only set if another program has written the message. */
  received?: Received | undefined;
  /** When its first attempt is due. Rows and received messages cannot have it. */
  sendAt?: Date | undefined;
  /** When it entered the outbox, in milliseconds since 1970. */
  sentAt?: number | undefined;
  /** Turns this into a command, without data, for the earlier message with the same `id`. */
  command?: 'cancel';
}

/** Takes the place of the data if a row was deleted, or if a row or an entry of the outbox has to become a dead letter. */
export type Notice =
  /** With `filtered`, the row exists, but does not meet the condition `where`. `key_data` is the key as handlers get it. */
  | { deleted: 'keep' | 'follow'; filtered?: true; key_data?: unknown; successor?: { message_id: string; key: object } }
  | { refused: string }
  | { refused_by_source: string; sent: object }
  | { refused_by_source: string; beginning: object };

/** The ID of the message that a publisher or a handler sends with a key. `kind` is the first name that the kind has had. */
export const idOfKey = ({ system, kind, key }: { system: string; kind: string; key: string }): string =>
  idOfName(JSON.stringify({ system, type: kind, key }));

/** The ID of a webhook, or of a message from another program's queue. */
export const idOfReceived = (kind: string, key: string): string => idOfName(JSON.stringify(['received', kind, key]));

/** The source name of messages received over HTTP. They exist only in the destination, not in a source database. */
export const HTTP_SOURCE = 'storefront';

/** The ID of the first message that a user has sent over HTTP with a key or, without one, with a body. */
export const idOfRequest = (kind: string, owner: string | undefined, name: object, ...period: number[]): string =>
  idOfName(JSON.stringify([kind, owner ?? null, name, ...period]));

/** 2^48, the first number that does not fit into the beginning of a message ID. */
const TOO_LARGE = 281_474_976_710_656;

/** The number with which the ID of a source row begins. It is 0 unless its key begins with an integer. */
export function numberOfRow(key: readonly string[]): number {
  const number = Number(key[0]);
  return Number.isSafeInteger(number) && number >= 0 && number < TOO_LARGE ? number : 0;
}

/** The body of a message as an object, for senders that validate it. */
export function envelopeOf(message: Omit<Outgoing, 'kind' | 'json' | 'body'>): Record<string, unknown> {
  const { id, source, row, data, notice, received, sendAt } = message;
  if (row) {
    const { table, key, description } = row;
    const origin = description === undefined ? { system: source, table } : { system: source, table, description };
    return { message_id: id, origin, key, data, ...notice };
  }
  const envelope = { message_id: id, origin: { system: source }, data, ...notice, ...(received && { received }) };
  return sendAt ? { ...envelope, send_at: sendAt.toISOString() } : envelope;
}

/** The body of a message as JSON text. */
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
