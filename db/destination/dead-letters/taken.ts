// Says which letters of a selection an action takes. Its dry run, its start and each of its batches all ask here.
import { HAS_UNKNOWN_FATE } from './fates.ts';
import { IS_GIVEN_BACK } from './letters-sql.ts';
import { type Action, TAKES } from './operations.ts';
import { conditionOf, type LetterCondition, narrowed, type Selection } from './selection.ts';

/** The service may have processed a letter of unknown fate, so a redrive only takes it by its ID, or with the filter `fate`. */
export const leavesOutUnknownFates = (act: Action, { filter }: Selection): boolean =>
  act === 'redrive' && filter !== undefined && filter.fate === undefined;

/** Canceled and erased messages must never run, and a letter that was given back would be doubled. */
const CAN_BE_RESTORED = `coalesce(m.reason, '') not in ('canceled', 'erased') and not (${IS_GIVEN_BACK})`;

/** Like `conditionOf`, for the letters that an action takes. */
export function conditionOfAction(act: Action, selection: Selection, first: number): LetterCondition {
  // A rebuild has emptied the queue, so it must also take the letters that have changed since.
  const counted = selection.counted && { ...selection.counted, includesChanged: act === 'rebuild' };
  return conditionOf(narrowed({ ...selection, counted }, { state: TAKES[act] }), first, [
    ...(act === 'restore' ? [CAN_BE_RESTORED] : []),
    ...(leavesOutUnknownFates(act, selection) ? [`not ${HAS_UNKNOWN_FATE}`] : []),
  ]);
}
