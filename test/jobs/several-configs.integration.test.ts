import { pino } from 'pino';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Overview } from '../../apis/web/status/schema.ts';
import type { Lane } from '../../cli/api-client/lanes.ts';
import { passOf } from '../../consumer/tasks/retention.ts';
import { forgetPages } from '../../db/destination/retention/parts.ts';
import { withClient } from '../../db/pool.ts';
import {
  cancelIn,
  createPublisher,
  defineConfig,
  defineKind,
  outcome,
  sendIn,
  startConsumer,
  startWeb,
  Type,
} from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { createApplicationPool, createDestination } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { call } from '../harness/system.ts';
import { runTasks } from '../harness/tasks.ts';
import { installedBroker, withChannel } from '../harness/vhosts.ts';
import { newDatabase, newVhost } from '../surroundings/surroundings.fixture.ts';

const kindOf = (name: string, more: object = {}) => defineKind({ name, data: Type.Object({}), handle() {}, ...more });
const [audit, hooks, mail] = [kindOf('audit'), kindOf('hooks'), kindOf('mail')];
const ONE_AT_A_TIME = { lane: { total: { concurrency: 1 } } };

async function setUp(broker = false) {
  const url = await newDatabase(createDestination);
  const pool = createApplicationPool({ connectionString: url });
  onTestFinished(() => pool.end());
  const env = {
    ...{ RABBITMQ_URL: (await newVhost()).url, RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl },
    ...{
      DESTINATION_DATABASE_URL: url,
      ATTEMPT_LOG_URL: url,
      WEB_HTTP_PORT: '0',
      SOURCE_API_URLS: '',
      ...deskSettings(),
    },
  };
  const logger = pino({}, createServiceLog('configs'));
  const values = async (text: string) => (await pool.query<unknown[]>({ text, rowMode: 'array' })).rows.flat();
  const stateOf = async (id: string) => (await outcome(pool, id)).state;
  const untilStored = (id: string) => eventually(async () => expect(await stateOf(id)).toBe('stored'));
  return {
    ...{ url, rabbitmqUrl: env.RABBITMQ_URL, pool, values, stateOf, untilStored },
    send: (kind: typeof hooks) => sendIn(pool, kind, {}),
    run: async (kind: typeof hooks) => untilStored(await sendIn(pool, kind, {})),
    paused: () => values('select name from ingestion.lanes where paused_at is not null order by 1'),
    async consumer(kinds: AnyKind[], settings = {}, options = {}) {
      const consumer = await startConsumer(defineConfig({ kinds, broker, ...options }), {
        env: { ...env, ...settings },
        logger,
      });
      onTestFinished(() => consumer.stop());
      return consumer;
    },
    async web(kinds: AnyKind[]) {
      const web = await startWeb(defineConfig({ kinds, broker }), { env, logger });
      onTestFinished(() => web.stop());
      const { token } = await logIn(web);
      return {
        stop: () => web.stop(),
        read: async (path: string) => JSON.stringify((await call(web, 'GET', path, undefined, token)).body),
        change: async (path: string) => (await call(web, 'POST', `/v0/lanes/${path}`, {}, token)).body as Lane,
        lanes: async () => ((await call(web, 'GET', '/v0/lanes')).body as { lanes: Lane[] }).lanes,
        problems: async () =>
          ((await call(web, 'GET', '/v0/overview')).body as Overview).kinds.flatMap(({ problems }) => problems),
      };
    },
  };
}

describe.each([false, true])('with broker: %s', (broker) => {
  test.each([
    ['another kind becomes the first', [audit, hooks, mail], audit],
    ['it moves to another lane', [kindOf('hooks', { lane: 'slow' }), mail], mail],
    ['it is renamed', [kindOf('calls', { aliases: ['hooks'] }), mail], mail],
    ['another kind becomes primary', [hooks, kindOf('audit', { primary: true }), mail], mail],
  ])('a kind stays paused when %s, beside the old version and after a rollback', async (_, next, other) => {
    const system = await setUp(broker);
    await system.consumer([hooks, mail]);
    const web = await system.web([hooks, mail]);
    expect(await web.change('hooks/pause')).toMatchObject({
      name: broker ? 'primary' : 'hooks',
      paused_by: 'operator',
    });
    const ids = [await system.send(hooks)];

    const newer = await system.consumer(next);
    ids.push(await system.send(hooks));
    await system.run(other);
    await newer.stop();
    ids.push(await system.send(hooks));
    await runTasks('other configs', 'lane states');
    await system.run(mail);
    expect(await Promise.all(ids.map(system.stateOf))).toEqual(['waiting', 'waiting', 'waiting']);

    await web.change('primary/resume');
    expect(await system.paused()).toEqual([]);
    await Promise.all(ids.map(system.untilStored));
  });

  test('a lane is released once its paused kind has left, with its messages', async () => {
    const system = await setUp(broker);
    const old = await system.consumer([kindOf('hooks', { lane: 'fast' }), mail]);
    await system.values(`update ingestion.lanes set paused_at = now() where name = 'fast'`);
    const next = [kindOf('audit', { lane: 'fast' }), hooks, mail];
    await system.consumer(next);
    expect(await system.paused()).toEqual(['fast', 'hooks']);
    // The old consumer has renewed its registration.
    await system.values(`update ingestion.kinds set lane = 'fast' where name = 'hooks'`);
    const id = await system.send(hooks);
    await old.stop();
    await runTasks('other configs');
    await system.run(audit);
    expect([await system.paused(), await system.stateOf(id)]).toEqual([['hooks'], 'waiting']);
    await (await system.web(next)).change('hooks/resume');
    await system.untilStored(id);
  });
});

