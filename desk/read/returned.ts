// Recognizes the letters that we have given back to their dead-letter queue, so that they keep their history if we read them again.
import { hasReturned, readReturned, takeLettersBack } from '../store/returns.ts';
import type { Retaken } from '../../db/destination/messages/letter-transitions.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { rawPropertiesOf, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { returnHashOf } from './identity.ts';
import { deathToStore, type LetterStoreOptions, policyFor, type ReadLetter } from './delivery.ts';
import { whyNoRetry } from './retry.ts';

/** Restores the letters that we had given back, and resolves with the others. */
export async function takeBackReturned(
  letters: readonly ReadLetter[],
  options: LetterStoreOptions,
): Promise<ReadLetter[]> {
  const { kind, pool, queueName } = options;
  // We give letters back through the default exchange.
  const candidates = letters.filter(
    ({ delivery: { fields } }) => fields.exchange === '' && fields.routingKey === queueName,
  );
  if (candidates.length === 0 || !(await hasReturned(pool))) return [...letters];
  const hashes = candidates.map(({ delivery }) =>
    returnHashOf(delivery.content, splitProperties(rawPropertiesOf(delivery)), queueName),
  );
  const returned = await readReturned(pool, namesOf(kind), hashes);
  const matches = new Map<string, { letter: ReadLetter; retaken: Retaken }>();
  for (const [n, letter] of candidates.entries()) {
    // Identical letters without an ID each take one of the rows.
    const match = returned.find((one) => one.deliveryHash === hashes[n] && !matches.has(one.messageId));
    if (!match) continue;
    const { error, foreign, title } = deathToStore(letter, { deaths: Infinity }, options);
    const { messageId, retryDueAt } = match;
    const mayRetry = whyNoRetry(letter.death, policyFor(letter.death, options), Date.now()) === undefined;
    // A letter that was already dead keeps its reason for having had no retry.
    const dead = { reason: 'attempts_exhausted', error, title, foreign: retryDueAt ? foreign : undefined } as const;
    const retaken = { messageId, dead, retryAt: retryDueAt && mayRetry ? retryDueAt : undefined };
    matches.set(messageId, { letter, retaken });
  }
  const retaken = [...matches.values()].map((match) => match.retaken);
  const taken = (retaken.length > 0 ? await takeLettersBack(pool, retaken) : []).flatMap((id) => matches.get(id) ?? []);
  const done = new Set(taken.map(({ letter }) => letter));
  return letters.filter((letter) => !done.has(letter));
}
