// Applies the transitions defined in `transitions.ts` and enforces their common rules.
import type pg from 'pg';
import type { Arrived, MessageState } from '../../../messages/message.ts';
import { bulkOf, type Columns } from '../../bulk.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { replaceBodies } from './bodies.ts';
import { ERROR } from './columns.ts';

export type Identified = Pick<Arrived, 'messageId'>;
/** SQL expressions by column name. */
type Assignments = Readonly<Record<string, string>>;

/** Describes an update to messages. In the SQL fragments, `m` is the row before the update and `i` holds the `input` columns. */
export interface Transition<Item = Identified> {
  /** Messages in other states are skipped. */
  from: readonly MessageState[];
  to?: keyof typeof ON_ENTRY;
  input?: Columns<Item>;
  where?: string;
  /** Column assignments. They override the defaults for the target state. */
  set?: Assignments;
  /** Replaces the body and clears step progress. The caller must be in a transaction. */
  body?: (item: Item) => Arrived;
  /** Set to false to skip notifying the scheduler, which is otherwise told about each changed message that has a lane. */
  notifies?: false;
}

export const cleared = (...columns: string[]): Assignments => Object.fromEntries(columns.map((name) => [name, 'null']));
/** Builds a `column = i.column` assignment for each column. */
export const copied = (columns: object): Assignments =>
  Object.fromEntries(Object.keys(columns).map((name) => [name, `i.${name}`]));
export const setList = (set: Assignments): string =>
  Object.entries(set)
    .map((pair) => pair.join(' = '))
    .join(', ');

/** Included in every state change. Bumping the revision lets operations detect a stale read and skip the message. */
export const REVISED = { revision: 'm.revision + 1', changed_at: 'now()' };
const NO_ERROR = cleared('died_at', ...Object.keys(ERROR));
const GIVEN_UP = { due_at: 'null', died_at: 'coalesce(m.died_at, now())' };

/** Column values to set on entering each state. Only `settle.ts` moves a message to `stored`, or back to `waiting` within the same cycle. */
const ON_ENTRY = {
  waiting: {
    ...NO_ERROR,
    cycle: 'm.cycle + 1',
    attempt: '0',
    deaths: '0',
    due_at: 'now()',
    follows_failure: `nullif(m.error_kind is not null or (m.state = 'waiting' and m.follows_failure), false)`,
  },
  dead: GIVEN_UP,
  discarded: GIVEN_UP,
  deleted: { ...NO_ERROR, ...cleared('due_at', 'title', 'failures') },
};

/** Builds a transition's UPDATE for rows matching `condition`. Unlike `change`, does not write bodies or notify the scheduler. */
export function updateOf(transition: Transition<never>, condition: string, input?: string): string {
  const { from, to, where = 'true' } = transition;
  const set: Assignments = { ...(to && { state: `'${to}'`, ...ON_ENTRY[to] }), ...transition.set };
  // Test the state with `array_position`. With plain equality, the planner might scan all messages in that state instead of using the primary key.
  return `update ingestion.messages m set ${setList({ ...('state' in set && REVISED), ...set })} ${input ? `from ${input}` : ''}
           where ${condition} and array_position('{${from.join()}}', m.state) is not null and (${where})`;
}

/** Returns the DELETE for the ended messages that meet `condition`. A trigger deletes their bodies and subtracts them from the totals. */
export const deleteOf = (condition: string): string =>
  `delete from ingestion.messages where ${condition} and state <> 'waiting'`;

/** No-op CTEs that fail if the table is not writable. */
export const EMPTY_WRITES = `inserted as (insert into ingestion.messages select * from ingestion.messages where false),
  updated as (update ingestion.messages set attempt = attempt where false)`;

/** To avoid deadlocks, every process changes rows in this order. */
export const byMessageId = (a: Identified, b: Identified): number => (a.messageId < b.messageId ? -1 : 1);

export const ID: Columns<Identified> = { message_id: ['uuid', ({ messageId }) => messageId] };
const IDS = bulkOf(ID);

type Changed = { id: string } & Record<'cycle' | 'deaths', number>;

interface ChangeOptions {
  /** Prepares the statement under this name. */
  name?: string;
  /** Extra CTEs that write to other tables. They see the messages as of before the update, and can read the updated IDs from `changed`. */
  also?: string;
  /** Parameter values for the extra CTEs. */
  values?: readonly unknown[];
}

/** Applies a transition in one statement and resolves with the changed messages. The scheduler is notified of them in the order given. */
export async function change<Item extends Identified>(
  client: Pool | pg.ClientBase,
  transition: Transition<Item>,
  items: readonly NoInfer<Item>[],
  { name, also, values = [] }: ChangeOptions = {},
): Promise<Changed[]> {
  if (items.length === 0) return [];
  const { input, body, notifies = true } = transition;
  const bulk = bulkOf<Item>({ ...ID, ...input });
  const sorted = items.toSorted(byMessageId);
  const parameters = [...values, ...bulk.values(sorted), ...(notifies ? IDS.values(items) : [])];
  const update = input
    ? updateOf(transition, 'm.message_id = i.message_id', bulk.unnest(values.length + 1))
    : updateOf(transition, `m.message_id = any ($${values.length + 1}::uuid[])`);
  // `look_again` notifies the scheduler. As a volatile function, it sees the rows that this statement updates. Wrapping the IN test in IS
  // TRUE makes PostgreSQL look up the IDs in a hash table even when hash joins are disabled.
  const notify = `ingestion.look_again(array(
    select id from unnest($${parameters.length}::uuid[]) id where (id in (select message_id from changed where lane is not null)) is true))`;
  const text = `
    with changed as (${update} returning m.message_id, m.cycle, m.deaths, m.lane),
         notified as materialized (select ${notifies ? notify : ''})${also ? `, ${also}` : ''}
    select message_id as id, cycle, deaths from changed, notified`;
  const changed = await rowsOf<Changed>(client, { ...(name && { name }), text, values: parameters });
  if (body) await replaceBodies(client, changedAmong(sorted, changed).map(body));
  return changed;
}

/** Returns the items that `change` updated, in their original order. */
export function changedAmong<Item extends Identified>(
  items: readonly Item[],
  changed: readonly { id: string }[],
): Item[] {
  const ids = new Set(changed.map(({ id }) => id));
  return items.filter(({ messageId }) => ids.has(messageId));
}
