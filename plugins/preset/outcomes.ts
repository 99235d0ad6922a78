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

export interface OutcomeOptions {
  /** How long to wait for the message to end, such as `10s`. */
  wait?: string | undefined;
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
const omissible = (expected: string, accepts: Rule['accepts']) =>
  rule(expected, (value) => value === undefined || accepts(value));
const OUTCOME_OPTIONS = objectWith<OutcomeOptions>({ wait: quoting(omissible('a duration such as 10s', isDuration)) });
const FILTERS = {
  kind: omissible(KIND.expected, KIND.accepts),
  group: omissible('a text that is not empty, or an integer', (value) => textOfKey(value) !== undefined),
};
const COUNT_OPTIONS = objectWith<CountMessagesOptions>(FILTERS);
const FIND_OPTIONS = objectWith<FindMessagesOptions>({
  ...FILTERS,
  state: quoting(omissible(`one of ${JOB_STATES.join(', ')}`, (value) => JOB_STATES.some((state) => state === value))),
  limit: omissible('an integer from 1 to 1000', (n) => Number.isInteger(n) && Number(n) >= 1 && Number(n) <= 1000),
  after: optional(STRING),
  withData: omissible('true or false', (value) => typeof value === 'boolean'),
});

/** A misspelled option would change the answer, so it is an error instead of a warning. */
function checkOptions(caller: string, options: unknown, expected: Rule): void {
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
 * Reads the state and the result of a message from the destination. With `wait`, it resolves when the message has ended, or with the
 * current state when the time is up.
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
  return wait > 0 ? waitForOutcome(client, target, wait) : readOutcome(client, target);
}

function requireGroups(caller: string, { kind, group }: CountMessagesOptions): void {
  if (group !== undefined && kind && !kind.group)
    throw new TypeError(`${caller}: kind "${kind.name}" has no groups. Omit options.group, or add group to the kind`);
}

/** Lists a page of messages with their data. A page of large messages can be shorter than `limit`. */
export function findMessages<Of extends AnyKind>(
  client: SqlClient,
  options: FindMessagesOptions<Of> & { kind: Of; withData: true },
): Promise<MessagesPageWithData<ResultOfKind<Of>, DataOfKind<Of>>>;
/** Lists a page of messages. Unfinished states are sorted by due time, earliest first. Other lists begin with the latest. */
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

/** Counts the unfinished messages and the dead letters by state. Its cost does not grow with the number of finished messages. */
export async function countMessages(client: SqlClient, options: CountMessagesOptions = {}): Promise<MessageCounts> {
  checkOptions('countMessages', options, COUNT_OPTIONS);
  requireGroups('countMessages', options);
  return countThrough(client, options);
}

/**
 * Discards a message if and only if the transaction of `client` commits before the message has ended. The result of a running attempt is
 * dropped. The answer describes the message at the time of the call.
 */
export async function cancelIn(client: SqlClient, message: MessageRef): Promise<CancelInResult> {
  const target = targetOf('cancelIn', message);
  if (target.kind?.verbatim)
    throw new TypeError(`cancelIn: kind "${target.kind.name}" copies a table. Change or delete the row at its source`);
  return cancelThrough(client, target);
}
