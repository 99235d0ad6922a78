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

/** Attempt records with the JSON text of each. */
export interface WrittenRecords {
  records: readonly AttemptRecord[];
  texts: readonly string[];
}

/** How many records to serialize at once. A longer string would be a large object, for which V8 maps new memory each time. */
const WRITTEN_AT_ONCE = 100;
const MARK = '\0';
const SEPARATOR = `,${JSON.stringify(MARK)},`;

export function written(records: readonly AttemptRecord[]): WrittenRecords {
  const texts: string[] = [];
  for (const some of inParts(records, WRITTEN_AT_ONCE)) texts.push(...textsOf(some));
  return { records, texts };
}

/** Serializes one array and splits it at markers between the records. That allocates half as much memory as serializing them separately. */
function textsOf(records: readonly AttemptRecord[]): string[] {
  const marked: unknown[] = [];
  for (const record of records) marked.push(record, MARK);
  marked.pop();
  const texts = JSON.stringify(marked).slice(1, -1).split(SEPARATOR);
  // There are more parts if a record contains the separator.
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

/** Messages for the listeners on the exchange `attempts`. The broker returns them if no queue is bound for their outcome. */
export const announcements = (outcome: AttemptOutcome, texts: readonly string[]): Publication[] =>
  texts.length === 0 ? [] : messagesOf(texts, { exchange: ATTEMPTS_EXCHANGE, routingKey: outcome });

/** A count of one source's successful attempts that are not recorded. `first` counts the first attempts of new messages among them. */
const Tally = Type.Object({
  attempts: Type.Integer({ minimum: 1 }),
  first: Type.Integer({ minimum: 0 }),
  /** A sample record for one of the attempts. */
  example: AttemptRecord,
});
export type Tally = Static<typeof Tally>;
const tallyValidator = Compile(Tally);

/** A tally with more characters loses its title. Headers have to fit into one frame, and the title of a row contains its whole key. */
const LONGEST_TALLY = 2_000;

/** Announces a tally in a header. The body is an empty list of records, so subscribers that only read records are not affected. */
export function tallyAnnouncement(tally: Tally): Publication {
  const whole = JSON.stringify(tally);
  const text =
    whole.length > LONGEST_TALLY
      ? JSON.stringify({ ...tally, example: { ...tally.example, title: undefined } })
      : whole;
  const route = { exchange: ATTEMPTS_EXCHANGE, routingKey: 'unrecorded', mandatory: true };
  return { ...route, headers: { [HEADERS.tally]: text }, type: 'attempts', body: Buffer.from('[]') };
}

/** Undefined if a message has no tally. Throws if it is invalid. */
export function readTally(headers: Record<string, unknown> | undefined): Tally | undefined {
  const text = headers?.[HEADERS.tally];
  if (typeof text !== 'string') return undefined;
  const tally: unknown = JSON.parse(text);
  if (!tallyValidator.Check(tally)) throw new TypeError('the header is not a tally of attempts');
  return tally;
}

/** Messages that keep records while the attempt log is unavailable. They expire after `ttl` ms, as they would in the log. */
export const logPublications = ({ texts }: WrittenRecords, ttl: number): Publication[] =>
  messagesOf(texts, { exchange: '', routingKey: ATTEMPT_LOG_QUEUE, expiration: ttl });

/** Returns a function that makes records durable in the queue `attempt_log`. A consumer writes them to the log. */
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
