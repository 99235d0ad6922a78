// Checks the conditions on fields that no letter has. That can be the whole incident, as when a producer has renamed a field. But it can also
// be a misspelling, which selects nothing, or with `!=` and `:missing` everything.
import distance from 'leven';
import { scanDeadJobs } from '../../../db/destination/dead-letters/scan.ts';
import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import type { Selection } from '../../../db/destination/dead-letters/selection.ts';
import { sampleAny, type SampledLetter, sampleNewest, withFields } from '../../../desk/explain/samples.ts';
import { type CurrentFields, readCurrentFields, type SearchContext } from '../../../desk/search/current.ts';
import { isShownByAnyLetter } from '../../../desk/search/search.ts';
import { isCredentialName } from '../../../messages/credentials.ts';
import { type Fields, fieldsIn, isHiddenBy, isOfBody } from '../../../messages/fields/fields.ts';
import { PROPERTY_FIELDS, viewOf } from '../../../messages/fields/view.ts';
import type { Where } from '../../../messages/fields/where.ts';
import { parseJson } from '../../../messages/json.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { follow } from '../../../runtime/abort.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { ApiError } from '../../http/errors.ts';
import { onDestination } from '../requests.ts';

/** Most fields are among the newest selected letters, which also supply the suggestions. */
const NEWEST = 50;
/** If no letter is selected, this many others supply the suggestions. */
const OTHERS = 1_000;
const MAX_SUGGESTED = 5_000;
/** In milliseconds. */
const SCAN_TIME = 20_000;

const lastPartOf = (name: string): string => name.slice(name.lastIndexOf('.') + 1).toLowerCase();

/** A name without its path, such as `currency`, is nearest to the field that ends in it. */
function nearestTo(field: string, names: Iterable<string>): string | undefined {
  const costOf = (name: string) =>
    2 * distance(lastPartOf(field), lastPartOf(name)) + distance(field.toLowerCase(), name.toLowerCase()) / 4;
  return [...names].map((name) => ({ name, cost: costOf(name) })).sort((a, b) => a.cost - b.cost)[0]?.name;
}

/** Lists the words that the stored JSON of a job has if the job has this field. */
const wordsOf = (field: string): string[] =>
  PROPERTY_FIELDS.includes(field) ? [field.replaceAll('_', '')] : (field.match(/[a-z\d]+/gi) ?? []).slice(1);

/** Whether the field is a credential, or any kind hides it. */
export const isHiddenField = (kinds: Kinds, field: string): boolean =>
  (field.startsWith('header.') && isCredentialName(field)) ||
  [...kinds.values()].some(({ hide = [] }) => isHiddenBy(hide, field));

export interface UnknownField {
  field: string;
  hint: string;
  /** Whether the letters have a field whose name is nearly the same. */
  seemsMisspelled: boolean;
}

const MAX_TYPOS = 2;

const isNear = (field: string, other: string): boolean =>
  distance(field.toLowerCase(), other.toLowerCase()) <= MAX_TYPOS;

/** Throws an `ApiError` if no letter could ever show the field. */
function describeUnknown(field: string, kinds: Kinds, names: Iterable<string>, isComplete: boolean): UnknownField {
  const quoted = JSON.stringify(field);
  if (isHiddenField(kinds, field))
    throw new ApiError(400, 'FIELD_HIDDEN', `The field ${quoted} is hidden, so it cannot be filtered.`);
  const nearest = nearestTo(field, names);
  const suggestion = nearest === undefined ? '' : ` The nearest one is ${JSON.stringify(nearest)}.`;
  const hint = `No letter ${isComplete ? '' : 'that we had time to check '}shows the field ${quoted}.${suggestion}`;
  if (!isOfBody(field) && !field.startsWith('header.') && !PROPERTY_FIELDS.includes(field))
    throw new ApiError(
      400,
      'FIELD_UNKNOWN',
      `${hint} Fields are key, exchange, type, app_id and the other properties, header.NAME and body.PATH.`,
    );
  const seemsMisspelled = nearest !== undefined && isNear(field, nearest);
  return { field, hint, seemsMisspelled };
}

/** Remembers the names of the fields that we have seen, and which of the wanted ones are not among them. */
function createNames(wanted: readonly string[]) {
  const names = {
    unseen: new Set(wanted),
    seen: new Set<string>(),
    hasLetters: false,
    learn({ values }: Fields): void {
      names.hasLetters = true;
      for (const name of values.keys()) {
        names.unseen.delete(name);
        if (names.seen.size < MAX_SUGGESTED) names.seen.add(name);
      }
    },
  };
  return names;
}
type Names = ReturnType<typeof createNames>;

/** Looks among the selected letters first, and then among all others in its scope. The fields that none of them has stay `unseen`. */
async function lookForFields(current: CurrentFields, selection: Selection, names: Names): Promise<void> {
  const { pool, kinds, signal } = current;
  async function learnFrom(sample: readonly SampledLetter[]): Promise<void> {
    for await (const [, fields] of withFields(current, sample)) {
      names.learn(fields);
      if (names.unseen.size === 0) return;
    }
  }
  await learnFrom(await sampleNewest(pool, selection, NEWEST));
  // Without a selected letter, there is nothing to suggest from. So we then read all jobs, and not only those that may have the field.
  const isSuggesting = names.seen.size === 0;
  if (isSuggesting) await learnFrom(await sampleAny(pool, selection.scope, OTHERS));
  for (const field of names.unseen) {
    if (await isShownByAnyLetter(current, selection.scope, field)) names.unseen.delete(field);
    else if (selection.scope === EVERYTHING)
      for await (const scanned of scanDeadJobs(pool, isSuggesting ? [] : wordsOf(field))) {
        signal.throwIfAborted();
        if (scanned?.[1]) names.learn(fieldsIn(viewOf(kinds, scanned[0], scanned[1], parseJson)));
        if (!names.unseen.has(field)) break;
      }
  }
}

/** Rejects with an `ApiError` (400) for a hidden or impossible field. Finds nothing if we hold no letters at all. */
export async function findUnknownFields(
  where: readonly Where[],
  selection: Selection,
  context: SearchContext,
): Promise<UnknownField[]> {
  const names = createNames(where.map(({ field }) => field));
  const { signal, release } = follow(context.signal, AbortSignal.timeout(responseTimeout(SCAN_TIME)));
  await onDestination(async () => {
    try {
      await lookForFields(await readCurrentFields({ ...context, signal }), selection, names);
    } catch (error) {
      if (error !== signal.reason) throw error;
    } finally {
      release();
    }
  });
  if (!names.hasLetters && !signal.aborted) return [];
  return [...names.unseen].map((field) => describeUnknown(field, context.kinds, names.seen, !signal.aborted));
}

/** Resolves with a hint for each field that the newest selected letters lack, if they have one with nearly the same name. */
export async function findMisspelledFields(
  fields: readonly string[],
  selection: Selection,
  context: SearchContext,
): Promise<string[]> {
  if (fields.length === 0) return [];
  const names = createNames(fields);
  const sample = await sampleNewest(context.pool, selection, NEWEST);
  for await (const [, ofLetter] of withFields(await readCurrentFields(context), sample)) names.learn(ofLetter);
  return [...names.unseen].flatMap((field) => {
    const nearest = nearestTo(field, names.seen);
    if (nearest === undefined || !isNear(field, nearest)) return [];
    return `The newest selected letters lack the field ${JSON.stringify(field)}. Did you mean ${JSON.stringify(nearest)}?`;
  });
}
