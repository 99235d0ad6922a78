// The public functions that look up and cancel messages through an application's database client.
import { type CancelInResult, cancelThrough } from '../../db/destination/cancel-in.ts';
import {
  type CountMessagesOptions,
  countThrough,
  type FindMessagesOptions,
  findThrough,
  type MessageCounts,
  type MessagesPage,
  type MessagesPageWithData,
  readOutcome,
} from '../../db/destination/outcomes/read.ts';
import { waitForOutcome } from '../../db/destination/outcomes/wait.ts';
import type { SqlClient } from '../../db/foreign-client.ts';
import { fieldsOf, isUuid } from '../../messages/body.ts';
import { JOB_STATES, type MessageOutcome } from '../../messages/job-state.ts';
import { type AnyKind, firstNameOf, KIND } from '../../messages/message-kind.ts';
import type { DataOfKind, ResultOfKind, MessageRef, Target } from '../../messages/outcome.ts';
import { idsOfKey } from '../../messages/outgoing.ts';
import { textOfKey } from '../../messages/placement.ts';
import {
  checkArguments,
  NAME,
  OBJECT,
  objectWith,
  ofString,
  optional,
  quoting,
  type Rule,
  rule,
  STRING,
} from '../../runtime/arguments.ts';
import { isDuration, parseDuration } from '../../runtime/configuration.ts';
import { faultOfOptions } from '../../runtime/options.ts';

/** The options of {@link outcome}. */
export interface OutcomeOptions {
  /**
   * How long to wait for the job to end, such as `'10s'`. When the time is up, the call resolves with the current state, so check `state`.
   *
   * Wait outside transactions. The call rejects if its own transaction has sent the job, or is repeatable read or serializable. Inside a
   * job, use {@link waitFor} instead, which holds no slot.
   *
   * The call also waits for a job that does not exist yet. Waiting is cheap: all calls on a pool share one polling query, and hold no
   * connection between polls.
   *
   * @defaultValue The call does not wait.
   */
  wait?: string | undefined;
  /**
   * Also returns the job's `data`, as {@link MessagesPageWithData} describes. After a success, this needs `keep.data`. You must identify
   * the job by `{ kind, id }` or `{ kind, key }`.
   *
   * @defaultValue `false`
   */
  withData?: boolean | undefined;
}

const ID = ofString(rule('the UUID of a message', isUuid), () => 'not a UUID. For a key, pass { kind, key }');
const MESSAGE: Rule = {
  expected: `${ID.expected}, { kind, key } or { kind, id }`,
  accepts: (value) =>
    OBJECT.accepts(value)
      ? (fieldsOf(value).id === undefined) !== (fieldsOf(value).key === undefined)
      : ID.accepts(value),
  mistakeOf: (value) =>
    OBJECT.accepts(value)
      ? `an object with ${fieldsOf(value).id === undefined ? 'neither key nor id' : 'both key and id'}`
      : ID.mistakeOf?.(value),
};

/** Unlike `optional`, this refuses null, because a filter that is null by mistake would match everything. */
export const omissible = (expected: string, accepts: Rule['accepts']) =>
  rule(expected, (value) => value === undefined || accepts(value));
const WITH_DATA = omissible('true or false', (value) => typeof value === 'boolean');
const OUTCOME_OPTIONS = objectWith<OutcomeOptions>({
  wait: quoting(omissible('a duration such as 10s', isDuration)),
  withData: WITH_DATA,
});
const FILTERS = {
  kind: omissible(KIND.expected, KIND.accepts),
  group: omissible('a text that is not empty, or an integer', (value) => textOfKey(value) !== undefined),
};
const COUNT_OPTIONS = objectWith<CountMessagesOptions>(FILTERS);
export const MAX_PAGE = 1_000;
export const PAGING = {
  limit: omissible(
    `an integer from 1 to ${MAX_PAGE}`,
    (n) => Number.isInteger(n) && Number(n) >= 1 && Number(n) <= MAX_PAGE,
  ),
  after: optional(STRING),
  withData: WITH_DATA,
};
const FIND_OPTIONS = objectWith<FindMessagesOptions>({
  ...FILTERS,
  state: quoting(omissible(`one of ${JOB_STATES.join(', ')}`, (value) => JOB_STATES.some((state) => state === value))),
  ...PAGING,
});

