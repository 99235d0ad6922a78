// The commands that ask about a kind's virtual host, or change it, without running a consumer.
import { type Pool, relationExists } from '../../../db/pool.ts';
import { type AnyKind, namesOf } from '../../../messages/message-kind.ts';
import { type BrokerAccess, openConnection } from '../../../rabbitmq/connection.ts';
import { withDatabase } from '../plan/read.ts';
import { brokerUrlOf } from '../queue.ts';
import { describePlace, examineOrigin, placeOf, replaceOrigin } from './origin.ts';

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
    const holder = { names: namesOf(kind), isAtHome: kind.reads?.queue.url === undefined };
    await examineOrigin(pool, connection, holder).finally(() => connection.close());
  });

/** Lets the kind's letters go to the virtual host that it reads now, and resolves with a description of that. */
export async function replaceBroker(pool: Pool, kind: AnyKind, rabbitmq: BrokerAccess): Promise<string> {
  const connection = await connectFor(kind, rabbitmq);
  await replaceOrigin(pool, connection, namesOf(kind)).finally(() => connection.close());
  return describePlace(placeOf(connection));
}
