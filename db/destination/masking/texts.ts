// Masks the titles and errors that were stored before their kind hid a field. They are masked in place, like those that we store today, so
// no list, search or count can find what they had.
import type { AttemptRecord } from '../../../messages/attempt-record.ts';
import { fieldsOf, MAX_KEPT_BYTES, parsedOfKept } from '../../../messages/body.ts';
import { causeKey } from '../../../messages/cause.ts';
import { hasCredentials } from '../../../messages/credentials.ts';
import { type Hide, hiddenValuesIn, lazyMask, type Mask, maskUnknown, withResults } from '../../../messages/hide.ts';
import type { Message } from '../../../messages/message.ts';
import { receivedOf } from '../../../messages/received.ts';
import type { AttemptLog } from '../../attempt-log/attempt-log.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { SMALL_BODY, withBodies } from '../dead-letters/bodies.ts';
import { NOTE_PLACES } from '../dead-letters/letters-sql.ts';
import { change, changedAmong } from '../messages/change.ts';
import { maskHistory } from '../messages/failures.ts';
import { DIGEST_OF_TEXTS, type QuotingTexts } from '../messages/transition-parts.ts';
import { type MaskedTexts, maskTexts } from '../messages/transitions.ts';
import type { Backlog } from './progress.ts';

/** A parsed body that a message has or has had. */
export interface Form {
  body: unknown;
  findHidden: (hide: Hide) => unknown[];
}

export interface MaskingContext {
  pool: Pool;
  attemptLog: Pick<AttemptLog, 'prepare' | 'rewrite'>;
  /** Yields the values that the texts of other programs' letters may quote. It leaves out the letters whose content is gone. */
  readLetters: (kind: string, messageIds: readonly string[]) => AsyncIterable<[messageId: string, forms: Form[]]>;
  stop: AbortSignal;
}

/** These columns have copies of a message's errors. */
const COPIES = [
  ['acts', 'error_message'],
  ['awaited', 'error'],
  ['letter_deaths', 'error'],
  ['letter_deaths', 'stack'],
  ['letter_sends', 'why'],
] as const;
/** We have written the errors for these reasons, and recognize some of them by their text. */
const OWN_REASONS = ['canceled', 'erased', 'consumer_crashed'];
const AT_ONCE = 200;

interface Stored extends QuotingTexts, Pick<Message, 'messageId' | 'progress'> {
  digest: string;
  reason: string | null;
  errorKind: string | null;
  hasAttempts: boolean;
  isEdited: boolean;
  copies: string[];
  body: Buffer | null;
}

const ofCopies = COPIES.map(
  ([table, column]) =>
    `select ${column} from ingestion.${table} c where c.message_id = m.message_id and ${column} is not null`,
);
const STORED = `
  select m.message_id as "messageId", ${DIGEST_OF_TEXTS} as digest, m.title, m.error_message, m.error_stack, m.failures, m.died_in, m.reason,
         m.error_kind as "errorKind", m.cycle + m.attempt > 0 as "hasAttempts", array(${ofCopies.join(' union ')}) as copies, b.progress,
         exists (select from ingestion.acts a where a.message_id = m.message_id and body_before is not null) as "isEdited", ${SMALL_BODY} as body
    from ingestion.messages m left join ingestion.message_bodies b using (message_id) where m.message_id = any ($1::uuid[])`;

/** Skips a message that has succeeded at once and has no body left, unless its title may name a field. */
const CANDIDATES = `
  select message_id from ingestion.messages m
   where kind collate "C" = $1 and changed_at >= to_timestamp($2::float8 / 1000)
     and (state <> 'stored' or cycle > 0 or attempt > 1 or title ~ '[=:]'
          or exists (select from ingestion.message_bodies b where b.message_id = m.message_id))`;

/** `error` also removes all values if we cannot read the payload, as it does when an error is first stored. */
type Masks = Record<'text' | 'error', Mask>;

const EARLIER_BODIES =
  'select body_before as body from ingestion.acts where message_id = $1 and octet_length(body_before) <= $2';

const formOfJob = (body: unknown): Form => ({ body, findHidden: (hide) => hiddenValuesIn(hide, body) });

/** Yields each message with its parsed bodies. Earlier errors may quote the bodies that an edit or an update has replaced. */
async function* withForms(
  { pool, readLetters }: MaskingContext,
  kind: string,
  messages: readonly Stored[],
): AsyncGenerator<[Stored, Form[]]> {
  const jobs = messages.filter(({ died_in: queue }) => queue === null);
  for await (const [job, body] of withBodies(pool, jobs)) {
    const { messageId, isEdited } = job;
    const earlier = isEdited ? await rowsOf<{ body: Buffer }>(pool, EARLIER_BODIES, [messageId, MAX_KEPT_BYTES]) : [];
    const bodies = [...earlier.map((one) => one.body), ...(body ? [body] : [])];
    yield [job, bodies.map((one) => formOfJob(parsedOfKept(messageId, one)))];
  }
  const letters = new Map(messages.flatMap((one) => (one.died_in === null ? [] : [[one.messageId, one] as const])));
  if (letters.size === 0) return;
  for await (const [messageId, forms] of readLetters(kind, [...letters.keys()])) {
    const letter = letters.get(messageId);
    letters.delete(messageId);
    if (letter) yield [letter, forms];
  }
  for (const withoutContent of letters.values()) yield [withoutContent, []];
}

