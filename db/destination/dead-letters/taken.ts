// Says which letters of a selection an action takes. Its dry run, its start and each of its batches all ask here.
import { conditionsOfCorrection, type Correction } from './corrections.ts';
import { HAS_UNKNOWN_FATE } from './fates.ts';
import { IS_GIVEN_BACK, lettersOf } from './letters-sql.ts';
import { type Action, isSentAgain, TAKES } from './operations.ts';
import { conditionOf, type LetterCondition, narrowed, type SelectedStates, type Selection } from './selection.ts';

/** The service may have processed a letter of unknown fate, so a redrive only takes it by its ID, or with the filter `fate`. */
export const leavesOutUnknownFates = (act: Action, { filter }: Selection): boolean =>
  isSentAgain(act) && filter !== undefined && filter.fate === undefined;

/** Canceled and erased messages must never run, and a letter that was given back would be doubled. */
const CAN_BE_RESTORED = `coalesce(m.reason, '') not in ('canceled', 'erased') and not (${IS_GIVEN_BACK})`;

/** The parts of a command that decide which letters it takes. */
export interface Selecting {
  act: Action;
  selection: Selection;
  /** Selects dead letters that were already sent back to another program and now count as stored. */
  again?: boolean;
  /** Takes only this many letters, in their turn. */
  limit?: number | undefined;
  /** Set for an edit of many letters, which takes no jobs. */
  correction?: Correction | undefined;
}

/** An operator asks for retrying letters with the state of a filter, or with their IDs. A running operation has already ended their retries. */
export function statesTakenBy({ act, selection: { filter, counted }, again }: Selecting): SelectedStates {
  if (again || act === 'restore' || act === 'rebuild' || counted?.by === 'operation') return TAKES[act];
  if (!filter) return 'dead_or_retrying';
  return filter.state === 'retrying' || filter.state === 'dead_or_retrying' ? filter.state : 'dead';
}

export const takesRetrying = (command: Selecting): boolean => statesTakenBy(command) !== TAKES[command.act];

/**
 * SQL for the time by which an operation takes the rows of `messages m`. Brokers record a death in whole seconds, and retries shuffle the
 * later ones. So letters keep the order in which their dead-letter queue has first delivered them. The index `messages_dead_in_turn` has it.
 */
export const TURN = '(case when m.died_in is null then m.died_at else m.first_seen_at end)';

/** Returns a subquery with the rows that a command takes, and the values of its parameters. */
export function takenBy(command: Selecting, first: number): { rows: string; values: unknown[] } {
  const { sql, values } = conditionOfAction(command, first);
  const limited = command.limit === undefined ? '' : `order by ${TURN}, m.message_id limit ${command.limit}`;
  return { rows: `(select * from ${lettersOf(command)} m where ${sql} ${limited})`, values };
}

/** Like `conditionOf`, for the letters that an action takes. It ignores the `limit`. */
export function conditionOfAction(command: Selecting, first: number): LetterCondition {
  const { act, selection, correction } = command;
  // A rebuild has emptied the queue, so it must also take the letters that have changed since.
  const counted = selection.counted && { ...selection.counted, includesChanged: act === 'rebuild' };
  return conditionOf(narrowed({ ...selection, counted }, { state: statesTakenBy(command) }), first, [
    ...(correction ? conditionsOfCorrection(correction) : []),
    ...(act === 'restore' ? [CAN_BE_RESTORED] : []),
    ...(leavesOutUnknownFates(act, selection) ? [`not ${HAS_UNKNOWN_FATE}`] : []),
  ]);
}
