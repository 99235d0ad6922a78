// Packs an application's messages into lists, which cost the broker about as much as single messages. Each member carries its own headers
// in its body, because consumers drop unknown AMQP headers when they copy a delivery.
import { DEEPEST_NESTING, fieldsOf, MAX_BODY_BYTES, MAX_IN_LIST, parsedOf } from '../messages/body.ts';
import { inPartsByWeight } from '../runtime/parts.ts';
import { HEADERS, readAlias, readCount, readTraceparent } from './headers.ts';
import type { Publication } from './publisher.ts';

export type Unrouted = Omit<Publication, 'routingKey'>;

const OWN_HEADERS = 'ingestion:headers';
/** An upper bound for the bytes that a list adds to each member. */
const OVERHEAD = 200;

/** Packs messages of one kind in order. Makes at least one delivery for each of the queue's `consumers`, so that they share a small burst. */
export function inLists(messages: readonly Unrouted[], consumers: number): Unrouted[] {
  const size = Math.min(MAX_IN_LIST, Math.floor(messages.length / Math.max(1, consumers)));
  const weightOf = ({ body }: Unrouted) =>
    isTooDeep(body) ? Infinity : Math.max(body.length + OVERHEAD, Math.floor(MAX_BODY_BYTES / size));
  return inPartsByWeight(messages, MAX_BODY_BYTES, weightOf).flatMap((members) => {
    const [first] = members;
    if (!first || members.length === 1) return members;
    const body = Buffer.from(`[${members.map(withOwnHeaders).join()}]`);
    const misspelled = members.map(({ headers }) => headers[HEADERS.misspelled]).find(Boolean);
    const headers = {
      [HEADERS.members]: members.length,
      ...(misspelled !== undefined && { [HEADERS.misspelled]: misspelled }),
    };
    const list = { ...first, body, headers };
    delete list.messageId;
    return list;
  });
}

/** A list adds one level of nesting, and a single member that exceeds the limit would make the whole list unreadable. */
const isTooDeep = (body: Buffer): boolean =>
  body.length > 2 * DEEPEST_NESTING && parsedOf(`[${body.toString()}]`) === undefined;

function withOwnHeaders({ body, headers }: Unrouted): string {
  // The time is a string, because a number with 16 digits would send the whole list through the slow parser for long numbers.
  const own = {
    issued: String(readCount(headers, HEADERS.issued)),
    traceparent: readTraceparent(headers),
    alias: readAlias(headers),
  };
  return `${body.toString('utf8', 0, body.length - 1)},"${OWN_HEADERS}":${JSON.stringify(own)}}`;
}

/** Removes and returns the headers of a parsed member. What remains is the body that the message would have had on its own. */
export function takeOwnHeaders(member: unknown): Record<string, unknown> | undefined {
  const fields = fieldsOf(member);
  if (fields[OWN_HEADERS] === undefined) return undefined;
  const { issued, traceparent, alias } = fieldsOf(fields[OWN_HEADERS]);
  Reflect.deleteProperty(fields, OWN_HEADERS);
  return { issued: typeof issued === 'string' ? Number(issued) : issued, traceparent, alias };
}
