// Removes what a desk has declared in a broker.
import { forgetMarker, holdsLetters, listMarkers } from '../store/origins.ts';
import { readPrefix } from '../../db/destination/prefix.ts';
import { checkLeaving } from '../../db/destination/recovery/leave-broker.ts';
import { isTiedToBroker } from '../../db/destination/recovery/pairing.ts';
import { listBrokerUsers } from '../../db/destination/status/presence.ts';
import { readReceivingSources } from '../../db/destination/totals.ts';
import { type Pool, withClient } from '../../db/pool.ts';
import { changeClaims, claimsIn, isOfDesk, passOnReleased } from '../../rabbitmq/claims.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from '../../rabbitmq/connection.ts';
import { formerBroker } from '../../rabbitmq/former-broker.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { isDeskMarker, MARKER } from '../../rabbitmq/markers.ts';
import { isRedriveExchange } from '../../rabbitmq/redrive-exchange.ts';
import { boundQueue, DEAD_LETTER_QUEUE, isOwnQueue, OWN_EXCHANGES, realName } from '../../rabbitmq/topology.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { type Look, withDatabase, withSurvey } from '../plan/look.ts';
import { deskOf } from '../plan/selection.ts';
import { sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { findExchangeUser } from './exchange-users.ts';

/** Lists the queues of a virtual host that we have claimed or have stored letters from. */
export async function listTakenQueues(pool: Pool, { survey, place, rabbitmq }: Look): Promise<string[]> {
  const sources = new Set(await readReceivingSources(pool));
  const isOurs = (name: string) => (claimsIn(survey).get(name) ?? []).some((one) => isOfDesk(one, deskOf(rabbitmq)));
  return [...survey.queues.keys()].filter((name) => sources.has(sourceOfQueue(name, place)) || isOurs(name));
}

/** Lets another desk take the queues from which we hold nothing any more. */
export async function releaseClaims(pool: Pool, { survey, connection }: Look, isDone: (queue: string) => boolean) {
  const markers = await listMarkers(pool);
  const claims = [...claimsIn(survey).values()].flat();
  const done = claims.filter(({ exchange, queue }) => markers.includes(exchange) && isDone(queue));
  if (done.length > 0) await changeClaims(connection, [], done);
}

/**
 * Deletes our markers in this virtual host, and the exchanges for sending back unless another installation may use them. Resolves with the
 * reason if they have to stay.
 */
export async function removeExchanges(pool: Pool, look: Look, kinds: readonly string[]): Promise<string | undefined> {
  const { survey, connection } = look;
  if (await holdsLetters(pool, kinds))
    return 'we are still watching letters that we have sent back. Run the desk until they are done, and repeat this command';
  const exchanges = [...survey.exchanges.keys()];
  const markers = await listMarkers(pool);
  const own = exchanges.filter((name) => markers.includes(name));
  const pairing = (await isTiedToBroker(pool)) ? `${(await readPrefix(pool)) ?? ''}${MARKER}` : undefined;
  const others = exchanges.filter((name) => name.includes(MARKER) && name !== pairing && !own.includes(name));
  const user = others.length > 0 ? undefined : await findExchangeUser(pool, look, kinds);
  if (user !== undefined)
    return `queue ${user} has messages, and its service may publish to the exchange through which one has come. Repeat this command once that queue is empty`;
  for (const heir of others.filter(isDeskMarker)) await passOnReleased(connection, survey, own, heir);
  try {
    await onChannel(connection, async (channel) => {
      for (const name of others.length > 0 ? [] : exchanges.filter(isRedriveExchange))
        await channel.deleteExchange(name);
      for (const name of own) await channel.deleteExchange(name);
    });
  } catch (error) {
    if (replyCodeOf(error) !== 403) throw error;
    return 'our user may not delete them. Give it the permission configure on them, and repeat this command';
  }
  for (const name of own) await forgetMarker(pool, name);
  return undefined;
}

/** Unties the database from the broker, and deletes its queues and exchanges there. Resolves with their names. It can be repeated. */
export const removeOwnQueues = (env: NodeJS.ProcessEnv, databaseUrl: string): Promise<string[]> =>
  withDatabase(databaseUrl, 'desk: removing queues', (pool) =>
    withSurvey(env, undefined, async ({ survey, connection, rabbitmq }) => {
      const isTied = await isTiedToBroker(pool);
      const prefix = (isTied ? await readPrefix(pool) : undefined) ?? rabbitmq.prefix;
      if (!isTied && survey.exchanges.has(`${prefix}${MARKER}`))
        throw new ConfigurationError(
          `The queues with the prefix "${prefix}" belong to another database. Set DESTINATION_DATABASE_URL to that one`,
        );
      // Only the marker shows that queues without a prefix are ours.
      if (!isTied && prefix === '') return [];
      if (isTied) await leave(pool, formerBroker(rabbitmq));
      // A queue for `from` holds messages that we have not stored yet.
      const isBound = (name: string) => name.startsWith(realName({ prefix }, boundQueue('')));
      const queues = [...survey.queues.keys()].filter(
        (name) => name.startsWith(prefix) && isOwnQueue(name.slice(prefix.length)) && !isBound(name),
      );
      // `leave` has checked the queues of this database more thoroughly.
      for (const name of isTied ? [] : queues) await requireUnused(connection, name, prefix);
      const exchanges = OWN_EXCHANGES.map((name) => realName({ prefix }, name)).filter((name) =>
        survey.exchanges.has(name),
      );
      await onChannel(connection, async (channel) => {
        for (const name of exchanges) await channel.deleteExchange(name);
        for (const name of queues) await channel.deleteQueue(name);
      });
      return [...queues, ...exchanges];
    }),
  );

/** Only copies of dead letters and the tickets of delayed retries may be deleted with their queue. */
async function requireUnused(connection: BrokerConnection, queue: string, prefix: string): Promise<void> {
  const { ready, consumers } = await readQueue(connection, queue);
  const isExpendable = queue === realName({ prefix }, DEAD_LETTER_QUEUE) || queue.startsWith(`${prefix}wait_`);
  if (consumers > 0 || (ready > 0 && !isExpendable))
    throw new ConfigurationError(
      `Queue ${queue} has ${consumers > 0 ? 'a consumer' : 'messages'}, so another installation may use it. No queue was deleted. Check RABBITMQ_PREFIX and DESTINATION_DATABASE_URL`,
    );
}

async function leave(pool: Pool, broker: ReturnType<typeof formerBroker>): Promise<void> {
  const users = await listBrokerUsers(pool);
  if (users.length > 0)
    throw new ConfigurationError(
      `These processes still use the queues: ${users.join(', ')}. Stop them first. If they were killed, wait a minute`,
    );
  await withClient(pool, (client) => checkLeaving(client, broker, true));
}
