import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { openFeed } from '../../apis/web/feed/client.fixture.ts';
import { Overview } from '../../apis/web/status/schema.ts';
import { Totals } from '../../apis/web/schemas.ts';
import { get } from '../../apis/web/storefront.fixture.ts';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { pauseLane } from '../../db/destination/pauses.ts';
import { createPool, withClient } from '../../db/pool.ts';
import {
  copyOf,
  createPublisher,
  defineConfig,
  defineKind,
  InvalidMessageError,
  RetryLater,
  startConsumer,
  startSource,
  startWeb,
  Type,
} from '../../index.ts';
import { createDatabase, createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });

const data = Type.Object({ text: Type.String() });
function handle({ text }: { text: string }): void {
  if (text === 'dies') throw new InvalidMessageError('the provider answered 422');
  if (text === 'retries') throw new RetryLater('1h');
}
const mail = defineKind({ name: 'mail', aliases: ['email'], data, handle, retries: { attempts: 3 } });
const entry = defineKind({ name: 'entry', data, handle, group: () => 'account', ordered: true });

test('the overview follows kinds and a table through problems, and the metrics agree with it', async () => {
  const [vhost, app, destination] = await Promise.all([
    createVhost(installedBroker()),
    createDatabase(),
    createDestination(),
  ]);
  const application = createPool(app.url, { name: 'application', logger });
  const pool = createPool(destination.url, { name: 'test', logger });
  const publisher = createPublisher(vhost.url, { system: 'app', prefix: '', timeout: 120_000 });
  const running: { stop(): Promise<void> }[] = [];
  onTestFinished(async () => {
    await Promise.all([publisher.close(), application.end(), pool.end(), ...running.map((one) => one.stop())]);
    await Promise.all([vhost.delete(), app.drop(), destination.drop()]);
  });
  await application.query(
    `create table people (id int primary key, visits int); insert into people values (1, 0), (2, 0)`,
  );
  await withClient(application, async (client) => runPlan(client, await planAttach(client, ['people'])));
  const people = { kind: copyOf({ create: true, record: 'failures' }), deletes: 'keep' as const };
  const config = defineConfig({
    kinds: [mail, entry],
    sources: { crm: { url: app.url, port: 0, tables: { people } } },
  });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: destination.url },
    ...OPEN_DESK,
    RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
    ...{ RETRY_TRANSPORT: 'ttl', HTTP_PORT: '0', WEB_HTTP_PORT: '0' },
  };
  const consumer = await startConsumer(config, { env, logger });
  running.push(consumer);
  const source = await startSource(config, 'crm', { env, logger });
  running.push(source);
  const web = await startWeb(config, { env: { ...env, SOURCE_API_URLS: `crm=${source.url}` }, logger });
  running.push(web);
  async function read() {
    const { status, body } = await get(web, '/v0/overview', Overview);
    expect(status).toBe(200);
    return { ...body, of: Object.fromEntries(body.kinds.map((kind) => [kind.kind, kind])) };
  }
  const shows = (expected: object) => eventually(async () => expect(await read()).toMatchObject(expected));
  const send = (kind: typeof mail, text: string, when = {}) =>
    publisher.send(kind, { text }, { key: randomUUID(), ...when });
  const codes = (...all: string[]) => all.map((code) => ({ code }));

  await shows({
    verdict: 'ok',
    of: { mail: { rate: 0, last_active_at: null, lane: { name: 'primary', queued: 0, consumers: 1 } } },
    tables: [
      { source: 'crm', table: 'public.people', kind: 'people', state: 'following', rows: 2, stored: 2, lag_seconds: 0 },
    ],
  });

  // Updates leave the totals as they are, and these have no attempt records.
  await application.query('update people set visits = visits + 1');
  await eventually(async () => expect((await read()).of.people?.last_minute?.succeeded).toBeGreaterThan(2));

  const feed = await openFeed(web);
  await feed.until(() => feed.connections()?.broker.state === 'up');
  for (const text of ['works', 'dies', 'retries']) await send(mail, text);
  await send(mail, 'works', { delay: '1h' });
  for (const text of ['dies', 'works', 'works']) await send(entry, text);
  const top_cause = { cause: 'the provider answered 422', count: 1 };
  const ofMail = { stored: 1, dead: 1, retries: 1, scheduled: 1, backlog: 0, oldest_waiting_at: null, top_cause };
  const ofEntry = { dead: 1, blocked: 2, backlog: 0, problems: codes('dead_letters', 'blocked') };
  await shows({ verdict: 'problem', of: { mail: ofMail, entry: ofEntry, people: { verdict: 'ok' } } });
  await eventually(() => {
    const shown = feed.frames.flatMap((frame) => (frame.type === 'delta' ? (frame.attempts?.list ?? []) : []));
    expect(shown).toContainEqual(expect.objectContaining({ kind: 'mail', outcome: 'dead', max_attempts: 3 }));
  });
  feed.close();
  expect(await consumer.metrics()).toContain('consumer_kind_attempts_total{kind="mail",outcome="dead"} 1');
  expect((await get(web, '/v0/totals?kind=email', Totals)).body.sources).toMatchObject([
    { stored: 1, dead: 1, waiting: 2 },
  ]);

  await pool.query(
    `update ingestion.messages set kind = case kind when 'mail' then 'email' else 'fax' end where state = 'dead'`,
  );
  await pool.query('alter table people add check (visits >= 0)');
  await application.query('update people set visits = -1 where id = 1');
  await shows({ of: { people: { dead: 1 } } });
  for (const lane of ['primary', 'copies']) {
    await pauseLane(pool, lane, { isPaused: true, actor: 'ada' });
    await eventually(async () => expect(await consumer.metrics()).toContain(`consumer_lane_paused{lane="${lane}"} 1`));
  }
  // The corrected row waits in the destination while the consumer holds its delivery, and must count once.
  await application.query('update people set visits = 0 where id = 1');
  await shows({ of: { people: { dead: 0 } } });
  // The consumer takes this message from the queue, and it has no row yet.
  await send(mail, 'works');
  const paused = {
    backlog: 1,
    oldest_waiting_at: expect.any(String) as unknown,
    problems: codes('dead_letters', 'lane_paused'),
  };
  await shows({
    of: { mail: { ...ofMail, ...paused }, people: { backlog: 1 }, fax: { configured: false, dead: 1, lane: null } },
  });
  await eventually(async () => {
    const metrics = await (await fetch(`${web.url}/metrics`)).text();
    expect(metrics).toContain('storefront_kind_messages{kind="mail",state="backlog"} 1');
    expect(metrics).toContain('storefront_kind_messages{kind="(unknown)",state="dead"} 1');
  });

  await Promise.all([consumer.stop(), source.stop()]);
  await shows({
    problems: codes('source_unavailable'),
    of: { mail: { backlog: 0, last_active_at: expect.any(String) as unknown, lane: { consumers: 0 } } },
    tables: [
      {
        table: 'public.people',
        state: 'unknown',
        rows: null,
        problems: codes('source_unavailable', 'no_consumer', 'lane_paused'),
      },
    ],
  });
});
