import { execFile } from 'node:child_process';
import { mkdtemp, chmod, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../local/services/ports.ts';
import { startPostgres } from '../../../local/services/postgres.ts';
import { queryOnce } from '../../../test/harness/databases.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { PASSWORD } from '../../../test/harness/secret.ts';
import { send, startSourceProcess, startSourceUnderTest } from './source.fixture.ts';

let folder: string;
let cluster: Awaited<ReturnType<typeof startPostgres>>;
let port: number;

const startCluster = async (name = 'postgres', at = port) =>
  startPostgres({
    name,
    folder: join(folder, name),
    port: at,
    databases: [],
    grants: ['execute on function pg_promote'],
    password: PASSWORD,
    fsync: false,
  });

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'source-test-'));
  await chmod(folder, 0o755);
  port = await freePort();
  cluster = await startCluster();
});
afterAll(async () => {
  await cluster.stop();
  await rm(folder, { recursive: true, force: true });
});

async function createDatabase(name: string): Promise<string> {
  await queryOnce(cluster.url('postgres'), `create database ${name}`);
  return cluster.url(name);
}

async function openTransaction(url: string, statement: string): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: url, application_name: 'a forgotten session' });
  client.on('error', () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  await client.query('begin');
  await client.query(statement);
  return client;
}

describe('a source with its own database cluster', () => {
  it('publishes a row that commits late, and no open transaction holds back the others', async () => {
    const source = await startSourceUnderTest({ databaseUrl: await createDatabase('late_commit') });
    const late = await openTransaction(source.databaseUrl, `insert into orders (product, price) values ('late', 1)`);
    await source.insert(10);
    expect(await source.run()).toMatchObject({ body: { published: 10 } });
    expect(await source.state()).toMatchObject({ rows: 10, unpublished: 0 });
    await late.query('commit');
    expect(await source.run()).toMatchObject({ body: { published: 1 } });
    expect((await source.published()).at(-1)?.order).toMatchObject({ id: 1, product: 'late' });
  });

  it('publishes all rows again under their original ids after a dump was restored into a new cluster', async () => {
    const source = await startSourceUnderTest({ databaseUrl: await createDatabase('restored') });
    await source.insert(20);
    await source.run();
    const before = (await source.published()).map((message) => message.message_id);
    await source.insert(5);
    await source.sql('update ingestion.attached_tables set system_identifier = 4711');
    expect(await source.run()).toMatchObject({ body: { published: 30 } });
    const after = (await source.published()).map((message) => message.message_id);
    expect(new Set(after).size).toBe(25);
    expect(after).toEqual(expect.arrayContaining(before));
    expect(await source.run()).toMatchObject({ body: { published: 0 } });
    expect(await source.state()).toMatchObject({ rows: 25, unpublished: 0 });
  });

  it('keeps publishing continuously when its database is moved to another cluster', async () => {
    const source = await startSourceUnderTest({
      databaseUrl: await createDatabase('restored_under_it'),
      env: { PUBLISH: 'continuously' },
    });
    await source.insert(20);
    await eventually(async () => expect(await source.queued()).toBe(20));
    await source.sql('update ingestion.attached_tables set system_identifier = 4711');
    await eventually(async () => expect(await source.queued()).toBe(40));
  });

  it('publishes all rows again if the database was restored to an earlier state', async () => {
    const source = await startSourceUnderTest({ databaseUrl: await createDatabase('rewound') });
    await source.insert(10);
    await source.run();
    await source.sql(`select setval('ingestion.versions', 1)`);
    expect(await source.run()).toMatchObject({ body: { published: 10 } });
    expect(await source.run()).toMatchObject({ body: { published: 0 } });
  });

  it('survives a database restart during a run, and answers 503 in the meantime', async () => {
    const source = await startSourceUnderTest({
      databaseUrl: await createDatabase('restart'),
      env: { PUBLISH_PAGE_SIZE: '2' },
    });
    await source.insert(20);
    const gate = await source.startHeldRun();
    await cluster.kill();
    await eventually(async () => {
      expect(await send(source.api, 'GET', '/v0/orders')).toMatchObject({
        status: 503,
        body: { code: 'DATABASE_UNAVAILABLE' },
      });
    });
    expect((await send(source.api, 'GET', '/health/ready')).status).toBe(503);
    cluster = await startCluster();
    await gate.open();
    await eventually(async () => expect(await source.state()).toMatchObject({ state: 'finished', unpublished: 0 }));
    expect(await source.queued()).toBeGreaterThanOrEqual(20);
  });

  it('publishes every row of a promoted standby, although transactions were lost', async () => {
    const url = await createDatabase('failover');
    const source = await startSourceUnderTest({
      databaseUrl: url,
      env: { PUBLISH_PAGE_SIZE: '1', PUBLISH_OUTAGE_LIMIT: '1h' },
    });
    const insertEach = (to: string, product: string, transactions: number) =>
      queryOnce(
        to,
        `do $$ begin for n in 1..${transactions} loop
           insert into orders (product, price) values ('${product} ' || n, 1); commit;
         end loop; end $$`,
      );
    await cluster.stop();
    await promisify(execFile)('cp', ['-a', join(folder, 'postgres'), join(folder, 'standby')]);
    await writeFile(join(folder, 'standby', 'data', 'standby.signal'), '');
    cluster = await startCluster();

    await insertEach(url, 'lost', 500);
    expect((await send(source.api, 'POST', '/v0/process/run')).status).toBe(202);
    await eventually(async () => expect((await source.state()).published).toBeGreaterThan(20));
    await cluster.kill();
    cluster = await startCluster('standby', await freePort());
    onTestFinished(async () => {
      await cluster.stop();
      cluster = await startCluster();
    });
    expect(await queryOnce(cluster.url('postgres'), 'select pg_promote()')).toEqual([{ pg_promote: true }]);
    await insertEach(cluster.url('failover'), 'new', 600);
    await cluster.stop();
    cluster = await startCluster('standby');

    // The run may end before it reaches the rows that were inserted in the meantime.
    await eventually(async () => expect(await source.state()).toMatchObject({ state: 'finished' }));
    await source.run();
    expect(await source.state()).toMatchObject({ rows: 600, unpublished: 0 });
    const products = new Set((await source.published()).map((message) => message.order.product));
    expect([...products].filter((product) => product.startsWith('new'))).toHaveLength(600);
  });

  it('refuses to work on a standby, reports it, and keeps running', async () => {
    const url = await createDatabase('standby');
    const source = await startSourceProcess({ databaseUrl: url });
    await source.insert(1);
    await cluster.stop();
    await writeFile(join(folder, 'postgres', 'data', 'standby.signal'), '');
    cluster = await startCluster();
    onTestFinished(async () => {
      await cluster.stop();
      await rm(join(folder, 'postgres', 'data', 'standby.signal'), { force: true });
      cluster = await startCluster();
    });
    await eventually(async () => {
      const ready = await send(source.api, 'GET', '/health/ready');
      expect(ready).toMatchObject({ status: 503, body: { reason: expect.stringMatching('is a standby') as string } });
    });
    expect(await send(source.api, 'POST', '/v0/process/run')).toMatchObject({
      status: 503,
      body: { code: 'DATABASE_IS_STANDBY' },
    });
    expect((await source.insert(1)).status).toBe(503);
    const fresh = await source.startAnother({}, false);
    await eventually(async () => {
      expect((await send(fresh, 'GET', '/health/ready')).body.reason).toMatch('is a standby');
    });
  });
});
