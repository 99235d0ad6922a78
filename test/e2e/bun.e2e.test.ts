// Runs the built package on Bun, and checks the guarantees that depend on features of Node.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { openFeed } from '../../apis/web/feed/client.fixture.ts';
import { freePort } from '../../local/services/ports.ts';
import { SUCCESS } from '../../local/services/process.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { SIGNING_SECRET } from '../harness/secret.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { createApplication } from '../package/application.ts';

const home = mkdtempSync(join(tmpdir(), 'bun-'));
afterAll(() => rmSync(home, { recursive: true, force: true }));
const install = 'npm install --prefix . --prefer-offline --no-audit --no-fund bun@1.5.0 && node_modules/.bin/bun -v';
const { status, stderr } = spawnSync('sh', ['-c', install], { cwd: home, encoding: 'utf8' });
const skipped = status === 0 ? '' : ` (SKIPPED: Bun could not be installed: ${stderr.trim().split('\n', 1).join()})`;

const CLI = 'bun node_modules/order-ingestion/dist/cli.js';

/** Node would need a compiler for the enum and for the import without an extension. */
const filesOf = (broker: boolean) => ({
  'package.json': { type: 'module' },
  'ingestion.config.ts': `import { defineConfig } from 'order-ingestion';
    import { hook, job, write } from './kinds';
    export default defineConfig({ kinds: [job, write, hook], broker: ${broker} });`,
  'kinds.ts': `import { defineKind, Type } from 'order-ingestion/client';
    import { stripe } from 'order-ingestion/webhooks';
    enum Signal { Kill = 'SIGKILL' }
    const data = Type.Object({ way: Type.String() });
    const title = ({ way }: { way: string }) => way;
    export const job = defineKind({ name: 'job', data, title, async handle({ way }) {
      if (way === 'crash') process.kill(process.pid, Signal.Kill);
      if (way !== 'slow') return;
      console.log('the slow job has started');
      await new Promise((resolve) => process.once('SIGTERM', resolve));
    } });
    export const write = defineKind({ name: 'write', data, title, async store({ way }, { client }) {
      const insert = (text: string) => client.query('insert into effects values ($1)', [text]);
      await insert(way);
      const begun = client.query('begin');
      if (way === 'overlap') void insert('from outside');
      await begun;
      if (way === 'timer') await new Promise((resolve) => setTimeout(resolve, 1));
      await insert('undone');
      await client.query('rollback');
    } });
    export const hook = defineKind({ name: 'hook', http: { path: '/hook', webhook: stripe({ secret: 'a' }) }, on: { paid() {} } });`,
  'send.ts': `import { createPublisher, sendIn } from 'order-ingestion/client';
    import pg from 'pg';
    import * as kinds from './kinds';
    const [name, ...ways] = process.argv.slice(2);
    const { RABBITMQ_URL, DESTINATION_DATABASE_URL } = process.env;
    const publisher = RABBITMQ_URL && createPublisher(RABBITMQ_URL, { timeout: 300_000 });
    const pool = new pg.Pool({ connectionString: DESTINATION_DATABASE_URL });
    for (const way of ways) await (publisher ? publisher.send(kinds[name], { way }) : sendIn(pool, kinds[name], { way }));
    await Promise.all([pool.end(), publisher?.close()]);`,
});

test.skipIf(status !== 0).each([{ broker: false }, { broker: true }])(
  `Bun runs jobs, store, the dashboard and commands, isolates a crash, and stops cleanly (broker: $broker)${skipped}`,
  async ({ broker }) => {
    const system = await createSharedSystem();
    onTestFinished(() => system.stop());
    const { rabbitmq, management, endput } = system.urls;
    const env = {
      ...{
        DESTINATION_DATABASE_URL: endput,
        ATTEMPT_LOG_URL: endput,
        DESK_SIGNING_SECRET: SIGNING_SECRET,
        DESK_READING: 'anyone',
      },
      ...{ HTTP_HOST: '127.0.0.1', LEASE_TIME: '5s', STOP_TIMEOUT: '30s' },
      ...(broker && { RABBITMQ_URL: rabbitmq, RABBITMQ_MANAGEMENT_URL: management }),
    };
    const app = await createApplication(filesOf(broker), env, home);
    await app.run(
      `mkdir node_modules && ln -s ${ROOT} node_modules/order-ingestion && ln -s ${ROOT}/node_modules/pg node_modules`,
    );
    await system.endput('create table effects (way text)');
    const states = async () => {
      const rows = await queryOnce<{ title: string; state: string }>(
        endput,
        'select title, state from ingestion.messages',
      );
      return Object.fromEntries(rows.map(({ title, state }) => [title, state]));
    };
    const startConsumer = () => app.serve(`${CLI} consumer`, 'CONSUMER_HTTP_PORT');

    await app.run(`${CLI} migrate`);
    let consumer = await startConsumer();
    const intake = await freePort();
    const web = await app.serve(`${CLI} web`, 'WEB_HTTP_PORT', { INTAKE_PORT: `${intake}` });
    expect(await (await fetch(web.url)).text()).toContain('<title');
    expect(await (await fetch(`${consumer.url}/metrics`)).text()).toContain('consumer_lane_handlers');
    expect(await call(web, 'GET', '/v0/totals')).toMatchObject({ status: 200 });
    expect(await call({ url: `http://127.0.0.1:${intake}` }, 'GET', '/v0/totals')).toMatchObject({ status: 404 });
    const feed = await openFeed(web);
    onTestFinished(feed.close);

    await app.run('bun send.ts job first && bun send.ts write nested overlap timer');
    await eventually(async () =>
      expect(await states()).toEqual({ first: 'stored', nested: 'stored', overlap: 'dead', timer: 'dead' }),
    );
    expect(await system.endput('select way from effects')).toEqual([{ way: 'nested' }]);
    await eventually(() => expect(feed.totals()?.sources).toMatchObject([{ stored: 2, dead: 2 }]));
    feed.send('x'.repeat(1_000_000));
    expect(await feed.untilClosed()).toMatchObject({ code: 1009 });

    await app.run('bun send.ts job before crash after');
    await eventually(async () => {
      if (consumer.hasExited()) {
        // Otherwise, the last attempt would wait until the new consumer has outlived the crashed ones.
        await system.endput(`delete from processes where process like 'consumer %'`);
        consumer = await startConsumer();
      }
      expect(await states()).toMatchObject({ before: 'stored', crash: 'dead', after: 'stored' });
    });
    expect(consumer.output()).toContain('starting a process for the messages in the quarantine');
    const { token } = await logIn(web);
    const letters = await app.run(`INGESTION_URL=${web.url} INGESTION_TOKEN=${token} ${CLI} dead-letters list --json`);
    expect(letters).toContain('consumer_crashed');
    expect(letters).toContain('On Bun');
    await app.run(`${CLI} token create reports --role viewer`);
    expect(await app.run(`${CLI} token list`)).toContain('reports');

    await app.run('bun send.ts job slow');
    await eventually(() => expect(consumer.output()).toContain('the slow job has started'));
    for (const child of [consumer, web]) child.signal('SIGTERM');
    expect(await Promise.all([consumer.exited, web.exited])).toEqual([SUCCESS, SUCCESS]);
    expect(await states()).toMatchObject({ slow: 'stored' });
  },
);
