// Returns dead and retrying letters to the dead-letter queues that we took them from. A letter is published before it is discarded, so a
// kill loses none, but can repeat one batch.
import { writeAudit } from '../../../../db/destination/access/users.ts';
import { readConfigs } from '../../../../db/destination/configs.ts';
import { listMarkers } from '../../../../db/destination/dead-letters/origins.ts';
import type { NewSend } from '../../../../db/destination/dead-letters/sends.ts';
import { prepareDestination } from '../../../../db/destination/prepare.ts';
import { type Pool, queryOf, relationExists } from '../../../../db/pool.ts';
import { isRunning, overlap } from '../../../../messages/config-summary.ts';
import { changeClaims, claimsIn } from '../../../../rabbitmq/claims.ts';
import { type BrokerConnection, replyCodeOf } from '../../../../rabbitmq/connection.ts';
import { headerValueOf } from '../../../../rabbitmq/field-tables.ts';
import { describeHazard, type Hazard, obstacleIn } from '../../../../rabbitmq/hazards/hazard.ts';
import { type Returning, returningHazards } from '../../../../rabbitmq/hazards/returning.ts';
import { readQueue } from '../../../../rabbitmq/management.ts';
import { joinProperties, type SplitProperties, splitProperties } from '../../../../rabbitmq/raw-properties.ts';
import type { Survey } from '../../../../rabbitmq/survey.ts';
import { ConfigurationError } from '../../../../runtime/configuration.ts';
import { createLogger } from '../../../../runtime/logger.ts';
import { type Look, withDatabase, withSurvey } from '../../plan/read.ts';
import { findKindsWithLetters, heldLetters, lettersOf } from './held.ts';
import { undoRedirect } from '../editing/redirect.ts';
import type { KeptLetter } from '../kept.ts';
import { isDeliveryCount, ORIGINAL_USER, returnHashOf } from '../letter.ts';
import {
  belongsTo,
  describePlace,
  findOrigin,
  isAt,
  isHomeOfUnrecorded,
  placeOf,
  replaceCommandFor,
} from '../origin.ts';
import { createPublisher, type Outcome, type Publication, publishAsUser, type Publisher } from './publish.ts';
import { type Answer, transmit } from './transmit.ts';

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
      if (queues.length > 0) {
        // An earlier release may have been the last to use the database.
        const logger = createLogger('desk', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
        await prepareDestination(options.databaseUrl, new Map(), logger, env.MIGRATE !== 'off');
        await writeAudit(pool, { actor: 'desk', action: 'give_back', detail: { kinds, queues: queues.length } });
      }
      const publisher = createPublisher(connection);
      for (const one of queues) await returnLetters(pool, kinds, one, publisher);
      const left = planned.filter(({ letters }) => letters > 0);
      const isDone = (queue: string) => queue === (options.queue ?? queue) && !left.some((one) => one.queue === queue);
      await releaseClaims(pool, look, isDone);
      return left;
    });
  });

async function returnLetters(pool: Pool, kinds: readonly string[], planned: Planned, publisher: Publisher) {
  const { queue } = planned;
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
function returnOf(letter: KeptLetter, queue: string): Pick<Returned, 'user' | 'publicationOf' | 'deliveryHash'> {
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
