// Checks or changes the virtual host that a kind belongs to, for commands that run no consumer.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Origin } from '../store/origins.ts';
import { isTiedToBroker } from '../../db/destination/recovery/pairing.ts';
import { type Pool, relationExists } from '../../db/pool.ts';
import { fieldsOf } from '../../messages/body.ts';
import { type AnyKind, namesOf } from '../../messages/message-kind.ts';
import { type BrokerAccess, openConnection } from '../../rabbitmq/connection.ts';
import { ignoreManagementError, type Management } from '../../rabbitmq/management.ts';
import { MARKER, markersOf } from '../../rabbitmq/markers.ts';
import { STATISTICS_LAG } from '../../rabbitmq/survey.ts';
import { ConfigurationError, splitUrls } from '../../runtime/configuration.ts';
import { type Look, withDatabase, withSurvey } from './look.ts';
import { deskOf } from './selection.ts';
import { brokerUrlOf } from '../../rabbitmq/foreign/queue.ts';
import {
  addressIn,
  describePlace,
  examineOrigin,
  findOrigin,
  findTwin,
  holderOf,
  placeOf,
  replaceOrigin,
} from './origin.ts';

/** In milliseconds. */
const POLL_INTERVAL = 500;

const connectFor = ({ reads }: AnyKind, rabbitmq: BrokerAccess) =>
  openConnection(reads ? brokerUrlOf(reads.queue, rabbitmq) : rabbitmq.url, {
    ...rabbitmq,
    name: 'desk',
    isForeign: true,
  });

/**
 * Rejects with a `ConfigurationError` if the database has the kind's letters from elsewhere, or if a desk with another database reads the
 * virtual host of the URL. Changes nothing.
 */
export const requireOwnOrigin = (url: string, kind: AnyKind, env: NodeJS.ProcessEnv): Promise<void> =>
  withDatabase(url, 'desk: checking', (pool) =>
    withSurvey(env, undefined, async (look) => {
      if (await relationExists(pool, 'ingestion.pairing')) {
        await examineOrigin(pool, look.connection, holderOf(kind));
        await refuseCopy(await findOrigin(pool, namesOf(kind)), look);
      }
      // Pairing keeps a second database away from a desk that has queues of its own.
      if (!(await isTiedToBroker(pool))) await refuseTwin(pool, look);
    }),
  );

async function refuseTwin(pool: Pool, { survey, connection, rabbitmq }: Look): Promise<void> {
  const twin = await findTwin(pool, survey, deskOf(rabbitmq));
  if (twin) throw twin;
  if (survey.exchanges.has(`${rabbitmq.prefix}${MARKER}`) && (await markersOf(connection).hasConsumers()))
    throw new ConfigurationError(
      'a desk with another database is running in this virtual host. Use that database, or stop that desk. To take other queues with a ' +
        'second desk, give that its own RABBITMQ_PREFIX',
    );
}

/**
 * Refuses a broker that is a copy of the one in use. Imported definitions include our markers, so we can only recognize a copy while a desk
 * is running, and is not connected to it.
 */
async function refuseCopy(origin: Origin | undefined, { rabbitmq }: Look): Promise<void> {
  if (!origin?.isInUse || splitUrls(rabbitmq.url).map(addressIn).includes(origin.host.address)) return;
  if ((await hasOurConsumer(rabbitmq.replication.management)) !== false) return;
  throw new ConfigurationError(
    `a desk is using this database with ${describePlace(origin.host)}, and is not connected to this broker. Give each environment ` +
      'its own database. If this broker replaces the other one, stop that desk first. If it was killed, wait a minute',
  );
}

/** Resolves with undefined if the management API does not show the names of connections. */
async function hasOurConsumer({ get, vhost }: Management): Promise<boolean | undefined> {
  const deadline = performance.now() + STATISTICS_LAG;
  for (;;) {
    const listed = await get(`/vhosts/${vhost}/connections`).catch(ignoreManagementError);
    const names = Array.isArray(listed)
      ? listed.map((one) => fieldsOf(fieldsOf(one).client_properties).connection_name)
      : [];
    if (names.some((name) => String(name).startsWith('consumer: '))) return true;
    // The statistics have caught up by now. If they lack even this command's connection, they show no connections at all.
    if (performance.now() > deadline) return names.includes('desk') ? false : undefined;
    await sleep(POLL_INTERVAL);
  }
}

/** Allows the kind's letters to be sent to the virtual host that it reads now. Resolves with a description of that virtual host. */
export async function replaceBroker(pool: Pool, kind: AnyKind, rabbitmq: BrokerAccess): Promise<string> {
  const connection = await connectFor(kind, rabbitmq);
  await replaceOrigin(pool, connection, namesOf(kind)).finally(() => connection.close());
  return describePlace(placeOf(connection));
}
