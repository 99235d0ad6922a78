import { connect } from 'amqplib';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { readStandstills } from '../../db/destination/status/waiting-work.ts';
import { createPool } from '../../db/pool.ts';
import {
  createPublisher,
  defineConfig,
  defineKind,
  RetryLater,
  sendIn,
  startConsumer,
  startWeb,
  Type,
} from '../../index.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { runTasks } from '../harness/tasks.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const plain = { data: Type.Object({}), handle: () => undefined };
const failing = { ...plain, handle: () => Promise.reject(new RetryLater('1h')) };
type Kinds = NonNullable<Parameters<typeof defineConfig>[0]['kinds']>;

async function setUp(ofConsumer: Kinds, ofWeb = ofConsumer) {
  const [vhost, database] = await Promise.all([createVhost(installedBroker()), createDestination()]);
  const pool = createPool(database.url, { name: 'test', logger });
  onTestFinished(async () => {
    await pool.end();
    await Promise.all([vhost.delete(), database.drop()]);
  });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl, SOURCE_API_URLS: '' },
    ...{ DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url, HANDLER_TIMEOUT: '5m' },
    ...OPEN_DESK,
    ...{ RETRY_TRANSPORT: 'ttl', HTTP_PORT: '0', WEB_HTTP_PORT: '0' },
  };
  const consumer = await startConsumer(defineConfig({ kinds: ofConsumer }), { env, logger });
  onTestFinished(() => consumer.stop());
  const web = await startWeb(defineConfig({ kinds: ofWeb }), { env, logger });
  onTestFinished(() => web.stop());
  const publisher = createPublisher(vhost.url, { system: 'app', prefix: '', timeout: 120_000 });
  onTestFinished(() => publisher.close());
  /** Resolves with what would be reported if nothing moved for a minute. */
  async function afterAMinute() {
    await runTasks('activity', 'lane states', 'standstills');
    await pool.query(`update ingestion.waiting_work set since = now() - interval '1 minute'`);
    await runTasks('kinds', 'standstills');
    return (await readStandstills(pool)).map(({ place, name }) => `${place} ${name}`);
  }
  const status = async () => (await runAction(web.url, (terminal) => showStatus(terminal, {}))).text;
  const count = async (where: string) => (await pool.query(`select from ingestion.messages where ${where}`)).rowCount;
  return { vhost, pool, publisher, afterAMinute, status, count };
}

test('work that no process is going to take is a problem, wherever it waits', async () => {
  const mail = defineKind({ ...failing, name: 'mail', lane: { name: 'shared' } });
  const fax = defineKind({ ...plain, name: 'fax', lane: { name: 'shared' } });
  const { vhost, pool, publisher, afterAMinute, status, count } = await setUp([mail], [mail, fax]);
  await sendIn(pool, fax, {});
  // A retry whose ticket does not come.
  await publisher.send(mail, {});
  await eventually(async () => expect(await count('attempt = 1')).toBe(1));
  await pool.query('update ingestion.messages set due_at = now() where attempt = 1');
  // A lane that only an earlier config had, and one that no consumer ever had.
  await pool.query(`insert into ingestion.lanes (name, kinds) values ('old', '{telex}');
                    insert into ingestion.kinds values ('telex', 'old', false, now())`);
  await sendIn(pool, defineKind({ ...plain, name: 'telex' }), {});
  const connection = await connect(vhost.url);
  onTestFinished(() => connection.close());
  const channel = await connection.createChannel();
  for (const queue of ['lane_new', 'quarantine_old']) {
    await channel.assertQueue(queue);
    channel.sendToQueue(queue, Buffer.from('{}'));
  }
  // An operation whose process hangs.
  const id = '00000000-0000-4000-8000-000000000001';
  await pool.query(`insert into ingestion.locks values ('operation ${id}', gen_random_uuid(), 'infinity')`);
  await pool.query(
    `insert into ingestion.operations (id, act, actor, filter, total) values ($1, 'discard', 'ada', '{}', 1)`,
    [id],
  );

  const others = ['kind fax', 'kind telex', 'lane old', 'lane shared', `operation ${id}`, 'overdue shared'];
  await eventually(async () =>
    expect(await afterAMinute()).toEqual([...others, 'queue lane_new', 'queue quarantine_old']),
  );
  await eventually(async () => expect((await status()).match(/stands still/g)).toHaveLength(6));
  expect(await status()).toMatch(/fax: .* no running consumer has this kind/);
  await channel.purgeQueue('lane_new');
  expect(await afterAMinute()).not.toContain('queue lane_new');
});

test('work that waits for its time, its group, a limit or a slow handler is not a problem', async () => {
  let [running, finish] = [0, (): void => undefined];
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const slow = { ...plain, handle: () => ((running += 1), finished) };
  const rare = defineKind({ ...plain, name: 'rare', lane: { rate: '1/h' } });
  const kinds = [
    defineKind({ ...slow, name: 'slow' }),
    defineKind({ ...slow, name: 'narrow', lane: { concurrency: 1 } }),
    defineKind({ ...slow, name: 'long', timeout: '1h', lane: { concurrency: 1 } }),
    rare,
    defineKind({ ...failing, name: 'retried' }),
    defineKind({
      ...plain,
      name: 'ordered',
      group: () => 'one',
      ordered: true,
      retries: { attempts: 2, delays: ['1h'] },
      handle: () => Promise.reject(new Error('later')),
    }),
  ];
  const { pool, publisher, afterAMinute, count } = await setUp(kinds);
  onTestFinished(finish);
  for (const { name } of [...kinds, ...kinds]) await publisher.send(name, {});
  await sendIn(pool, rare, {}, { delay: '1ms' });
  await sendIn(pool, rare, {}, { delay: '1h' });
  await eventually(async () => expect([running, await count('attempt = 1')]).toEqual([4, 4]));
  await eventually(async () => expect(await afterAMinute()).toEqual([]));
});