/** A misspelled option would change the answer, so it is an error instead of a warning. */
export function checkOptions(caller: string, options: unknown, expected: Rule): void {
  const fault = OBJECT.accepts(options) && faultOfOptions('options', options, Object.keys(expected.options ?? {}));
  if (fault) throw new TypeError(`${caller}: ${fault}`);
  checkArguments(caller, { options: [options, expected] });
}

function targetOf(caller: string, message: MessageRef): Target {
  checkArguments(caller, { message: [message, MESSAGE] });
  if (typeof message === 'string') return { id: message.toLowerCase(), kind: undefined };
  const { kind, id, key, system } = message as { kind: AnyKind; id?: string; key: string; system?: string | null };
  checkArguments(caller, { 'message.kind': [kind, KIND] });
  checkArguments(
    caller,
    id === undefined
      ? { 'message.key': [key, NAME], 'message.system': [system, optional(NAME)] }
      : { 'message.id': [id, ID] },
  );
  return id === undefined
    ? { ...idsOfKey(firstNameOf(kind), key, system ?? undefined), kind }
    : { id: id.toLowerCase(), kind };
}

/**
 * With `withData`, the call also returns the job's `data`.
 *
 * @example
 * ```ts
 * import { outcome } from 'order-ingestion/client';
 *
 * const { state, data } = await outcome(db, { kind: welcome, key: user.email }, { withData: true });
 * ```
 */
export function outcome<Of extends AnyKind>(
  client: SqlClient,
  message: Exclude<MessageRef<Of>, string>,
  options: OutcomeOptions & { withData: true },
): Promise<MessageOutcome<ResultOfKind<Of>> & { data: DataOfKind<Of> | null }>;
/**
 * Reads the state, the result and the error of a job. Identify the job by its ID, by `{ kind, id }` or by `{ kind, key }`. With `wait`, the
 * call first waits for the job to end.
 *
 * A job that has succeeded has the state `stored`. Its `result` is null unless the kind or the config sets `keep.result`. A job that does
 * not exist has the state `unknown`. If you name a kind and the job has another one, the call rejects with a `TypeError`.
 *
 * Your database role needs the grants of a reader, which cover all jobs. So check that a job belongs to your user before you show it. The
 * call also works on a standby.
 *
 * @example
 * ```ts
 * import { outcome, sendIn } from 'order-ingestion/client';
 *
 * const id = await sendIn(db, welcome, { to: user.email });
 * const { state, error } = await outcome(db, { kind: welcome, id }, { wait: '10s' });
 * if (state === 'dead') console.error(error);
 * ```
 */
export function outcome<Of extends AnyKind = AnyKind>(
  client: SqlClient,
  message: MessageRef<Of>,
  options?: OutcomeOptions,
): Promise<MessageOutcome<ResultOfKind<Of>>>;
export async function outcome(client: SqlClient, message: MessageRef, options: OutcomeOptions = {}) {
  const target = targetOf('outcome', message);
  checkOptions('outcome', options, OUTCOME_OPTIONS);
  const wait = parseDuration(options.wait ?? '0s');
  if (!options.withData) return wait > 0 ? waitForOutcome(client, target, wait) : readOutcome(client, target);
  if (!target.kind)
    throw new TypeError(
      'outcome: options.withData needs the kind, because its schema and its hide apply. Pass { kind, id } instead of the ID',
    );
  // The statement that all waiters share reads no data, because that takes another permission.
  if (wait > 0) await waitForOutcome(client, target, wait);
  return readOutcome(client, target, true);
}

function requireGroups(caller: string, { kind, group }: CountMessagesOptions): void {
  if (group !== undefined && kind && !kind.group)
    throw new TypeError(`${caller}: kind "${kind.name}" has no groups. Omit options.group, or add group to the kind`);
}

