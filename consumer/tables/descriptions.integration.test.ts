import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { messageOfRow, rowMessageId } from '../../tables/read/outgoing.ts';
import { toPublications } from '../../apis/source/publications.ts';
import { applyKept, listDescriptions, readDescriptions } from '../../tables/schema/descriptions.ts';
import { planMigrations, runMigrations } from '../../plugins/preset/migrate.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { createPool, rowsOf } from '../../db/pool.ts';
import { copyOf, defineConfig, startConsumer } from '../../index.ts';
import type { Description } from '../../messages/description.ts';
import { userOf } from '../../rabbitmq/connection.ts';
import { publicationsOfDescription } from '../../rabbitmq/descriptions.ts';
import type { Publication } from '../../rabbitmq/publisher.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { pgbouncer, poolerFor, watchPooler } from '../../test/harness/pgbouncer.ts';
import { createVhost, installedBroker, withChannel } from '../../test/harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const BROKER = { prefix: '' };

/** Each call returns kinds of their own, like those of another process. */
const configOf = (create: boolean) =>
  defineConfig({
    sources: { app: { url: 'postgres://app', tables: { 'public.*': { kind: copyOf({ create }), deletes: 'keep' } } } },
  });

/** A table with the key `id` and a column `n`, which has this many decimal places. */
const withScale = (scale: number): Description => ({
  key: ['id'],
  keyId: '1.1',
  columns: [
    { name: 'id', type: { is: 'base', schema: 'pg_catalog', name: 'int4', modifiers: [] } },
    { name: 'n', type: { is: 'base', schema: 'pg_catalog', name: 'numeric', modifiers: ['20', String(scale)] } },
  ],
});

/** A real consumer. The test plays the source. */
async function open({ create = true, migrates = true, isPooled = false } = {}) {
  const [database, vhost] = await Promise.all([createEndput(), createVhost(installedBroker())]);
  const url = isPooled ? await poolerFor(database.url, 'transaction', 3) : database.url;
  const pool = createPool(database.url, { name: 'test', logger });
  const env = { DESTINATION_DATABASE_URL: url, ATTEMPT_LOG_URL: url, RABBITMQ_URL: vhost.url };
  const migration = () => ({ env, kinds: configOf(create).kinds, logger });
  await runMigrations(migration());
  const settings = { MIGRATE: migrates ? 'on' : 'off', ...(isPooled && { DESTINATION_CONNECTIONS: 2 }) } as const;
  const consumer = await startConsumer(configOf(create), { env, settings, logger });
  onTestFinished(async () => {
    await consumer.stop();
    await pool.end();
    await Promise.all([database.drop(), vhost.delete()]);
  });
  const user = userOf(vhost.url);
  const publish = (publications: Publication[]) =>
    withChannel(vhost.url, async (channel) => {
      for (const { exchange, routingKey, body, ...properties } of publications)
        channel.publish(realName(BROKER, exchange), realName(BROKER, routingKey), body, properties);
      await channel.waitForConfirms();
    });
  return {
    ...{ url, pool, consumer, migration },
    describe: (kind: string, scale: number, { sentAt = Date.now(), isTrusted = true } = {}) => {
      const table = { id: `${kind} ${scale}`, source: 'app', table: `public.${kind}`, kind, sentAt };
      const description = { ...table, description: withScale(scale) };
      return publish(publicationsOfDescription(description, 'copies', isTrusted ? user : undefined));
    },
    send: (kind: string, id: string, n: string) => {
      const description = `${kind} ${n.split('.')[1]?.length ?? 0}`;
      const stamp = {
        system: 'app',
        kind,
        table: `public.${kind}`,
        key: ['id'],
        deletes: 'keep' as const,
        description,
      };
      const row = { key: [id], text: JSON.stringify({ id, n }), tooLarge: undefined };
      const message = messageOfRow(row, stamp, rowMessageId(kind, [id]));
      return publish(toPublications([message], { lane: 'copies', user, version: Date.now() }, false));
    },
    valuesOf: async (table: string) =>
      (await rowsOf<{ n: string }>(pool, `select n::text from ${table} order by id`)).map(({ n }) => n),
    states: async () =>
      (
        await rowsOf<{ state: string }>(
          pool,
          `select state || ' ' || attempt as state from ingestion.messages order by 1`,
        )
      ).map(({ state }) => state),
  };
}