test('a pause does not pass to the next kind in lane primary, and returns with its own', async () => {
  const system = await setUp(true);
  await (await system.consumer([hooks])).stop();
  await system.values('update ingestion.lanes set paused_at = now()');
  const other = await system.consumer([audit]);
  await system.run(audit);
  await other.stop();
  await system.consumer([hooks]);
  expect(await system.paused()).toEqual(['primary']);
});

test('a new system without a broker has no lane primary, and keeps its lanes when it gets one', async () => {
  const system = await setUp();
  const alone = await system.consumer([hooks, mail], { LANES: 'primary' });
  await system.run(hooks);
  await system.send(mail);
  expect(await system.values('select name from ingestion.lanes order by 1')).toEqual(['hooks', 'mail']);
  expect(await system.values(`select ingestion.runnable_messages('primary')`)).toEqual([1]);
  await system.consumer([hooks, mail], {}, { broker: true });
  await alone.stop();
  await system.run(hooks);
  expect(await system.values('select distinct lane from ingestion.messages order by 1')).toEqual(['hooks', 'mail']);
});

test('a kind that the destination has in lane primary stays there, with its pause and its limit', async () => {
  const system = await setUp();
  await system.pool.query(`
    insert into ingestion.lanes (name, kinds, primary_kind, paused_at, concurrency) values ('primary', '{hooks}', 'hooks', now(), 1);
    insert into ingestion.kinds values ('hooks', 'primary', false, now())`);
  const id = await system.send(hooks);
  const kinds = [audit, kindOf('hooks', ONE_AT_A_TIME)];
  await system.consumer(kinds);
  await system.consumer([mail]);
  await Promise.all([audit, mail].map(system.run));
  expect(await system.stateOf(id)).toBe('waiting');
  expect(await system.values('select name from ingestion.lanes where concurrency = 1')).toEqual(['primary']);
  expect(await (await system.web(kinds)).change('primary/resume')).toMatchObject({ kinds: ['hooks'], paused_at: null });
  await system.untilStored(id);
});

test.each([false, true])(
  'a second application leaves the limits, jobs and audit log of the first alone (broker: %s)',
  async (broker) => {
    const system = await setUp(broker);
    const payout = kindOf('payout', ONE_AT_A_TIME);
    await system.consumer([payout]);
    const [canceled = ''] = await sendIn(system.pool, payout, [{}, {}], { delay: '1d' });
    await cancelIn(system.pool, canceled);
    const comment = kindOf('comment', broker ? { lane: 'comment' } : {});
    await system.consumer([comment]);
    await Promise.all([payout, comment].map(system.run));
    expect(await system.values('select kinds from ingestion.lanes where concurrency = 1')).toEqual([['payout']]);

    await system.values(`update ingestion.messages set changed_at = now() - interval '2 days' where due_at is null`);
    const { kinds } = defineConfig({ kinds: [comment], broker, keep: { stored: '1d', discarded: '1d' } });
    await withClient(system.pool, async (client) => {
      const rules = await passOf(kinds, []).rules(client, true);
      expect(rules.audit).toBeNull();
      await forgetPages(client, 'messages', rules, { from: 0, to: 100 });
    });
    expect(await system.values(`select count(*)::int from ingestion.messages where kind = 'payout'`)).toEqual([3]);

    const web = await system.web([comment]);
    expect(await web.problems()).toEqual([]);
    expect(await web.lanes()).toMatchObject([{ kinds: ['comment'] }, { kinds: ['payout'] }]);
  },
);

test('a second application that would share a lane is refused before it changes a limit', async () => {
  const system = await setUp(true);
  await system.consumer([kindOf('payout', ONE_AT_A_TIME)]);
  await expect(system.consumer([mail])).rejects.toThrow(/kind "mail" would share lane "primary" .* kind "payout"/);
  expect(await system.values('select concurrency from ingestion.lanes')).toEqual([1]);
});

