// Returns dead and retrying letters to the dead-letter queues that we took them from. A letter is published before it is discarded, so a
// kill loses none, but can repeat one batch.
import { writeAudit } from '../../../../db/destination/access/users.ts';
import { readConfigs } from '../../../../db/destination/configs.ts';
import { listMarkers } from '../../../../db/destination/dead-letters/origins.ts';
import { change } from '../../../../db/destination/messages/change.ts';
import { giveBack } from '../../../../db/destination/messages/transitions.ts';
import { type Pool, relationExists } from '../../../../db/pool.ts';
import { isRunning, overlap } from '../../../../messages/config-summary.ts';
import { changeClaims, claimsIn } from '../../../../rabbitmq/claims.ts';
import { type BrokerConnection, replyCodeOf } from '../../../../rabbitmq/connection.ts';
import { describeHazard, type Hazard, obstacleIn } from '../../../../rabbitmq/hazards/hazard.ts';
import { type Returning, returningHazards } from '../../../../rabbitmq/hazards/returning.ts';
import { readQueue } from '../../../../rabbitmq/management.ts';
import { headerValueOf, joinProperties, splitProperties } from '../../../../rabbitmq/raw-properties.ts';
import type { Survey } from '../../../../rabbitmq/survey.ts';
import { ConfigurationError } from '../../../../runtime/configuration.ts';
import { type Look, withDatabase, withSurvey } from '../../plan/read.ts';
import { type Batch, findKindsWithLetters, heldLetters, lettersOf } from './held.ts';
import type { KeptLetter } from '../kept.ts';
import { isDeliveryCount } from '../letter.ts';
import {
  belongsTo,
  describePlace,
  findOrigin,
  isAt,
  isHomeOfUnrecorded,
  placeOf,
  replaceCommandFor,
} from '../origin.ts';
import { createPublisher, type Publication, type Publisher } from './publish.ts';

/** `refusal` says why the letters of this queue stay with us, and `warning` how the queue may lose them later. */
export interface Return {
  queue: string;
  letters: number;
  refusal?: string | undefined;
  warning?: string | undefined;
}

export interface GivingBack {
  databaseUrl: string;
  /** The kind of the command `desk`. */
  deskKind: string;
  /** Only gives back the letters that we took from this queue. */
  queue?: string | undefined;
  /** Gets what would be given back, and a description of the virtual host. Resolves with true to go on. */
  confirm: (returns: readonly Return[], place: string) => Promise<boolean>;
}

type Planned = Return & { ids: string[]; bytes: number };

/**
 * Resolves with the letters that are still with us, or with undefined if the operator has declined. Rejects with a `ConfigurationError`
 * while a consumer of these letters is running, because it would take them again.
 */
export const giveLettersBack = (env: NodeJS.ProcessEnv, options: GivingBack): Promise<Return[] | undefined> =>
  withDatabase(options.databaseUrl, 'desk: giving back', async (pool) => {
    if (!(await relationExists(pool, 'ingestion.messages')))
      throw new ConfigurationError(
        'This database has no letters, because we have never used it. Check DESTINATION_DATABASE_URL',
      );
    const kinds = [...new Set([options.deskKind, ...(await findKindsWithLetters(pool))])];
    await requireNoConsumer(pool, kinds);
    return withSurvey(env, async (look) => {
      const { survey, connection } = look;
      const planned = await planReturns(pool, kinds, options, connection);
      for (const one of planned.filter(({ refusal }) => refusal === undefined)) {
        const hazards = await hazardsOf({ ...one, name: one.queue }, survey, connection);
        [one.refusal, one.warning] = [obstacleIn(hazards), hazards[0]].map((found) => found && describeHazard(found));
      }
      if (!(await options.confirm(planned, describePlace(placeOf(connection))))) return undefined;
      await requireNoConsumer(pool, kinds);
      const queues = planned.filter(({ refusal }) => refusal === undefined);
      if (queues.length > 0)
        await writeAudit(pool, { actor: 'desk', action: 'give_back', detail: { kinds, queues: queues.length } });
      const publisher = createPublisher(connection);
      for (const one of queues) await returnLetters(pool, kinds, one, publisher);
      const left = planned.filter(({ letters }) => letters > 0);
      const isDone = (queue: string) => queue === (options.queue ?? queue) && !left.some((one) => one.queue === queue);
      await releaseClaims(pool, look, isDone);
      return left;
    });
  });

async function returnLetters(pool: Pool, kinds: readonly string[], planned: Planned, publisher: Publisher) {
  for await (const batch of lettersOf(pool, planned.ids)) {
    const refusals = await sendInOrder(publisher, batch, planned.queue);
    // A consumer that has started since may have dropped these letters as duplicates, so we must keep them.
    await requireNoConsumer(pool, kinds);
    const sent = batch.flatMap(({ row }, n) => (refusals[n] === undefined ? row : []));
    planned.letters -= (await change(pool, giveBack, sent)).length;
    planned.refusal = refusals.find(Boolean);
    if (planned.refusal !== undefined) return;
  }
}

/** Lets another desk take the queues from which we hold nothing any more. */
async function releaseClaims(pool: Pool, { survey, connection }: Look, isDone: (queue: string) => boolean) {
  const markers = await listMarkers(pool);
  const claims = [...claimsIn(survey).values()].flat();
  const done = claims.filter(({ exchange, queue }) => markers.includes(exchange) && isDone(queue));
  if (done.length > 0) await changeClaims(connection, [], done);
}

