// The letters that a redrive, a discard or a restore selects.
import Type, { type Static } from 'typebox';
import { type Command, readStates } from '../../../db/destination/dead-letters/commands.ts';
import { TAKES } from '../../../db/destination/dead-letters/operations.ts';
import { countLeftOut, findPreview } from '../../../db/destination/dead-letters/previews.ts';
import type { Scope } from '../../../db/destination/dead-letters/scope.ts';
import type { Selection } from '../../../db/destination/dead-letters/selection.ts';
import { statesTakenBy, takesRetrying } from '../../../db/destination/dead-letters/taken.ts';
import type { Pool } from '../../../db/pool.ts';
import { type Kinds, namesOfForeign } from '../../../messages/message-kind.ts';
import { retentionHint } from '../../../messages/retention.ts';
import { counted } from '../../../runtime/progress.ts';
import { ApiError, invalidRequest } from '../../http/errors.ts';
import { onDestination } from '../requests.ts';
import { Uuid } from '../schemas.ts';
import {
  countRetrying,
  LetterFilter,
  type Reader,
  readLetterFilter,
  type SearchNotes,
  selectLetters,
  withQueueNames,
} from './filter.ts';

export const MAX_IDS = 1_000;
const MessageIds = Type.Array(Uuid('Message id.'), { minItems: 1, maxItems: MAX_IDS });
const preview = Type.Optional(
  Uuid(
    'The `preview` of a dry run. The operation only takes letters that it has counted, and that have not changed since.',
  ),
);
export const SelectionAsked = Type.Union(
  [
    Type.Object({ message_ids: MessageIds, preview }, { additionalProperties: false }),
    Type.Object(
      { filter: LetterFilter, preview },
      {
        additionalProperties: false,
        description:
          'Selects all matching dead letters; an empty filter selects all. It only takes retrying letters if `state` is `retrying` or `dead_or_retrying`, and then ends their retries. A redrive leaves out letters of unknown fate, unless `fate` selects them.',
      },
    ),
  ],
  { description: 'Messages that are dead-lettered after the request are not included.' },
);

export const UnknownFates = Type.Optional(
  Type.Integer({
    description:
      'How many further letters match the filter of a redrive, but are left out because their service may have processed them. Select them by ID or with `fate`. Missing if 0.',
  }),
);

export const RetryingLeftOut = Type.Optional(
  Type.Integer({
    description: 'How many further letters match the filter, but are left out because they are retrying. Missing if 0.',
  }),
);

/** The fields of a response that count the letters which are not selected. Each is missing if it is 0. */
export interface LeftOut extends SearchNotes {
  unknown_fates?: number;
  retrying_left_out?: number;
}

/** Rejects with an `ApiError` if the filter is invalid or can never match, or if the preview is unknown. */
export async function readSelection(
  asked: Static<typeof SelectionAsked>,
  action: Pick<Command, 'act' | 'again'> & { isDryRun: boolean },
  reader: Reader,
): Promise<{ selection: Selection; leftOut: LeftOut }> {
  const { scope } = reader.access;
  const previewed = asked.preview === undefined ? undefined : await requirePreview(reader.pool, scope, asked.preview);
  if ('message_ids' in asked) {
    const messageIds = [...new Set(asked.message_ids.map((id) => id.toLowerCase()))];
    return { selection: { scope, messageIds, counted: previewed }, leftOut: {} };
  }
  const { selection, leftOut, typo } = await readFilter(await withQueueNames(asked.filter, reader), action, reader);
  if (typo !== undefined && !previewed && !action.isDryRun)
    throw new ApiError(
      400,
      'FIELD_UNKNOWN',
      `${typo} Nothing was changed. Correct the name, or else make a dry run, and pass its preview.`,
    );
  return { selection: { ...selection, counted: previewed }, leftOut };
}

export async function countUnknownFates(pool: Pool, command: Command): Promise<LeftOut> {
  const letters = await onDestination(() => countLeftOut(pool, command));
  return letters > 0 ? { unknown_fates: letters } : {};
}

export async function requirePreview(pool: Pool, scope: Scope, id: string) {
  const found = await onDestination(() => findPreview(pool, scope, id));
  if (found) return found;
  const message = 'This preview does not exist, or is more than a day old. Nothing was changed. Repeat the dry run.';
  throw new ApiError(409, 'PREVIEW_UNKNOWN', message);
}