test('configs that keep disagreeing are a problem until one of them stops', async () => {
  const system = await setUp();
  const kinds = [hooks, mail, kindOf('digest', { schedule: { cron: '0 0 1 1 *' } })];
  await system.consumer(kinds);
  const other = await system.consumer([
    mail,
    kindOf('hooks', ONE_AT_A_TIME),
    kindOf('digest', { schedule: { cron: '0 0 1 7 *' } }),
  ]);
  const web = await system.web(kinds);
  await system.values(`update ingestion.processes set started_at = now() - interval '1 hour'`);
  const about = (option: string) => ({
    code: 'config_mismatch',
    severity: 'problem',
    text: expect.stringContaining(`in: ${option}.`) as string,
  });
  await eventually(async () => expect(await web.problems()).toMatchObject([about('schedule'), about('limits')]));
  await other.stop();
  await eventually(async () => expect(await web.problems()).toEqual([]));
});

test('autoscalers see the busiest lane, in the scheduler or in the broker, unless it is paused', async () => {
  const system = await setUp(true);
  await (await system.consumer([hooks, mail])).stop();
  const web = await system.web([hooks, mail]);
  const busiest = () => system.values(`select ingestion.runnable_messages('*')`);
  await system.send(hooks);
  expect(await busiest()).toEqual([1]);
  await withChannel(system.rabbitmqUrl, async (channel) => {
    for (const body of ['a', 'b', 'c']) channel.sendToQueue('lane_mail', Buffer.from(body));
    await channel.waitForConfirms();
  });
  await eventually(async () => {
    await runTasks('standstills');
    expect(await busiest()).toEqual([3]);
  });
  await web.change('mail/pause');
  expect(await busiest()).toEqual([1]);
});

test('misspelled options of a config and of a publisher are a problem until their consumer stops', async () => {
  const system = await setUp(true);
  const consumer = await system.consumer([kindOf('mail', { timout: '1m' })]);
  const web = await system.web([mail]);
  const publisher = createPublisher(system.rabbitmqUrl, { prefix: '' });
  onTestFinished(() => publisher.close());
  await system.untilStored(await publisher.send(mail, {}, { dealy: '1h' } as object));
  await runTasks('mistakes');
  await eventually(async () => expect(await web.read('/v0/overview')).toMatch(/timout is not an.*dealy is not an/));
  await consumer.stop();
  await eventually(async () => expect(await web.read('/v0/overview')).not.toContain('ignored_option'));
});

test('a consumer with another ?schema= is refused, even while the others are down', async () => {
  const system = await setUp();
  const start = (schema: string) =>
    system.consumer([hooks], { DESTINATION_DATABASE_URL: `${system.url}?schema=${schema}` });
  for (const schema of ['app', 'public', 'app']) await (await start(schema)).stop();
  await expect(start('preview')).rejects.toThrow(/\?schema=preview.* would take the jobs of kind "hooks"/);
});

test('a limit ends with the rollback of the version that has added it', async () => {
  const system = await setUp();
  const limits = () => system.values('select concurrency from ingestion.lanes');
  await system.consumer([hooks]);
  const newer = await system.consumer([kindOf('hooks', ONE_AT_A_TIME)]);
  expect(await limits()).toEqual([1]);
  await newer.stop();
  await eventually(async () => {
    await runTasks('other configs', 'lane rules');
    expect(await limits()).toEqual([null]);
  });
});

test('the desk hides the fields that another application hides', async () => {
  const system = await setUp();
  const web = await system.web([hooks]);
  const payout = kindOf('payout', { hide: ['iban'], retries: { attempts: 1 }, handle: () => expect.fail() });
  await system.consumer([payout]);
  const id = await sendIn(system.pool, payout, { iban: 'ZZ00SECRET' });
  await eventually(async () => expect(await system.stateOf(id)).toBe('dead'));
  for (const path of [`/v0/messages/${id}?content=true`, `/v0/dead-letters/${id}`]) {
    const shown = await web.read(path);
    expect(shown).toContain('[hidden]');
    expect(shown).not.toContain('SECRET');
  }
});

test('a version leaves results alone in which another one has hidden more', async () => {
  const system = await setUp();
  const hiding = (...hide: string[]) =>
    kindOf('hooks', { hide, keep: { result: '1d' }, handle: () => ({ a: 1, b: 2 }) });
  const newer = await system.consumer([hiding('a', 'b')]);
  await system.run(hooks);
  await newer.stop();
  const writers = () => system.values('select xmin::text from ingestion.results');
  const before = await writers();
  await system.consumer([hiding('a')]);
  await runTasks('kept data and results');
  expect(await writers()).toEqual([before[0]]);
});
