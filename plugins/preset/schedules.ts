// The public functions for schedules that an application creates at run time.
import {
  type FindSchedulesOptions,
  findSchedulesThrough,
  type ScheduleInOptions,
  type SchedulesPage,
  scheduleThrough,
  unscheduleThrough,
} from '../../db/destination/schedule-in.ts';
import type { SqlClient } from '../../db/foreign-client.ts';
import type { DataMessage } from '../../messages/define-kind.ts';
import { type AnyKind, type Kind, KIND } from '../../messages/message-kind.ts';
import type { DataOfKind } from '../../messages/outcome.ts';
import { LONGEST_KEY, textOfKey } from '../../messages/placement.ts';
import { checkArguments, objectWith, optional, rule, STRING } from '../../runtime/arguments.ts';
import { checkOptions, omissible, PAGING } from './outcomes.ts';
import { refuseOrders } from './publisher.ts';

const KEY = rule(`a text of 1 to ${LONGEST_KEY} bytes`, (key) => typeof key === 'string' && textOfKey(key) === key);
const SCHEDULE_OPTIONS = objectWith<ScheduleInOptions>({ key: KEY, cron: STRING, timeZone: optional(STRING) });
const FIND_OPTIONS = objectWith<FindSchedulesOptions>({
  kind: KIND,
  key: omissible(KEY.expected, KEY.accepts),
  ...PAGING,
});

/**
 * Creates a schedule, or replaces the one with this kind and key, if and only if the transaction of `client` commits. Each of its times
 * creates a job with this data, under the rules of a kind's `schedule`. The runs of one key never overlap, and those of different keys
 * are independent, unless they share a `group`. Its limits and its order apply to runs, but `priority`, `debounce` and `unique` do not.
 *
 * A new expression applies from the call on, but a time that the previous one has missed still runs. Repeating a call changes nothing. An
 * invalid expression rejects with a `TypeError`, and invalid data with an `InvalidMessageError`. Neither aborts the transaction. If a later
 * schema rejects the data, the runs become dead letters.
 *
 * The call locks the schedule like an `update`, so it creates no run until your transaction ends. At repeatable read or serializable, a
 * run since your snapshot causes a serialization failure. The role needs the grants of a sender, and a source database has no schedules.
 *
 * @example
 * ```ts
 * import { scheduleIn } from 'order-ingestion/client';
 *
 * await scheduleIn(tx, welcome, { to: user.email }, { key: user.email, cron: '0 9 * * 1', timeZone: 'Europe/Lisbon' });
 * ```
 */
export function scheduleIn<Input>(
  client: SqlClient,
  kind: Kind<DataMessage<unknown, Input>, unknown>,
  data: NoInfer<Input>,
  options: ScheduleInOptions,
): Promise<void>;
export async function scheduleIn(client: SqlClient, kind: AnyKind, data: unknown, options: ScheduleInOptions) {
  checkArguments('scheduleIn', { kind: [kind, KIND] });
  refuseOrders(kind);
  checkOptions('scheduleIn', options, SCHEDULE_OPTIONS);
  await scheduleThrough(client, kind, data, options);
}

/**
 * Removes a schedule of {@link scheduleIn}, if and only if the transaction of `client` commits. Resolves with false if there is none. A run
 * that already exists goes on, unless you pass its ID to {@link cancelIn}.
 *
 * @example
 * ```ts
 * import { unscheduleIn } from 'order-ingestion/client';
 *
 * await unscheduleIn(tx, welcome, { key: user.email });
 * ```
 */
export async function unscheduleIn(client: SqlClient, kind: AnyKind, options: { key: string }): Promise<boolean> {
  checkArguments('unscheduleIn', { kind: [kind, KIND] });
  checkOptions('unscheduleIn', options, objectWith({ key: KEY }));
  return unscheduleThrough(client, kind, options.key);
}

/**
 * Lists a page of the schedules that {@link scheduleIn} has created for a kind. In a transaction, it sees that transaction's changes. The
 * database role needs the grants of a sender or a reader.
 *
 * @example
 * ```ts
 * import { findSchedules } from 'order-ingestion/client';
 *
 * const { schedules, next } = await findSchedules(db, { kind: welcome });
 * for (const { key, nextAt } of schedules) console.log(key, nextAt);
 * ```
 */
export function findSchedules<Of extends AnyKind>(
  client: SqlClient,
  options: FindSchedulesOptions<Of>,
): Promise<SchedulesPage<DataOfKind<Of>>>;
export async function findSchedules(client: SqlClient, options: FindSchedulesOptions) {
  checkOptions('findSchedules', options, FIND_OPTIONS);
  return findSchedulesThrough(client, options);
}
