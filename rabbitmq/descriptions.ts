// Sources send descriptions of copied tables through the broker, because consumers may not have access to the source database.
import { BodyError, fieldsOf } from '../messages/body.ts';
import { checkDescription, type Description } from '../messages/description.ts';
import type { Publication } from './publisher.ts';
import { ticketsNow } from './tickets.ts';

/** Describes a source table for one copy kind. */
export interface TableDescription {
  /** A hash of the other fields. Rows that depend on this description include the ID in `origin`. */
  id: string;
  source: string;
  table: string;
  kind: string;
  description: Description;
}

/** `sentAt` is a Unix timestamp in milliseconds. */
export type SentDescription = TableDescription & { sentAt: number };

/** Descriptions, heartbeats and probes are sent in tickets with this dummy message ID. */
export const NO_MESSAGE = { id: '00000000-0000-0000-0000-000000000000', cycle: 0, attempt: 0 };

export const publicationsOfDescription = (table: SentDescription, lane: string, user?: string): Publication[] =>
  ticketsNow([{ ...NO_MESSAGE, lane }], user).map((ticket) => ({
    ...ticket,
    body: Buffer.from(JSON.stringify([{ ...NO_MESSAGE, table }])),
  }));

/** Extracts the description, if any, from a parsed ticket body. Throws a `BodyError` if the description is invalid. */
export function descriptionIn(body: unknown): SentDescription | undefined {
  const { table: given } = fieldsOf(Array.isArray(body) ? body[0] : undefined);
  if (given === undefined) return undefined;
  const { id, source, table, kind, sentAt, description } = fieldsOf(given);
  if (!isName(id) || !isName(source) || !isName(table) || !isName(kind) || !isTime(sentAt))
    throw new BodyError('the description of a table must have id, source, table, kind and sentAt');
  return { id, source, table, kind, sentAt, description: checkDescription(description) };
}

const isName = (name: unknown): name is string => typeof name === 'string' && /^[^\0]{1,300}$/u.test(name);
const isTime = (time: unknown): time is number => typeof time === 'number' && time >= 0;
