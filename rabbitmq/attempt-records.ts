import Type, { type Static } from 'typebox';
import { Compile } from 'typebox/compile';
import { AttemptRecord, type AttemptOutcome } from '../messages/attempt-record.ts';
import { inParts } from '../runtime/parts.ts';
import { HEADERS } from './headers.ts';
import type { Publication, Publish } from './publisher.ts';
import { ATTEMPT_LOG_QUEUE, ATTEMPTS_EXCHANGE } from './topology.ts';

/** Size in bytes above which a list of attempt records is split into several messages. */
const MAX_BATCH_BYTES = 256 * 1024;

const validator = Compile(Type.Array(AttemptRecord));

/** Attempt records and their serialized JSON. */
export interface WrittenRecords {
  records: readonly AttemptRecord[];
  texts: readonly string[];
}

/** How many records to serialize at once. Longer strings would go in V8's large object space, which maps new memory for each allocation. */
const WRITTEN_AT_ONCE = 100;
const MARK = '\0';
const SEPARATOR = `,${JSON.stringify(MARK)},`;

export function written(records: readonly AttemptRecord[]): WrittenRecords {
  const texts: string[] = [];
  for (const some of inParts(records, WRITTEN_AT_ONCE)) texts.push(...textsOf(some));
  return { records, texts };
}

/** Serializes all records as one array, then splits the JSON on markers. This allocates half as much as serializing each record separately. */
function textsOf(records: readonly AttemptRecord[]): string[] {
  const marked: unknown[] = [];
  for (const record of records) marked.push(record, MARK);
  marked.pop();
  const texts = JSON.stringify(marked).slice(1, -1).split(SEPARATOR);
  // If a record contains the separator, the split yields too many parts. Fall back to serializing each record.
  return texts.length === records.length ? texts : records.map((record) => JSON.stringify(record));
}

export function textsByOutcome({ records, texts }: WrittenRecords): Map<AttemptOutcome, string[]> {
  const byOutcome = new Map<AttemptOutcome, string[]>();
  records.forEach(({ outcome }, index) => {
    const same = byOutcome.get(outcome) ?? [];
    if (same.push(texts[index] ?? '') === 1) byOutcome.set(outcome, same);
  });
  return byOutcome;
}

/** Builds the messages for subscribers to the `attempts` exchange. The broker returns a message if no queue is bound to its outcome. */
export const announcements = (outcome: AttemptOutcome, texts: readonly string[]): Publication[] =>
  texts.length === 0 ? [] : messagesOf(texts, { exchange: ATTEMPTS_EXCHANGE, routingKey: outcome });

/** Counts a source's successful attempts that were not recorded. `first` is how many of them were a new message's first attempt. */
const Tally = Type.Object({
  attempts: Type.Integer({ minimum: 1 }),
  first: Type.Integer({ minimum: 0 }),
  /** A sample record for one of the attempts. */
  example: AttemptRecord,
});
export type Tally = Static<typeof Tally>;
const tallyValidator = Compile(Tally);

/** Above this JSON length, we omit the sample record's title, which can contain a row's whole key. AMQP headers must fit in one frame. */
const LONGEST_TALLY = 2_000;

/** Announces how many attempts were not recorded. The count is in a header and the body is an empty list, so readers of records ignore it. */
export function tallyAnnouncement(tally: Tally): Publication {
  const whole = JSON.stringify(tally);
  const text =
    whole.length > LONGEST_TALLY
      ? JSON.stringify({ ...tally, example: { ...tally.example, title: undefined } })
      : whole;
  const route = { exchange: ATTEMPTS_EXCHANGE, routingKey: 'unrecorded', mandatory: true };
  return { ...route, headers: { [HEADERS.tally]: text }, type: 'attempts', body: Buffer.from('[]') };
}

/** Returns undefined if the message has no tally. Throws if the tally is invalid. */
export function readTally(headers: Record<string, unknown> | undefined): Tally | undefined {
  const text = headers?.[HEADERS.tally];
  if (typeof text !== 'string') return undefined;
  const tally: unknown = JSON.parse(text);
  if (!tallyValidator.Check(tally)) throw new TypeError('the header is not a tally of attempts');
  return tally;
}

/** Builds messages that buffer records while the attempt log is unavailable. Like log entries, they expire after `ttl` ms. */
export const logPublications = ({ texts }: WrittenRecords, ttl: number): Publication[] =>
  messagesOf(texts, { exchange: '', routingKey: ATTEMPT_LOG_QUEUE, expiration: ttl });

/** Returns a function that persists records to the `attempt_log` queue. A consumer later writes them to the log. */
export const recordInQueue =
  (publish: Publish, ttl: number) =>
  (records: readonly AttemptRecord[]): Promise<void> =>
    publish(logPublications(written(records), ttl));

/** Packs serialized records into JSON arrays of at most `MAX_BATCH_BYTES`, unless a single record is larger. */
function messagesOf(
  texts: readonly string[],
  route: Pick<Publication, 'exchange' | 'routingKey' | 'expiration'>,
): Publication[] {
  const body = Buffer.from(`[${texts.join(',')}]`);
  if (body.length <= MAX_BATCH_BYTES || texts.length === 1) {
    return [{ ...route, headers: {}, type: 'attempts', mandatory: true, body }];
  }
  const middle = texts.length >> 1;
  return [...messagesOf(texts.slice(0, middle), route), ...messagesOf(texts.slice(middle), route)];
}

/** Parses a message body. Throws if it is not a list of attempt records. */
export function readRecords(body: Buffer): AttemptRecord[] {
  const records: unknown = JSON.parse(body.toString());
  if (!validator.Check(records)) throw new TypeError('the body is not a list of attempt records');
  return records;
}
