import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { cancelIn, defineKind, outcome, sendIn, Type } from 'order-ingestion';
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { redisUrl } from '../test/harness/context.ts';
import { createApplicationPool, createDatabase, createEndput, queryOnce } from '../test/harness/databases.ts';
import { pgbouncer, startPgbouncer } from '../test/harness/pgbouncer.ts';
import { startSource } from '../test/harness/processes.ts';
import { findPoolMode } from './pooler.ts';
import { createSourcePool } from '../tables/capture/pool.ts';
import { migrateSource } from '../plugins/orders/source/store.ts';

const logger = pino({ level: 'silent' });

test.skipIf(pgbouncer === undefined)(
  `a source database behind PgBouncer is accepted in session mode and refused with a remedy in others${pgbouncer ? '' : ' (SKIPPED: no pgbouncer)'}`,
  async () => {
    const prepare = async (mode: string) => migrateSource(await startPgbouncer(mode), logger);
    await prepare('session');
    for (const mode of ['transaction', 'statement']) {
      await expect(prepare(mode)).rejects.toMatchObject({
        code: 'POOLER_SHARES_SESSIONS',
        message: expect.stringContaining('pool_mode = session') as string,
      });
    }
  },
);

test.skipIf(pgbouncer === undefined)(
  `a source behind PgBouncer in transaction mode is refused before it changes a setting${pgbouncer ? '' : ' (SKIPPED: no pgbouncer)'}`,
  async () => {
    const [shared, own] = await Promise.all([startPgbouncer('transaction'), startPgbouncer('session')]);
    const ask = async (url: string) => {
      const pool = createSourcePool(url, { name: 'test', logger });
      return pool.query('show row_security').finally(() => pool.end());
    };
    expect((await ask(own)).rows).toEqual([{ row_security: 'off' }]);
    await expect(ask(shared)).rejects.toMatchObject({ code: 'POOLER_SHARES_SESSIONS' });
    const servers = { SOURCE_DATABASE_URL: shared, REDIS_URL: redisUrl(), RABBITMQ_URL: 'amqp://127.0.0.1:1' };
    const source = await startSource({ SYSTEM: 'pooled', ...servers }, false);
    onTestFinished(() => source.stop());
    expect(await source.exited).toContain('exit code 1');
    expect(source.lastLines()).toContain('pool_mode = session');
    const left = `
      select name from pg_settings where source = 'session' and name not in ('application_name', 'client_encoding')
       union all select 'ours' where current_setting('ingestion.session', true) is not null
       union all select 'lock' from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`;
    expect(await queryOnce(shared, left)).toEqual([]);
  },
);

test.skipIf(pgbouncer === undefined)(
  `an application waits and cancels through PgBouncer in transaction mode${pgbouncer ? '' : ' (SKIPPED: no pgbouncer)'}`,
  async () => {
    const pool = createApplicationPool({ connectionString: await startPgbouncer('transaction', createEndput) });
    onTestFinished(() => pool.end());
    const kind = defineKind({ name: 'note', data: Type.Object({}), handle: () => undefined });
    const waiting = outcome(pool, { kind, key: 'k' }, { wait: '1m' });
    await cancelIn(pool, await sendIn(pool, kind, {}, { key: 'k' }));
    expect(await waiting).toMatchObject({ state: 'discarded' });
  },
);

test.skipIf(pgbouncer === undefined).for([1, 2, 3, 4])(
  `transaction mode is detected if %i server connections take turns${pgbouncer ? '' : ' (SKIPPED: no pgbouncer)'}`,
  async (size) => {
    const url = await startPgbouncer('transaction', createDatabase, size);
    const client = new pg.Client(url);
    const neighbors = Array.from({ length: size }, () => new pg.Client(url));
    for (const one of [client, ...neighbors]) {
      await one.connect();
      onTestFinished(() => one.end());
    }
    for (const sql of ['begin', 'commit']) for (const neighbor of neighbors) await neighbor.query(sql);
    const query = client.query.bind(client);
    // Another client's statement shifts the turns.
    for (let before = 0; before < 4; before += 1) {
      let count = 0;
      Object.assign(client, {
        async query(sql: string) {
          if (count++ === before) await neighbors[0]?.query('select');
          return query(sql);
        },
      });
      expect(await findPoolMode(client, url)).toBe('transaction');
    }
  },
);

test('the check ends even if a pooler never closes the second connection', async () => {
  const { url, drop } = await createDatabase();
  const { hostname, port } = new URL(url);
  const pooler = createServer({ allowHalfOpen: true }, (socket) => {
    onTestFinished(() => void socket.destroy());
    socket.pipe(connect(Number(port), hostname)).pipe(socket, { end: false });
  }).listen(0, '127.0.0.1');
  await once(pooler, 'listening');
  const client = new pg.Client(url);
  await client.connect();
  onTestFinished(async () => {
    pooler.close();
    await client.end();
    await drop();
  });
  const pooled = Object.assign(new URL(url), { port: String((pooler.address() as AddressInfo).port) });
  expect(await findPoolMode(client, pooled.href)).toBe('session');
});