/**
 * Lists a page of one kind's jobs, each with its `data`.
 *
 * @example
 * ```ts
 * import { findMessages } from 'order-ingestion/client';
 *
 * const { messages } = await findMessages(db, { kind: welcome, state: 'dead', withData: true });
 * for (const { data, error } of messages) console.log(data?.to, error);
 * ```
 */
export function findMessages<Of extends AnyKind>(
  client: SqlClient,
  options: FindMessagesOptions<Of> & { kind: Of; withData: true },
): Promise<MessagesPageWithData<ResultOfKind<Of>, DataOfKind<Of>>>;
/**
 * Lists a page of jobs. With a `state` that has not ended, they are sorted by due time, earliest first. All other lists begin with the
 * latest job. A job that changes between two pages can be skipped or repeated.
 *
 * The database role needs the grants of a reader. Messages that are still in RabbitMQ are not listed.
 *
 * @example
 * ```ts
 * import { findMessages } from 'order-ingestion/client';
 *
 * const filter = { kind: welcome, state: 'retrying', limit: 20 } as const;
 * const first = await findMessages(db, filter);
 * const second = first.next && (await findMessages(db, { ...filter, after: first.next }));
 * ```
 */
export function findMessages<Of extends AnyKind = AnyKind>(
  client: SqlClient,
  options?: FindMessagesOptions<Of>,
): Promise<MessagesPage<ResultOfKind<Of>>>;
export async function findMessages(client: SqlClient, options: FindMessagesOptions = {}) {
  checkOptions('findMessages', options, FIND_OPTIONS);
  requireGroups('findMessages', options);
  if (options.withData && !options.kind)
    throw new TypeError('findMessages: options.withData needs options.kind, because its schema and its hide apply');
  return findThrough(client, options);
}

/**
 * Counts the unfinished jobs and the dead letters by state. Its time depends on your backlog, and not on how many jobs have finished.
 *
 * The database role needs the grants of a reader. Messages that are still in RabbitMQ are not counted.
 *
 * @example
 * ```ts
 * import { countMessages } from 'order-ingestion/client';
 *
 * const { waiting, running, dead } = await countMessages(db, { kind: welcome });
 * ```
 */
export async function countMessages(client: SqlClient, options: CountMessagesOptions = {}): Promise<MessageCounts> {
  checkOptions('countMessages', options, COUNT_OPTIONS);
  requireGroups('countMessages', options);
  return countThrough(client, options);
}

/**
 * Cancels a job if and only if the transaction of `client` commits before the job has ended. The job is discarded with the reason
 * `canceled`, and its key is free again. Calls apply in order, so `cancelIn` and then `sendIn` with the same key reschedule a job. The call
 * locks no job before the commit.
 *
 * If the job is running, its `signal` aborts within about a second. Its result, `store` and follow-ups never commit, but other effects of
 * the handler remain. The signal does not abort if RabbitMQ has delivered the job straight to its handler. The job keeps its slot and holds
 * up its group until the handler ends, as after a timeout. A canceled job is not a dead letter, so `storeDead` does not run. The database
 * role needs the grants of a sender.
 *
 * A `store` can pass its `client`, but cannot cancel jobs that succeed or die in the same transaction. Repeat your transaction if its
 * commit fails. That can happen at repeatable read or serializable if the job has changed, or as a deadlock with a job that is just writing
 * to its `table`.
 *
 * In a source database, you must name the kind. The cancel then goes through the outbox, is always `accepted`, and cannot stop a running
 * attempt. The rows of source tables cannot be canceled.
 *
 * @example
 * ```ts
 * import { cancelIn, sendIn } from 'order-ingestion/client';
 *
 * const key = `welcome:${user.id}`;
 * await cancelIn(tx, { kind: welcome, key });
 * await sendIn(tx, welcome, { to: user.email }, { key, delay: '1d' });
 * ```
 */
export async function cancelIn(client: SqlClient, message: MessageRef): Promise<CancelInResult> {
  const target = targetOf('cancelIn', message);
  if (target.kind?.verbatim)
    throw new TypeError(`cancelIn: kind "${target.kind.name}" copies a table. Change or delete the row at its source`);
  return cancelThrough(client, target);
}
