import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createPool, rowsOf } from '../../db/pool.ts';
import { cancelIn, defineConfig, defineKind, sendIn, startConsumer, startWeb, Type } from '../../index.ts';
import { FORMAT } from '../../runtime/format.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';
import { call } from '../harness/system.ts';
import { newDatabase } from '../surroundings/surroundings.fixture.ts';

async function setUp(timeout: '10s' | '1h' = '10s') {
  const lines: string[] = [];
  const logger = pino({}, { write: (line) => void lines.push(line) });
  const url = await newDatabase(createDestination);
  const pool = createPool(url, { name: 'test', logger });
  onTestFinished(() => pool.end());
  const mail = defineKind({
    name: 'mail',
    data: Type.Object({ to: Type.String() }),
    hide: ['to'],
    timeout,
    group: () => 'all',
    retries: { attempts: 9, delays: ['100ms', '1h'] },
    handle({ to }) {
      if (to !== 'works') throw new Error(`status 503 for ${to}`);
    },
  });
  const config = defineConfig({ broker: false, kinds: [mail] });
  const env = {
    ...deskSettings(),
    DESTINATION_DATABASE_URL: url,
    ATTEMPT_LOG_URL: url,
    WEB_HTTP_PORT: '0',
    DESK_READING: 'anyone',
  };
  const web = await startWeb(config, { env, logger });
  onTestFinished(() => web.stop());
  return {
    ...{ pool, lines },
    send: (to: string) => sendIn(pool, mail, { to }),
    consume: async () => {
      const consumer = await startConsumer(config, { env, logger });
      onTestFinished(() => consumer.stop());
      return consumer;
    },
    shows: (expected: object) =>
      eventually(async () => expect((await call(web, 'GET', '/v0/overview')).body).toMatchObject(expected)),
    untilMessages: (count: number, where: string) =>
      eventually(async () =>
        expect(await rowsOf(pool, `select from ingestion.messages where ${where}`)).toHaveLength(count),
      ),
  };
}

test('a kind is failing through its backoff and through restarts, until a message succeeds', async () => {
  const { pool, send, consume, shows, untilMessages } = await setUp();
  let consumer = await consume();
  async function restartLater() {
    await consumer.stop();
    await pool.query(`update ingestion.activity set seen_at = now() - interval '5 minutes'`);
    consumer = await consume();
  }
  const problemOf = (count: number) => ({
    kinds: [{ problems: [{ code: 'failing', count, detail: 'status 503 for [hidden]' }] }],
  });
  await send('works');
  await untilMessages(1, `state = 'stored'`);
  const [first = ''] = await Promise.all(Array.from({ length: 6 }, () => send('Marianne')));
  await untilMessages(6, 'attempt = 2');
  await restartLater();
  await shows(problemOf(12));
  await cancelIn(pool, first);
  await shows(problemOf(10));

  await send('works');
  await untilMessages(2, `state = 'stored'`);
  await restartLater();
  await shows({ verdict: 'ok' });
  expect(await rowsOf(pool, 'select from ingestion.processes'), 'a shutdown leaves no trace of a crash').toHaveLength(
    2,
  );
});

test.each(['10s', '1h'] as const)(
  'crashes are reported, and a suspect with a timeout of %s waits until they end',
  async (timeout) => {
    const { pool, lines, send, consume, shows, untilMessages } = await setUp(timeout);
    await send('works');
    await pool.query(`
    insert into ingestion.processes (id, format, process, has_broker, lanes, started_at, seen_at)
    select gen_random_uuid(), ${FORMAT.format}, 'consumer on a:' || n, false, '{}', now() - n * interval '5 min', now() - n * interval '5 min' + interval '4 min'
      from generate_series(1, 3) n;
    update ingestion.messages set deaths = 2;
    alter table ingestion.line alter lapses set default 7`);
    await consume();
    await eventually(() => expect(lines.join()).toContain('crashes without it'));
    await shows({ verdict: 'problem', problems: [{ code: 'crashing', name: 'consumer', count: 3 }] });
    await untilMessages(1, 'attempt = 0 and deaths = 2');

    await pool.query(
      `update ingestion.processes set started_at = started_at - interval '7 min', seen_at = seen_at - interval '7 min'`,
    );
    await untilMessages(1, `state = 'stored'`);
  },
);
