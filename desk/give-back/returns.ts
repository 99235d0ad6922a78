// Publishes letters to their dead-letter queue. A letter is published before it is discarded, so a kill loses none, but can repeat one batch.
import { readConfigs } from '../../db/destination/configs.ts';
import type { NewSend } from '../store/sends.ts';
import { type Pool, queryOf } from '../../db/pool.ts';
import { isRunning, versionIn } from '../../messages/config-summary.ts';
import { headerValueOf } from '../../rabbitmq/field-tables.ts';
import { joinProperties, type SplitProperties, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { undoRedirect } from '../edit/redirect.ts';
import type { StoredLetter } from '../letter.ts';
import { isDeliveryCount, ORIGINAL_USER, returnHashOf } from '../read/identity.ts';
import { lettersOf } from './held.ts';
import { type Outcome, type Publication, publishAsUser, type Publisher } from '../send/publish.ts';
import { type Answer, transmit } from '../send/transmit.ts';

/** The letters for one queue. `letters` counts those that we still hold, and `refusal` says why the rest stays. */
interface Pile {
  name: string;
  ids: readonly string[];
  letters: number;
  refusal?: string | undefined;
}

export async function returnLetters(pool: Pool, kinds: readonly string[], planned: Pile, publisher: Publisher) {
  const { name: queue } = planned;
  const refusedUsers = new Set<string>();
  async function publish(sends: readonly Returned[]): Promise<Answer[]> {
    const answers = await publishInOrder(publisher, sends, refusedUsers);
    // A consumer that has started since may have dropped these letters as duplicates, so we must keep them.
    await requireNoConsumer(pool, kinds);
    return answers;
  }
  for await (const batch of lettersOf(pool, planned.ids)) {
    const sends = batch.map(({ row: { messageId, cycle, attempt, state }, envelope, letter }): Returned => {
      const send = { messageId, cycle, attempt, origin: 'return', queue, deadLetterQueue: undefined } as const;
      const restoredBody = state === 'waiting' ? undoRedirect(envelope, cycle) : undefined;
      return { ...send, restoredBody, ...returnOf(letter, queue) };
    });
    const answers = [...(await transmit(sends, { query: queryOf(pool), keepFor: Infinity, publish })).values()];
    planned.letters -= answers.filter((answer) => 'isConfirmed' in answer).length;
    planned.refusal = answers.find((answer) => 'refusal' in answer)?.refusal;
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

type Returned = NewSend & { user: string | undefined; publicationOf: (keepsUser: boolean) => Publication };

/** Only messages on the same channel keep their order. */
async function publishInOrder({ publish, isAlone }: Publisher, sends: readonly Returned[], refusedUsers: Set<string>) {
  const answers: Promise<Answer>[] = [];
  for (const { user, publicationOf } of sends) {
    const mayOvertake = isAlone(publicationOf(!refusedUsers.has(user ?? '')));
    if (mayOvertake) await Promise.all(answers);
    answers.push(publishAsUser(publish, user, refusedUsers, publicationOf).then(({ outcome }) => answerOf(outcome)));
    if (mayOvertake) await Promise.all(answers);
  }
  return Promise.all(answers);
}

/** A letter returns as we have read it, without a header of ours. So we recognize it by the hash of its next delivery. */
function returnOf(letter: StoredLetter, queue: string): Pick<Returned, 'user' | 'publicationOf' | 'deliveryHash'> {
  const { userId, headers = [], ...properties } = splitProperties(Buffer.from(letter.rawProperties, 'base64'));
  // The default exchange would send copies to the queues that `CC` names.
  const kept = headers.flatMap(([name, value]): [string, Buffer][] =>
    isDeliveryCount(name) || name === 'BCC' ? [] : [[name === 'CC' ? 'x-original-CC' : name, value]],
  );
  const body = Buffer.from(letter.bytes, 'base64');
  const asRead = { ...properties, ...(kept.length > 0 && { headers: kept }), ...(userId && { userId }) };
  const withoutUser = userId && { ...properties, headers: [...kept, [ORIGINAL_USER, headerValueOf(userId)]] };
  const publicationOf = (keepsUser: boolean) => ({
    ...{ exchange: '', routingKey: queue, body },
    sort: JSON.stringify([queue, keepsUser && userId]),
    properties: joinProperties(keepsUser || !withoutUser ? asRead : (withoutUser as SplitProperties)),
  });
  return { user: userId?.toString(), publicationOf, deliveryHash: returnHashOf(body, asRead, queue) };
}

function answerOf(outcome: Outcome): Answer {
  if (outcome === 'confirmed') return { isConfirmed: true };
  if (outcome === 'rejected') return { refusal: 'it rejects messages, probably because it is full' };
  return outcome === 'returned' ? { refusal: 'it no longer exists' } : outcome;
}