async function requireNoConsumer(pool: Pool, letterKinds: readonly string[]): Promise<void> {
  const configs = (await readConfigs(pool)).filter((one) => one.role === 'consumer' && isRunning(one));
  if (configs.some(({ kinds }) => kinds.some(({ names }) => overlap(names, letterKinds))))
    throw new ConfigurationError(
      'A desk or a consumer is still running, and would take the letters again. Stop it first. If it was killed, wait a minute',
    );
}

/** Groups the letters by their queue, and sets those aside that came from another virtual host. */
async function planReturns(pool: Pool, kinds: readonly string[], options: GivingBack, connection: BrokerConnection) {
  const checks = new Map<string, OriginCheck>();
  for (const kind of kinds) checks.set(kind, await originCheckFor(pool, kind, options, connection));
  const planned = new Map<string, Planned>();
  for await (const batch of heldLetters(pool, kinds))
    for (const { row, letter } of batch) {
      const { queue = row.source } = letter;
      if (queue !== (options.queue ?? queue)) continue;
      const refusal = checks.get(row.kind)?.(letter);
      const key = JSON.stringify([queue, refusal]);
      const own = planned.get(key) ?? { queue, refusal, letters: 0, ids: [], bytes: 0 };
      own.letters = own.ids.push(row.messageId);
      own.bytes += Buffer.byteLength(letter.bytes, 'base64') + Buffer.byteLength(letter.rawProperties, 'base64');
      planned.set(key, own);
    }
  return [...planned.values()];
}

/** Returns why a letter must not go to our virtual host, or undefined if it came from there. */
type OriginCheck = (letter: KeptLetter) => string | undefined;

async function originCheckFor(
  pool: Pool,
  kind: string,
  { deskKind }: GivingBack,
  connection: BrokerConnection,
): Promise<OriginCheck> {
  const elsewhere = (place = 'another broker or virtual host') =>
    `they came from ${place}. Set RABBITMQ_URL to that. If this one replaces it, run: ${replaceCommandFor(kind)}`;
  const origin = await findOrigin(pool, [kind]);
  if (origin) {
    if (!(await isAt(connection, origin.host))) return () => elsewhere(describePlace(origin.host));
    return (letter) => (belongsTo(letter, origin) ? undefined : elsewhere());
  }
  // Only the config knows whether such a kind has a `url`.
  if (kind !== deskKind)
    return () => `an earlier release has not recorded the virtual host of kind ${kind}. Start its consumer once`;
  const isHome = await isHomeOfUnrecorded(pool, connection, { names: [kind], isAtHome: true });
  return () => (isHome ? undefined : elsewhere());
}

async function hazardsOf(
  letters: Omit<Returning, 'ready'>,
  survey: Survey,
  connection: BrokerConnection,
): Promise<Hazard[]> {
  const { maxLength, statistics } = survey.queues.get(letters.name) ?? {};
  const counting = maxLength === undefined ? undefined : readQueue(connection, letters.name);
  const counts = await counting?.catch((error: unknown) => {
    if (replyCodeOf(error) === undefined) throw error;
    return undefined;
  });
  return returningHazards(survey, { ...letters, ready: (counts ?? statistics)?.ready ?? 0 });
}

/** Resolves with a reason for each letter that the broker has not taken. Only messages on the same channel keep their order. */
async function sendInOrder({ publish, isAlone }: Publisher, batch: Batch, queue: string) {
  const sends: Promise<string | undefined>[] = [];
  for (const { letter } of batch) {
    const [message, withoutUser] = publicationsOf(letter, queue);
    const mayOvertake = isAlone(message);
    if (mayOvertake) await Promise.all(sends);
    sends.push(send(publish, message, withoutUser));
    if (mayOvertake) await Promise.all(sends);
  }
  return Promise.all(sends);
}

/** The second one is for a letter whose `user_id` we may not use. */
function publicationsOf(letter: KeptLetter, queue: string): [Publication, Publication | undefined] {
  const { userId, headers = [], ...properties } = splitProperties(Buffer.from(letter.rawProperties, 'base64'));
  // The default exchange would send copies to the queues that `CC` names.
  const kept = headers.flatMap(([name, value]): [string, Buffer][] =>
    isDeliveryCount(name) || name === 'BCC' ? [] : [[name === 'CC' ? 'x-original-CC' : name, value]],
  );
  const body = Buffer.from(letter.bytes, 'base64');
  const having = (more: object) => ({
    ...{ exchange: '', routingKey: queue, body },
    sort: JSON.stringify([queue, 'userId' in more && userId]),
    properties: joinProperties({ ...properties, ...(kept.length > 0 && { headers: kept }), ...more }),
  });
  return [
    having(userId ? { userId } : {}),
    userId && having({ headers: [...kept, ['x-original-user-id', headerValueOf(userId)]] }),
  ];
}

async function send(publish: Publisher['publish'], message: Publication, withoutUser: Publication | undefined) {
  let outcome = await publish(message);
  if (withoutUser && typeof outcome === 'object' && outcome.refusal.includes('user_id property'))
    outcome = await publish(withoutUser);
  if (typeof outcome === 'object') return outcome.refusal;
  return {
    confirmed: undefined,
    rejected: 'it rejects messages, probably because it is full',
    returned: 'it no longer exists',
  }[outcome];
}