async function readFilter(
  asked: Omit<LetterFilter, 'queue_patterns'>,
  { act, again }: Pick<Command, 'act' | 'again'>,
  reader: Reader,
): Promise<{ selection: Selection; leftOut: LeftOut; typo?: string | undefined }> {
  const filter = readLetterFilter(asked, reader.kinds);
  if (filter === undefined)
    throw invalidRequest(
      'The filter contains a NUL or half of a surrogate pair, which no source, kind or title has. Remove that character.',
    );
  const { scope } = reader.access;
  const command = { act, selection: { scope, filter }, again: again === true };
  // Apart from that, the command implies the state. For example, a restore applies only to discarded messages.
  if (!takesRetrying(command)) delete filter.state;
  if (again && (filter.cause_key ?? filter.reason))
    throw invalidRequest('Letters that were sent back have no cause or reason. Select them by kind, title or time.');
  if (again && (asked.q ?? asked.where) !== undefined)
    throw invalidRequest('Letters that were sent back cannot be searched. Select them by kind, title or time.');
  const leavesOutRetrying = statesTakenBy(command) === 'dead' && !again && namesOfForeign(reader.kinds).length > 0;
  const retrying = leavesOutRetrying ? await countRetrying(asked, reader) : 0;
  const { selection, notes, typo } = await selectLetters({ ...asked, state: statesTakenBy(command) }, reader);
  return {
    selection: { ...selection, scope, filter },
    leftOut: { ...notes, ...(retrying > 0 && { retrying_left_out: retrying }) },
    typo,
  };
}

/** Explains why a command has found no letters. */
export async function nothingSelected(
  pool: Pool,
  command: Command,
  kinds: Kinds,
  { unread = 0, unknown_fates: unknown = 0, retrying_left_out: retrying = 0, hint }: LeftOut,
): Promise<ApiError> {
  const { act, selection, again } = command;
  const refusal = (message: string) => new ApiError(400, 'NOTHING_SELECTED', message);
  if (selection.counted)
    return refusal(
      `None of the letters in the preview is left to ${act}. They have changed since, or the preview was of another selection. Count them again.`,
    );
  if (again) {
    const which = 'a letter of deadLettersOf that was sent back, counts as stored and still has its body';
    return refusal(`Only ${which} can be sent again, and none is selected.`);
  }
  const ofUnread = unread > 0 ? ` We could not look into the body of ${counted(unread, 'letter')}.` : '';
  if (unknown > 0)
    return refusal(
      `Nothing was redriven. The filter only matches ${counted(unknown, 'letter')} of unknown fate, which the service may have processed already. Check that, and select such letters by ID or with --fate unknown.${ofUnread}`,
    );
  if (command.correction?.upload)
    return refusal('None of the changed letters is dead or retrying, and selected. Export them again.');
  if (retrying > 0)
    return refusal(
      `No dead letter matches the filter, but ${counted(retrying, 'retrying letter does', 'retrying letters do')}.${ofUnread} To ${act} retrying letters, add --state dead,retrying.`,
    );
  if (selection.filter || !selection.messageIds) {
    const state = statesTakenBy(command).replaceAll('_', ' ');
    const which = command.correction ? 'letter of another program' : 'letter';
    return refusal(`No ${which} in state ${state} matches the filter.${ofUnread} ${hint ?? 'Change the filter.'}`);
  }
  const states = [...new Set((await readStates(pool, selection.scope, selection.messageIds)).values())];
  if (states.length === 0)
    return new ApiError(
      404,
      'LETTER_UNKNOWN',
      `None of these messages exists. Check the IDs.${retentionHint(kinds, 'them')}`,
    );
  if (command.correction && states.includes('dead'))
    return refusal('Only the letters of other programs can be edited by rules. Edit a job with a file.');
  const message = `To ${act} letters, they have to be ${TAKES[act]}, but these are ${states.sort().join(', ')}.`;
  const maySendAgain = act === 'redrive' && states.includes('stored') && namesOfForeign(kinds).length > 0;
  const advice = maySendAgain ? ' To send the letter of another program once more, use the option "again".' : '';
  return new ApiError(409, 'LETTER_STATE', message + advice);
}
