// Publishes letters to their dead-letter queue. A letter is published before it is discarded, so a kill loses none, but can repeat one batch.
import { readConfigs } from '../../db/destination/configs.ts';
import type { Pool } from '../../db/pool.ts';
import { isRunning, versionIn } from '../../messages/config-summary.ts';
import { headerValueOf } from '../../rabbitmq/field-tables.ts';
import { joinProperties, type SplitProperties, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import type { StoredLetter } from '../letter.ts';
import { isDeliveryCount, ORIGINAL_USER, returnHashOf } from '../read/identity.ts';
import { type Outcome, type Publication, publishAsUser, publishInOrder, type Publisher } from '../send/publish.ts';
import { confirmReturns, type NewReturn, startReturns, withdrawReturns } from '../store/returns.ts';
import { heldLetters } from './held.ts';

/** `letters` counts the letters that we still hold for this queue, and `refusal` says why they stay with us. */
interface QueueToFill {
  name: string;
  ids: readonly string[];
  letters: number;
  refusal?: string | undefined;
}

export async function returnLetters(pool: Pool, kinds: readonly string[], planned: QueueToFill, publisher: Publisher) {
  const refusedUsers = new Set<string>();
  for await (const batch of heldLetters(pool, planned.ids)) {
    const returns = batch.map(({ letter, ...held }): Returned => ({ ...held, ...returnOf(letter, planned.name) }));
    const started = await startReturns(pool, returns);
    const refusals = await publishReturns(publisher, started, refusedUsers);
    // A consumer that has started since may have dropped these letters as duplicates, so we must keep them.
    await requireNoConsumer(pool, kinds);
    const confirmed = started.filter((_, n) => refusals[n] === undefined);
    const refused = started.filter((_, n) => refusals[n] !== undefined);
    await confirmReturns(pool, confirmed);
    await withdrawReturns(pool, refused);
    planned.letters -= confirmed.length;
    planned.refusal = refusals.find((refusal) => refusal !== undefined);
    if (planned.refusal !== undefined) return;
  }
}

export async function requireNoConsumer(pool: Pool, letterKinds: readonly string[]): Promise<void> {
  const configs = (await readConfigs(pool)).filter((one) => one.role === 'consumer' && isRunning(one));
  if (configs.some((config) => versionIn(config, { names: [...letterKinds] })))
    throw new ConfigurationError(
      'A desk or a consumer is still running, and would take the letters again. Stop it first. If it was killed, wait a minute',
    );
}

type Returned = NewReturn & { user: string | undefined; publicationOf: (keepsUser: boolean) => Publication };

/** Resolves with the refusal of each letter, or undefined if RabbitMQ has confirmed it. */
async function publishReturns(
  { publish, isAlone }: Publisher,
  returns: readonly Returned[],
  refusedUsers: Set<string>,
) {
  const ends = await publishInOrder(
    returns.map(({ user, publicationOf }) => ({
      mayOvertake: () => isAlone(publicationOf(!refusedUsers.has(user ?? ''))),
      start: () => publishAsUser(publish, user, refusedUsers, publicationOf),
    })),
  );
  return ends.map((end) => {
    if (end.status === 'rejected') throw end.reason;
    return refusalIn(end.value.outcome);
  });
}

/** A letter returns as we have read it, without a header of ours. So we recognize it by the hash of its next delivery. */
function returnOf(letter: StoredLetter, queue: string): Pick<Returned, 'user' | 'publicationOf' | 'deliveryHash'> {
  const { userId, headers = [], ...properties } = splitProperties(letter.rawProperties);
  // The default exchange would send copies to the queues that `CC` names.
  const returned = headers.flatMap(([name, value]): [string, Buffer][] =>
    isDeliveryCount(name) || name === 'BCC' ? [] : [[name === 'CC' ? 'x-original-CC' : name, value]],
  );
  const { body } = letter;
  const asRead = { ...properties, ...(returned.length > 0 && { headers: returned }), ...(userId && { userId }) };
  const withoutUser = userId && { ...properties, headers: [...returned, [ORIGINAL_USER, headerValueOf(userId)]] };
  const publicationOf = (keepsUser: boolean) => ({
    exchange: '',
    routingKey: queue,
    body,
    sort: JSON.stringify([queue, keepsUser && userId]),
    properties: joinProperties(keepsUser || !withoutUser ? asRead : (withoutUser as SplitProperties)),
  });
  return { user: userId?.toString(), publicationOf, deliveryHash: returnHashOf(body, asRead, queue) };
}

function refusalIn(outcome: Outcome): string | undefined {
  if (outcome === 'confirmed') return undefined;
  if (outcome === 'rejected') return 'it rejects messages, probably because it is full';
  return outcome === 'returned' ? 'it no longer exists' : outcome.refusal;
}