test('a row waits for its description without an attempt, and neither an older nor a forged one counts', async () => {
  const { pool, consumer, describe, send, valuesOf, states } = await open();
  await describe('a', 1);
  await describe('b', 1);
  await describe('a', 3, { isTrusted: false });
  await send('a', '1', '0.125');
  await send('b', '1', '0.5');
  await eventually(async () => {
    expect(await states()).toEqual(['stored 1', 'waiting 0']);
    expect(consumer.notReady()).toMatch(/kind a .*has not arrived/);
  });

  await describe('a', 2, { sentAt: 1 });
  await describe('a', 3);
  await describe('a', 1, { sentAt: 2 });
  await eventually(async () => {
    expect(await states()).toEqual(['stored 1', 'stored 1']);
    expect(consumer.notReady()).toBeUndefined();
  });
  expect(await valuesOf('a')).toEqual(['0.125']);
  expect((await readDescriptions(pool)).map(({ id }) => id).sort()).toEqual(['a 3', 'b 1']);
});

test('with MIGRATE=off, rows wait until migrate has created their table', async () => {
  const { consumer, migration, describe, send, valuesOf } = await open({ migrates: false });
  await describe('a', 1);
  await send('a', '1', '0.5');
  await eventually(() => expect(consumer.notReady()).toContain('order-ingestion migrate'));
  const [planned] = await planMigrations(migration());
  expect(planned?.steps).toEqual(['table public.a of message kind a']);
  await runMigrations(migration());
  await eventually(async () => expect(await valuesOf('a')).toEqual(['0.5']));
});

test('a copy that is dropped or gets another table is only created again by migrate', async () => {
  const { pool, consumer, migration, describe, send, valuesOf } = await open();
  await describe('a', 1);
  await send('a', '1', '0.5');
  await eventually(async () => expect(await valuesOf('a')).toEqual(['0.5']));

  const moved = copyOf({ create: true, table: 'public.b' })('public.a');
  expect(await applyKept(pool, { id: 'a 1' }, moved, { migrates: true })).toEqual({
    state: 'refused',
    reason: expect.stringContaining('were copied to public.a') as string,
  });

  await pool.query('drop table a');
  await describe('a', 2);
  await send('a', '2', '0.25');
  await eventually(() => expect(consumer.notReady()).toContain('was dropped'));
  await runMigrations(migration());
  await eventually(async () => expect(await valuesOf('a')).toEqual(['0.25']));
});

test('without create, a column that the destination lacks stops the table until it is added', async () => {
  const { pool, consumer, send, valuesOf, states } = await open({ create: false });
  await pool.query('create table a (id int primary key)');
  await send('a', '1', '0.5');
  await eventually(async () => {
    expect(consumer.notReady()).toContain('add the column to public.a');
    expect(await states()).toEqual(['waiting 0']);
  });
  await pool.query('alter table a add n numeric');
  await eventually(async () => expect(await valuesOf('a')).toEqual(['0.5']));
});

test.skipIf(!pgbouncer)(
  `two connections create and change a copy behind a pooler${pgbouncer ? '' : ' (SKIPPED: no PgBouncer)'}`,
  async () => {
    const { url, pool, describe, send } = await open({ isPooled: true });
    const expectNoLeaks = watchPooler(url, 20);
    for (const [scale, n] of [
      [1, '1.5'],
      [2, '1.25'],
    ] as const) {
      await describe('prices', scale);
      await send('prices', String(scale), n);
      await eventually(async () =>
        expect(await rowsOf(pool, 'select n::text from public.prices')).toContainEqual({ n }),
      );
    }
    await expectNoLeaks();
  },
);

test('creating a copy does not read the descriptions of the others', async () => {
  const { url, drop } = await createEndput();
  const pool = createDestinationPool(url, { name: 'test', logger, max: 1 });
  onTestFinished(() => pool.end().then(() => drop()));
  await pool.query(
    `insert into ingestion.descriptions (id, source, table_name, kind, description, sent_at)
     select n, 'app', 'public.t' || n, 't' || n, $1, now() from generate_series(1, 500) n`,
    [withScale(1)],
  );
  const kind = copyOf({ create: true })('public.t1');
  expect(await applyKept(pool, { id: '1' }, kind, { migrates: true })).toMatchObject({ state: 'applied' });
  expect(await listDescriptions(pool, ['t1'])).toHaveLength(1);
  // Statistics arrive late, and this deletion shows when they are complete.
  await pool.query(`delete from ingestion.descriptions where id = '1'`);
  const text = `select (seq_tup_read + idx_tup_fetch)::int as rows from pg_stat_user_tables where relname = 'descriptions' and n_tup_del > 0`;
  await eventually(async () => expect((await rowsOf(pool, text))[0]?.rows).toBeLessThan(500));
});
