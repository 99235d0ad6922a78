// Refuses a condition on a field that no letter has. A misspelled one would select nothing, or with `!=` and `:missing` everything.
import distance from 'leven';
import { withBodies } from '../../../db/destination/dead-letters/bodies.ts';
import type { Condition } from '../../../db/destination/dead-letters/dead-letters.ts';
import { sampleNewest, scanAllLetters } from '../../../desk/explain/samples.ts';
import type { Pool } from '../../../db/pool.ts';
import { isCredentialName } from '../../../messages/credentials.ts';
import { fieldsIn, isHiddenBy } from '../../../messages/fields/fields.ts';
import { type Named, PROPERTY_FIELDS, viewOf } from '../../../messages/fields/view.ts';
import type { Where } from '../../../messages/fields/where.ts';
import { parseJson } from '../../../messages/json.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { ApiError } from '../../http/errors.ts';

/** Most fields are among the newest selected letters, which also supply the suggestions. */
const NEWEST = 50;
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

/** The words that the stored JSON has if a letter has this field. */
const wordsOf = (field: string): string[] =>
  PROPERTY_FIELDS.includes(field) ? [field.replaceAll('_', '')] : (field.match(/[a-z\d]+/gi) ?? []).slice(1);

/** Rejects with an `ApiError` (400). It does not if we hold no letters at all. */
export async function requireKnownFields(
  where: readonly Where[],
  filter: Condition,
  { pool, kinds }: { pool: Pool; kinds: Kinds },
): Promise<void> {
  const unseen = new Set(where.map(({ field }) => field));
  const names = new Set<string>();
  let hasLetters = false;
  function learnFrom(letter: Named, body: Buffer | undefined): void {
    if (!body) return;
    hasLetters = true;
    for (const name of fieldsIn(viewOf(kinds, letter, body, parseJson)).values.keys()) {
      unseen.delete(name);
      if (names.size < MAX_SUGGESTED) names.add(name);
    }
  }

  for await (const [letter, body] of withBodies(pool, await sampleNewest(pool, filter, NEWEST))) {
    learnFrom(letter, body);
    if (unseen.size === 0) return;
  }
  const until = performance.now() + responseTimeout(SCAN_TIME);
  const isHidden = (field: string) =>
    (field.startsWith('header.') && isCredentialName(field)) ||
    [...kinds.values()].some(({ hide = [] }) => isHiddenBy(hide, field));
  // Without a selected letter, there is nothing to suggest from. So we then read all letters, and not only those that may have the field.
  const isSuggesting = names.size === 0;
  for (const field of unseen) {
    let isComplete = true;
    for await (const scanned of scanAllLetters(pool, kinds, isSuggesting ? [] : wordsOf(field))) {
      if (scanned) learnFrom(...scanned);
      isComplete = performance.now() < until;
      if (!unseen.has(field) || !isComplete) break;
    }
    if (!unseen.has(field) || !(hasLetters as boolean)) continue;
    const quoted = JSON.stringify(field);
    if (isHidden(field))
      throw new ApiError(400, 'FIELD_HIDDEN', `The field ${quoted} is hidden, so it cannot be filtered.`);
    const nearest = nearestTo(field, names);
    throw new ApiError(
      400,
      'FIELD_UNKNOWN',
      `No letter ${isComplete ? '' : 'that we had time to check '}shows the field ${quoted}.` +
        `${nearest === undefined ? '' : ` The nearest one is ${JSON.stringify(nearest)}.`} Fields are key, exchange, type, app_id and the other properties, header.NAME and body.PATH.`,
    );
  }
}
