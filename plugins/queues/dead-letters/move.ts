// The commands that ask about a kind's virtual host, or change it, without running a consumer.
import type { Origin } from '../../../db/destination/dead-letters/origins.ts';
import { type Pool, relationExists } from '../../../db/pool.ts';
import { type AnyKind, namesOf } from '../../../messages/message-kind.ts';
import { type BrokerAccess, type BrokerConnection, openConnection } from '../../../rabbitmq/connection.ts';
import { markersOf } from '../../../rabbitmq/markers.ts';
import { ConfigurationError, splitUrls } from '../../../runtime/configuration.ts';
import { withDatabase } from '../plan/read.ts';
import { brokerUrlOf } from '../queue.ts';
import { addressIn, describePlace, examineOrigin, findOrigin, holderOf, placeOf, replaceOrigin } from './origin.ts';

const connectFor = ({ reads }: AnyKind, rabbitmq: BrokerAccess) =>
  openConnection(reads ? brokerUrlOf(reads.queue, rabbitmq) : rabbitmq.url, {
    ...rabbitmq,
    name: 'desk',
    isForeign: true,
  });

/** Rejects with a `WrongVirtualHostError` if the database has the kind's letters from elsewhere. Changes nothing. */
export const requireOwnOrigin = (url: string, kind: AnyKind, rabbitmq: BrokerAccess): Promise<void> =>
  withDatabase(url, 'desk: checking', async (pool) => {
    if (!(await relationExists(pool, 'ingestion.pairing'))) return;
    const connection = await connectFor(kind, rabbitmq);
    const holder = holderOf(kind);
    try {
      await examineOrigin(pool, connection, holder);
      if (holder.isAtHome) await refuseCopy(await findOrigin(pool, holder.names), connection, rabbitmq);
    } finally {
      await connection.close();
    }
  });

/** A broker that was built from the other's definitions has its markers, too. It only shows as a copy while a desk runs at the original. */
async function refuseCopy(origin: Origin | undefined, connection: BrokerConnection, { url }: BrokerAccess) {
  if (!origin?.isInUse || splitUrls(url).map(addressIn).includes(origin.host.address)) return;
  if (await markersOf(connection).hasConsumers()) return;
  throw new ConfigurationError(
    `a desk is using this database with ${describePlace(origin.host)}, and is not connected to this broker. Give each environment ` +
      'its own database. If this broker replaces the other one, stop that desk first. If it was killed, wait a minute',
  );
}

/** Lets the kind's letters go to the virtual host that it reads now, and resolves with a description of that. */
export async function replaceBroker(pool: Pool, kind: AnyKind, rabbitmq: BrokerAccess): Promise<string> {
  const connection = await connectFor(kind, rabbitmq);
  await replaceOrigin(pool, connection, namesOf(kind)).finally(() => connection.close());
  return describePlace(placeOf(connection));
}
