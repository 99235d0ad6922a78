// Decides about the retries of letters that we have not recognized. Such a letter may still be a retry that its service has published
// again. So it inherits the deaths of the letter in its header, or else of a recent send with its body or its ID. A wrong guess costs
// retries, but hides no letter.
import { namesOf } from '../../messages/message-kind.ts';
import type { DeathToStore } from '../store/arrivals.ts';
import { type KnownLetter, type Lookalike, readLookalikes } from '../store/lookalikes.ts';
import { deathToStore, type LetterStoreOptions, policyFor, type ReadLetter } from './delivery.ts';
import { type Past, whyNoRetry } from './retry.ts';

/** `marked` is the letter that the header of this one names, if that was sent to the queue in which this one has died. */
export type Unknown = ReadLetter & { marked?: KnownLetter | undefined };

interface FirstDeaths {
  deaths: DeathToStore[];
  /** The IDs of the letters that their services seem to have published again. */
  ancestors: string[];
}

export async function decideFirstDeaths(
  letters: readonly Unknown[],
  options: LetterStoreOptions,
): Promise<FirstDeaths> {
  const lookalikes = await findLookalikes(letters, options);
  if (lookalikes.size === 0)
    return { deaths: letters.map((read) => deathToStore(read, { deaths: 0 }, options)), ancestors: [] };

  const ancestors: string[] = [];
  const identities = new Set<string>();
  function pastOf(read: Unknown): Past {
    const { marked, mark, hashes, delivery, death } = read;
    const alike = lookalikes.get(read) ?? [];
    const identity = JSON.stringify([hashes.id, hashes.body, death.queue]);
    const isTwin = identities.has(identity) || alike.some(({ hasTwin }) => hasTwin);
    identities.add(identity);
    const ancestor = marked && mark ? { ...marked, cycle: mark.cycle } : alike.find(({ isOut }) => isOut);
    if (ancestor) ancestors.push(ancestor.messageId);
    return {
      deaths: ancestor?.cycle ?? 0,
      isOfOperator: ancestor?.isOfOperator,
      isInherited: ancestor !== undefined,
      isCopy: hashes.id !== undefined && isTwin,
      isIndistinct: hashes.id === undefined && delivery.fields.redelivered && alike.length > 0,
    };
  }
  return { deaths: letters.map((read) => deathToStore(read, pastOf(read), options)), ancestors };
}

/** The result has an entry for each letter that a retry could help. */
async function findLookalikes(letters: readonly Unknown[], options: LetterStoreOptions) {
  const now = Date.now();
  const candidates = letters.filter(({ death }) => whyNoRetry(death, policyFor(death, options), now) === undefined);
  const sought = candidates.map(({ hashes: { id, body }, hasOwnId, death }) => ({
    id,
    // Different tasks can have the same body.
    body: hasOwnId ? undefined : body,
    queue: death.queue ?? death.inferredQueue ?? '',
  }));
  const found = await options.retry(() => readLookalikes(options.pool, namesOf(options.kind), sought));
  const lookalikes = new Map(candidates.map((read): [Unknown | undefined, Lookalike[]] => [read, []]));
  for (const one of found) lookalikes.get(candidates[one.nth])?.push(one);
  return lookalikes;
}
