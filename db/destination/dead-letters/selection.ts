// Turns a selection into SQL. Dry runs, the start of an operation and each of its batches use `conditionOfSelection`, so they cannot disagree.
import { conditionOf, type DeadLetterFilter, type LetterCondition } from './dead-letters.ts';
import { HAS_UNKNOWN_FATE } from './fates.ts';
import { type Action, TAKES } from './operations.ts';
import { IS_GIVEN_BACK } from './letters-sql.ts';

/** A letter must match every part that is set. */
export interface Selection {
  /** Undefined if an operator has named the letters by their IDs. */
  filter?: DeadLetterFilter | undefined;
  messageIds?: readonly string[] | undefined;
  /** Says that `messageIds` are the matches of a search. It is only recorded, and has no values, because they may name a person. */
  search?: { q?: string; where?: string[] } | undefined;
  /** Limits the selection to the letters that were counted then, and have not changed since. */
  counted?: Counted | undefined;
}

/** A row that has the time of a count, and may list its letters. */
export interface Counted {
  by: 'preview' | 'operation';
  id: string;
  /** How many letters the row lists. Undefined if it has no list. */
  listed: number | undefined;
}

const COUNTS = {
  preview: { table: 'ingestion.previews', time: 'counted_at' },
  operation: { table: 'ingestion.operations', time: 'until' },
};

/** The letters of a list up to this length are looked up by their IDs. For a longer one, each batch would look up and sort all of them. */
const SHORT_LIST = 1_000;

/** Uses subqueries, because with a join, each batch of an operation would scan the index from its start. */
function wasCounted(act: Action, { by, listed }: Counted, id: string): string[] {
  const { table, time } = COUNTS[by];
  const read = (value: string) => `(select ${value} from ${table} where id = ${id})`;
  // `died_at` is not enough. Another program's letter can die long before we read it, and one that is restored or not sent keeps its time.
  // A rebuild does take those that have changed, because it has emptied the queue.
  const checks = [`m.first_seen_at <= ${read(time)}`, ...(act === 'rebuild' ? [] : [`m.changed_at <= ${read(time)}`])];
  const indexed = [`m.died_at <= ${read(time)}`];
  if (listed !== undefined && listed <= SHORT_LIST) indexed.push(`m.message_id in ${read('unnest(message_ids)')}`);
  else if (listed !== undefined) {
    // `width_bucket` is a binary search. The concatenation loads the array once, instead of once for each letter.
    const ids = read(`message_ids || '{}'::uuid[]`);
    checks.push(`${ids}[width_bucket(m.message_id, ${ids})] = m.message_id`);
  }
  // Without `coalesce`, the planner expects few letters to pass the checks, and sorts all of them for each batch.
  return [...indexed, `coalesce(${checks.join(' and ')}, false)`];
}

/** The service may have processed a letter of unknown fate, so a redrive only takes it by its ID, or with the filter `fate`. */
export const leavesOutUnknownFates = (act: Action, { filter }: Selection): boolean =>
  act === 'redrive' && filter !== undefined && filter.fate === undefined;

/** Canceled and erased messages must never run, and a letter that was given back would be doubled. */
const CAN_BE_RESTORED = `coalesce(m.reason, '') not in ('canceled', 'erased') and not (${IS_GIVEN_BACK})`;

/** Returns the condition on `messages m` for the letters that an action takes. Parameter numbers start at `first`. */
export function conditionOfSelection(act: Action, selection: Selection, first: number): LetterCondition {
  const { filter, messageIds, counted } = selection;
  const { sql, values, withoutWords } = conditionOf({ ...filter, message_ids: messageIds, state: TAKES[act] }, first);
  const others = [
    ...(act === 'restore' ? [CAN_BE_RESTORED] : []),
    ...(leavesOutUnknownFates(act, selection) ? [`not ${HAS_UNKNOWN_FATE}`] : []),
    ...(counted ? wasCounted(act, counted, `$${first + values.length}`) : []),
  ];
  return {
    sql: [sql, ...others].join(' and '),
    values: counted ? [...values, counted.id] : values,
    withoutWords: withoutWords && [withoutWords, ...others].join(' and '),
  };
}