/** Returns undefined if the message has nothing to hide. */
function masksOf({ hide }: Backlog, { progress }: Stored, forms: readonly Form[]): Masks | undefined {
  if (hide.length === 0 && !forms.some(({ body }) => hasCredentials(body))) return undefined;
  const ofForms = lazyMask(hide, () => forms.flatMap(({ findHidden }) => findHidden(hide)));
  const text = withResults(ofForms, hide, Object.values(progress?.results ?? {}));
  const isUnreadable = ({ body }: Form) =>
    body === undefined || (receivedOf(body) && fieldsOf(body).data === undefined);
  const error: Mask = hide.length > 0 && forms.some(isUnreadable) ? (one) => maskUnknown(text(one)) : text;
  return { text, error };
}

/** Returns undefined if no text changes. */
function maskedRow(stored: Stored, masks: Masks): MaskedTexts | undefined {
  const {
    messageId,
    digest,
    title,
    error_message: error,
    error_stack: stack,
    failures,
    died_in: queue,
    reason,
    errorKind,
  } = stored;
  const texts: QuotingTexts = {
    title: title && masks.text(title),
    error_message: error && !OWN_REASONS.includes(reason ?? '') ? masks.error(error) : error,
    error_stack: stack && masks.error(stack),
    failures: failures && maskHistory(failures, masks.error),
    died_in: queue && masks.text(queue),
  };
  if (Object.entries(texts).every(([column, text]) => text === stored[column as keyof QuotingTexts])) return undefined;
  const hasNewCause = reason !== null && texts.error_message !== error;
  const key = hasNewCause ? causeKey(reason, errorKind ?? '', texts.error_message ?? '') : undefined;
  return { ...texts, messageId, digest, causeKey: key };
}

function maskedRecord(record: AttemptRecord, masks: Masks | undefined): AttemptRecord {
  if (!masks) return record;
  const { title, error } = record;
  const masked = {
    ...record,
    ...(title && { title: masks.text(title) }),
    ...(error && { error: { ...error, message: masks.error(error.message) } }),
  };
  return masked.title === title && masked.error?.message === error?.message ? record : masked;
}

async function maskCopies(pool: Pool, copies: readonly { id: string; before: string; after: string }[]): Promise<void> {
  if (copies.length === 0) return;
  const values = (['id', 'before', 'after'] as const).map((field) => copies.map((copy) => copy[field]));
  for (const [table, column] of COPIES)
    await pool.query(
      `update ingestion.${table} c set ${column} = i.after from unnest($1::uuid[], $2::text[], $3::text[]) as i (id, before, after)
        where c.message_id = i.id and c.${column} = i.before`,
      values,
    );
}

/** Resolves with the IDs of the messages that have changed meanwhile, which need another try. */
async function maskSome(context: MaskingContext, backlog: Backlog, ids: readonly string[]): Promise<string[]> {
  const { pool, attemptLog } = context;
  const rows: MaskedTexts[] = [];
  const copies = [];
  const logged = new Map<string, Masks>();
  for await (const [stored, forms] of withForms(context, backlog.name, await rowsOf<Stored>(pool, STORED, [ids]))) {
    const masks = masksOf(backlog, stored, forms);
    if (!masks) continue;
    const id = stored.messageId;
    const row = maskedRow(stored, masks);
    if (row) rows.push(row);
    copies.push(...stored.copies.map((before) => ({ id, before, after: masks.error(before) })));
    if (stored.hasAttempts) logged.set(id, masks);
  }
  const changed = new Set(changedAmong(rows, await change(pool, maskTexts, rows)));
  const renamed = rows.flatMap((row) => (row.died_in === null ? [] : row.messageId));
  if (renamed.length > 0) await pool.query(NOTE_PLACES, [renamed]);
  await maskCopies(
    pool,
    copies.filter(({ before, after }) => before !== after),
  );
  const rewrite = () =>
    attemptLog.rewrite([...logged.keys()], (record) => maskedRecord(record, logged.get(record.message_id)));
  // The log has no table yet if no consumer has ever started.
  if (logged.size > 0) await rewrite().catch(() => attemptLog.prepare({ expires: false }).then(rewrite));
  return rows.flatMap((row) => (changed.has(row) ? [] : row.messageId));
}

/** Masks all messages in the backlog of a kind. It is safe to interrupt and to repeat. */
export async function maskBacklog(context: MaskingContext, backlog: Backlog): Promise<void> {
  const values = [backlog.name, backlog.since];
  const ids = (await rowsOf<[string]>(context.pool, { rowMode: 'array', text: CANDIDATES, values })).flat();
  while (ids.length > 0) {
    context.stop.throwIfAborted();
    ids.push(...(await maskSome(context, backlog, ids.splice(-AT_ONCE))));
  }
}
