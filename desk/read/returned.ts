// Recognizes the letters that we have given back to their dead-letter queue, so that they keep their history if we read them again.
import { hasReturned, readReturned, takeLettersBack } from '../store/sent-back.ts';
import type { Retaken } from '../../db/destination/messages/letter-transitions.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { rawPropertiesOf, splitProperties } from '../../rabbitmq/raw-properties.ts';
import type { StoreOptions } from '../../plugins/queues/store.ts';
import { returnHashOf } from './identity.ts';
import { type Letter, policyFor, rowOf } from './delivery.ts';
import { whyNoRetry } from './retry.ts';

/** Resolves with the deliveries that are not such letters, and with the IDs of the letters that wait for their retry again. */
export async function takeBackReturned(letters: readonly Letter[], options: StoreOptions) {
  const { kind, pool, queueName } = options;
  // We give letters back through the default exchange.
  const candidates = letters.filter(
    ({ delivery: { fields } }) => fields.exchange === '' && fields.routingKey === queueName,
  );
  if (candidates.length === 0 || !(await hasReturned(pool))) return { others: [...letters], retried: [] };
  const hashes = candidates.map(({ delivery }) =>
    returnHashOf(delivery.content, splitProperties(rawPropertiesOf(delivery)), queueName),
  );
  const returned = await readReturned(pool, namesOf(kind), hashes);
  const matches = new Map<string, { letter: Letter; retaken: Retaken }>();
  for (const [n, letter] of candidates.entries()) {
    // Identical letters without an ID each take one of the rows.
    const match = returned.find((one) => one.deliveryHash === hashes[n] && !matches.has(one.messageId));
    const dead = match && rowOf(letter, { deaths: Infinity }, options).dead;
    if (!match || !dead) continue;
    const { messageId, retryDueAt } = match;
    const mayRetry = whyNoRetry(letter.death, policyFor(letter.death, options), Date.now()) === undefined;
    // A letter that was already dead keeps its reason for having had no retry.
    const foreign = retryDueAt ? dead.foreign : undefined;
    const retaken = { messageId, dead: { ...dead, foreign }, retryAt: retryDueAt && mayRetry ? retryDueAt : undefined };
    matches.set(messageId, { letter, retaken });
  }
  const retaken = [...matches.values()].map((match) => match.retaken);
  const taken = (retaken.length > 0 ? await takeLettersBack(pool, retaken) : []).flatMap((id) => matches.get(id) ?? []);
  const done = new Set(taken.map(({ letter }) => letter));
  return {
    others: letters.filter((letter) => !done.has(letter)),
    retried: taken.flatMap(({ retaken: { messageId, retryAt } }) => (retryAt ? messageId : [])),
  };
}
