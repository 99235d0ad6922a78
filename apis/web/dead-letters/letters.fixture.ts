import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import type { Static, TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import { expect, onTestFinished } from 'vitest';
import { findQueueIds } from '../../../desk/store/queues.ts';
import type { Fate } from '../../../db/destination/dead-letters/fates.ts';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import { settle as settleAttempts } from '../../../db/destination/messages/settle.ts';
import { createWebPool } from '../../../db/destination/pool.ts';
import { causeKey } from '../../../messages/cause.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { order } from '../../../plugins/orders/kind.ts';
import type { OrderMessage } from '../../../plugins/orders/message.ts';
import { openConnection } from '../../../rabbitmq/connection.ts';
import { declareTopology } from '../../../rabbitmq/declare.ts';
import { managementOf } from '../../../rabbitmq/management.ts';
import type { Named } from '../../../rabbitmq/tickets.ts';
import { deskTopology } from '../../../rabbitmq/topology.ts';
import { createEndput, queryOnce } from '../../../test/harness/databases.ts';
import { orderMessage } from '../../../test/harness/deliveries.ts';
import { dead, stored } from '../../../test/harness/settlements.ts';
import { createBareServer } from '../../../test/harness/http-server.ts';
import { createVhost, drain, type RunningBroker } from '../../../test/harness/vhosts.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { createMetricsRegistry } from '../../../runtime/meters.ts';
import { FULL_ACCESS } from '../../../desk/teams/access.ts';
import { ApiError } from '../../http/errors.ts';
import type { Guard } from '../access/guard.ts';
import { createWebMetrics } from '../metrics.ts';
import { startWorker } from './worker.ts';
import { createDeskBroker, type DeskBroker, deskOver } from '../transport/broker.ts';

export const silent = pino({ level: 'silent' });
export const kinds = kindsOf(order);
export const lanes = lanesOf(kinds);

/** Creates an order message that a consumer can store, unless the price is invalid. */
export const bodyOf = (messageId: string, price = '2.50', product = 'a thing'): OrderMessage =>
  orderMessage({ messageId, order: { price, product } });

interface LetterOptions {
  body?: (id: string) => Buffer;
  source?: string;
  error?: string;
  title?: string;
}

/** Inserts dead letters with these IDs, dead-lettered in this order before now. */
export async function insertLetters(
  query: (text: string, values: unknown[]) => Promise<unknown>,
  ids: readonly string[],
  options: LetterOptions = {},
): Promise<void> {
  const {
    body = (id: string) => Buffer.from(JSON.stringify(bodyOf(id))),
    source = 'system_1',
    title = 'a thing',
  } = options;
  const { error = 'the shop is closed' } = options;
  await query(
    `with letters as (
       select id, body, n from unnest($1::uuid[], $2::bytea[]) with ordinality as i (id, body, n)
     ), bodies as (
       insert into message_bodies (message_id, body) select id, body from letters
     )
     insert into messages (message_id, kind, source, state, attempt, died_at, reason, error_kind, error_message, cause_key, title)
     select id, 'order', $3, 'dead', 5, now() - ($7 - n) * interval '1 microsecond', 'attempts_exhausted', 'transient', $4, $5, $6
       from letters`,
    [ids, ids.map(body), source, error, causeKey('attempts_exhausted', 'transient', error), title, ids.length],
  );
}

/** Creates a destination database, a virtual host and workers for the operations of the desk, but no consumer. */
export async function createDeskWithLetters(broker: RunningBroker) {
  const [vhost, database] = await Promise.all([createVhost(broker), createEndput()]);
  const pool = createWebPool(database.url, { name: 'test: desk', logger: silent, max: 12 });
  const rabbitmq = {
    url: vhost.url,
    prefix: '',
    replication: { members: 1, management: managementOf(vhost.url, broker.managementUrl) },
  };
  const connection = await openConnection(vhost.url, { heartbeat: 60, prefix: '', name: 'test' });
  await declareTopology(connection, deskTopology(connection), silent);
  await connection.close();
  const brokers: DeskBroker[] = [];
  const workers: { stop: (timeout: number) => Promise<void> }[] = [];
  const query = <Row extends object>(text: string, values: unknown[] = []) =>
    queryOnce<Row>(database.url, text, values);

  return {
    url: database.url,
    vhost,
    pool,
    query,
    /** Starts a worker that connects to the broker at `url`. */
    start(url = vhost.url, heartbeat = 60) {
      const metrics = createWebMetrics(createMetricsRegistry(), kinds);
      const broker = createDeskBroker({ ...rabbitmq, url, heartbeat }, lanes, silent);
      brokers.push(broker);
      const transport = deskOver(broker, { kinds, attemptLogTtl: 600_000 });
      workers.push(
        startWorker({ kinds, lanes, maxAttempts: 5, attemptLogTtl: 600_000, pool, transport, metrics, logger: silent }),
      );
    },
    /** Adds dead letters and resolves with their IDs in the order of dead-lettering. */
    async addLetters(count: number, options?: LetterOptions) {
      const ids = Array.from({ length: count }, () => randomUUID());
      await insertLetters(query, ids, options);
      return ids;
    },
    /** Settles redriven messages as a consumer would: stored, or dead after one attempt. */
    async settle(ids: readonly string[], state: 'stored' | 'dead', error = 'the shop is closed') {
      const known = await readMessages(pool, ids);
      const attempts = ids.map((messageId) => {
        const { cycle = 0, attempt = 0 } = known.get(messageId) ?? {};
        const given = { messageId, at: { cycle, attempt } };
        return state === 'stored'
          ? stored({ ...given, order: bodyOf(messageId).order })
          : dead({ ...given, why: error, title: 'a thing' });
      });
      expect((await settleAttempts(pool, attempts)).length).toBe(ids.length);
    },
    /** Returns redriven letters to the desk as a sender would, with the error and the time of their last death. */
    async failSends(ids: readonly string[], state: Fate, why: string) {
      await query(
        `with returned as (
           update messages m set state = 'dead', due_at = null, died_in = 'billing', died_of = 'rejected', died_at = a.died_at, reason = a.reason,
                  error_kind = a.error_kind, error_message = a.error_message, cause_key = md5(a.error_message)::uuid
             from acts a where a.operation = m.operation and a.message_id = m.message_id and m.message_id = any ($1) returning m.*)
         insert into letter_sends (message_id, operation, cycle, origin, state, queue, why, ended_at)
         select message_id, operation, cycle, 'redrive', $2, $4, $3, now() from returned`,
        [ids, state, why, (await findQueueIds(pool, 'order', ['billing']))('billing')],
      );
    },
    /** Removes the tickets from `primary_queue` and returns their contents. */
    async takeTickets(): Promise<Named[]> {
      const tickets = await drain(vhost.url, 'primary_queue');
      return tickets.flatMap(({ content }) => JSON.parse(content.toString()) as Named[]);
    },
    /** Removes the dead letters from `dlq_queue` and returns their IDs. */
    takeDeadLetters: async (): Promise<string[]> =>
      (await drain(vhost.url, 'dlq_queue')).map(({ properties }) => String(properties.messageId)),
    async stop(): Promise<void> {
      await Promise.all(workers.map((worker) => worker.stop(5_000)));
      await Promise.all(brokers.map((broker) => broker.close()));
      await pool.end();
      await vhost.delete();
      await database.drop();
    },
  };
}
export type DeskWithLetters = Awaited<ReturnType<typeof createDeskWithLetters>>;

const ada = { name: 'ada', role: 'operator', via: 'host' } as const;
/** Lets every request pass as ada. `login/guard.integration.test.ts` tests the real guard. */
export const openGuard: Guard = {
  requireRole: () => () => Promise.resolve(),
  reading: () => Promise.resolve(),
  scraping: () => Promise.resolve(),
  mayRead: () => Promise.resolve(true),
  actorOf: () => ada,
  isViewer: () => Promise.resolve(true),
  userOf: () => Promise.resolve(ada.name),
  isStillViewer: () => Promise.resolve(true),
  hasTeams: false,
  teamsIn: () => undefined,
  accessOf: () => Promise.resolve(FULL_ACCESS),
  readOwnership: () =>
    Promise.resolve({ places: [], queues: [], locate: () => [], teamsOf: () => [], matches: () => false }),
  refuse: (_, message) => new ApiError(403, 'ROLE_REFUSED', message),
};

/** Serves routes until the test is finished. `ask` checks the status and schema of the response. */
export async function serve(register: (app: HttpServer) => void) {
  const app = await createBareServer();
  register(app);
  onTestFinished(() => app.close());
  const ask = async <S extends TSchema>(
    schema: S,
    status: number,
    method: 'GET' | 'POST',
    url: string,
    payload?: object,
  ): Promise<Static<S>> => {
    const answer = await app.inject({ method, url, ...(payload && { payload }) });
    expect(answer.statusCode, `${url}: ${answer.body}`).toBe(status);
    const body: unknown = answer.json();
    expect([...Compile(schema).Errors(body)], answer.body).toEqual([]);
    return body as Static<S>;
  };
  return { app, ask };
}
