import type { Static, TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import { expect, onTestFinished } from 'vitest';
import { timeOrderedId } from '../../messages/body.ts';
import { createEndput, queryOnce } from '../../test/harness/databases.ts';
import { embedStorefront } from '../../test/harness/embedded.ts';
import { type OurService } from '../../test/harness/processes.ts';
import { call } from '../../test/harness/system.ts';
import { createVhost, installedBroker } from '../../test/harness/vhosts.ts';
import type { Totals } from './schemas.ts';

/** Sends a GET request and checks the response against a schema. */
export async function get<S extends TSchema>(api: { url: string }, path: string, schema: S) {
  const { status, body } = await call(api, 'GET', path);
  expect([...Compile(schema).Errors(body)], path).toEqual([]);
  return { status, body: body as Static<S> };
}

/** Starts a storefront with its own destination database and virtual host. They are removed after the test. */
export async function startAlone(env: Record<string, string> = {}, destinationUrl?: string) {
  const broker = installedBroker();
  const vhost = await createVhost(broker);
  const database = destinationUrl === undefined ? await createEndput() : undefined;
  const endput = destinationUrl ?? database?.url ?? '';
  const started: OurService[] = [];
  onTestFinished(async () => {
    await Promise.all(started.map((one) => one.stop()));
    await vhost.delete().catch(() => undefined);
    await database?.drop();
  });
  const storefront = await embedStorefront({
    DESTINATION_DATABASE_URL: endput,
    RABBITMQ_URL: vhost.url,
    RABBITMQ_HEARTBEAT: '60',
    // Nothing listens on this port: the log is unavailable.
    ATTEMPT_LOG_URL: 'postgres://postgres@127.0.0.1:1/none',
    ...env,
  });
  started.push(storefront);
  return { storefront, vhost, broker, endput };
}

let made = 0;
/** Creates a time-ordered ID, like those of real orders. */
const nextOrderId = () => timeOrderedId(Date.UTC(2026, 0) + (made += 1), 'test');

/** Stores orders of system_1 as a consumer would, numbered from 1. Resolves with their message IDs. */
export async function storeOrders(url: string, product: string, count = 1): Promise<string[]> {
  const ids = Array.from({ length: count }, nextOrderId);
  await queryOnce(
    url,
    `with stored as (
       insert into messages (message_id, kind, source, state, attempt)
       select id, 'order', 'system_1', 'stored', 1 from unnest($1::uuid[]) id
     )
     insert into orders (message_id, system, source_id, product, price, security_check, created_at)
     select id, 'system_1', n, $2, 2.50, true, now() from unnest($1::uuid[]) with ordinality i (id, n)`,
    [ids, product],
  );
  return ids;
}

/** Sums the totals of all sources. */
export function sumOf(totals: Totals | undefined) {
  const sum = { stored: 0, dead: 0, waiting: 0 };
  for (const { stored, dead, waiting } of totals?.sources ?? []) {
    sum.stored += stored;
    sum.dead += dead;
    sum.waiting += waiting;
  }
  return sum;
}
