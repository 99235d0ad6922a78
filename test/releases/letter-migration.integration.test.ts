// How migration 0116 runs. `letter-states.integration.test.ts` tests what it makes of a letter.
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { BATCH } from '../../db/destination/migrations/0116_letters.ts';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { defineConfig, defineKind, outcome, sendIn, startConsumer, startWeb, Type } from '../../index.ts';
import { freePort } from '../../local/services/ports.ts';
import { postgresUrl } from '../harness/context.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { closeGate } from '../harness/gate.ts';
import { pgbouncer, poolerFor } from '../harness/pgbouncer.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { call } from '../harness/system.ts';
import { BROKEN_RULES, copyLetter, createFormerDesk, envelopeOf, failureOf } from './former-letters.ts';
import { releasesWith } from './released-files.ts';
import { readDump } from './restore.ts';

const silent = pino({ level: 'silent' });
const NO_POOLER = pgbouncer ? '' : ' (SKIPPED: PgBouncer is not installed)';
const LETTERS = BATCH.letters + 200;

const migrate = (url: string, service?: Parameters<typeof prepareDestination>[4]) =>
  prepareDestination(url, new Map(), silent, true, service);

const COUNTS = `
  select (select count(*)::int from ingestion.letters) as moved, (select count(*)::int from ingestion.letter_deaths) as deaths,
         (select count(*)::int from ingestion.message_bodies join ingestion.messages using (message_id) where died_in is not null) as left`;

async function createDesk(letters = LETTERS, body = '{}') {
  const desk = await createFormerDesk();
  onTestFinished(desk.remove);
  await copyLetter(desk, await desk.add({ body: envelopeOf(body) }), letters - 1);
  return {
    ...desk,
    count: async () => (await desk.query(COUNTS))[0],
    /** Holds the second batch up after it has written the new form of its letters. */
    holdSecondBatch: () =>
      closeGate(
        desk.url,
        'delete on ingestion.message_bodies',
        `(select count(*) from ingestion.letters) = ${LETTERS}`,
      ),
  };
}

const HALFWAY = { moved: BATCH.letters, deaths: BATCH.letters, left: LETTERS - BATCH.letters };
const COMPLETE = { moved: LETTERS, deaths: LETTERS, left: 0 };

const DUMPS = ['accounts-destination', 'desk', 'platform'].flatMap((name) =>
  releasesWith(`${name}.sql`).map((release) => [name, release]),
);

test.each(DUMPS)(
  'every letter in the dump %s of release %s is moved with its content',
  async (name = '', release = '') => {
    const { url, drop } = await createDatabase();
    onTestFinished(drop);
    await queryOnce(url, readDump(release).sql(name));
    const before = await queryOnce(
      url,
      `select message_id, decode(received ->> 'bytes', 'base64') as body, decode(received ->> 'rawProperties', 'base64') as properties
       from ingestion.message_bodies, lateral (select convert_from(body, 'UTF8')::json -> 'received' as received) envelope
      where position('rawProperties' in body) > 0 order by 1`,
    );
    await migrate(url);
    expect(before).not.toEqual([]);
    const after = 'select message_id, body, properties from ingestion.letters where body is not null order by 1';
    expect(await queryOnce(url, after)).toEqual(before);
    expect(await queryOnce(url, BROKEN_RULES)).toEqual([]);
  },
);

test('a killed migration keeps its finished batches, and the next one moves the rest', async () => {
  const desk = await createDesk();
  const gate = await desk.holdSecondBatch();
  const killed = migrate(desk.url).catch((error: unknown) => error);
  await gate.reached();
  await desk.query(`select pg_terminate_backend(pid, ${LONGEST_WAIT}) from pg_stat_activity
                     where datname = current_database() and application_name = 'migrations'`);
  expect(await killed).toBeInstanceOf(Error);
  expect(await desk.count()).toEqual(HALFWAY);

  await gate.open();
  await migrate(desk.url);
  expect(await desk.count()).toEqual(COMPLETE);
  expect(await desk.query(BROKEN_RULES)).toEqual([]);
  const tables = `select from pg_tables where tablename in ('unmoved_letters', 'sent_letters', 'watermarks', 'former_letter_sends')`;
  expect(await desk.query(tables)).toEqual([]);
});

test('a batch is bounded by bytes, and reports its progress', async () => {
  // Base64 makes each envelope a third larger, so two of them fit.
  const desk = await createDesk(3, 'x'.repeat(BATCH.bytes / 3 - 0.5));
  const reports: string[] = [];
  await migrate(desk.url, { onProgress: (progress) => reports.push(progress) });
  expect(reports.slice(1)).toEqual(
    ['2 of 3', '3 of 3'].map((count) => `migration 0116_letters: ${count} letters moved`),
  );
});

test.each(['body', 'properties'])(
  'a letter keeps its old form if PostgreSQL stores other bytes in %s',
  async (column) => {
    const desk = await createDesk(2);
    const stop = new AbortController();
    await expect(migrate(desk.url, { stop: stop.signal, onProgress: () => stop.abort() })).rejects.toThrow('aborted');
    await desk.query(`
    create function public.damage() returns trigger language plpgsql as $$ begin new.${column} = set_bit(new.${column}, 0, 1 - get_bit(new.${column}, 0)); return new; end $$;
    create trigger damage before insert on ingestion.letters for each row execute function public.damage()`);
    await expect(migrate(desk.url)).rejects.toThrow(
      /has not stored the bytes of letter [\da-f-]{36} as we have sent them/,
    );
    expect(await desk.count()).toEqual({ moved: 0, deaths: 0, left: 2 });

    await desk.query('drop trigger damage on ingestion.letters');
    await migrate(desk.url);
    expect(await desk.count()).toEqual({ moved: 2, deaths: 2, left: 0 });
  },
);

test('no process is ready during the migration, but applications can send jobs', async () => {
  const desk = await createDesk();
  const gate = await desk.holdSecondBatch();
  const greet = defineKind({ name: 'greet', data: Type.Object({}), handle: () => undefined });
  const config = defineConfig({ kinds: [greet], broker: false });
  const [webPort, consumerPort] = [await freePort(), await freePort()];
  const settings = {
    ...OPEN_DESK,
    DESK_READING: 'anyone',
    WEB_HTTP_PORT: webPort,
    CONSUMER_HTTP_PORT: consumerPort,
  } as const;
  const stop = new AbortController();
  const options = { databaseUrl: desk.url, settings, logger: silent, signal: stop.signal };
  const starting: Promise<{ stop: () => Promise<unknown> }>[] = [startConsumer(config, options)];
  onTestFinished(async () => {
    stop.abort();
    await gate.open();
    await Promise.allSettled(starting.map(async (process) => (await process).stop()));
  });
  await gate.reached();
  starting.push(startWeb(config, options));

  const ask = async (port: number, path: string) => {
    const { status, body } = await call({ url: `http://127.0.0.1:${port}` }, 'GET', path);
    return `${status} ${JSON.stringify(body)}`;
  };
  expect(await ask(consumerPort, '/health/ready')).toMatch(/^503 .*1,000 of 1,200 letters moved/);
  await eventually(async () => expect(await ask(webPort, '/v0/dead-letters')).toMatch(/^503 .*has not been upgraded/));
  const application = new pg.Client(desk.url);
  await application.connect();
  onTestFinished(() => application.end());
  const id = await sendIn(application, greet, {});

  await gate.open();
  await Promise.all(starting);
  expect(await desk.count()).toEqual(COMPLETE);
  expect(await outcome(application, id, { wait: `${LONGEST_WAIT}ms` })).toMatchObject({ state: 'stored' });
});

test.skipIf(NO_POOLER)(`two processes behind a pooler move each letter once${NO_POOLER}`, async () => {
  const desk = await createDesk();
  const pooled = await poolerFor(desk.url, 'transaction', 5);
  await Promise.all([migrate(pooled), migrate(pooled)]);
  expect(await desk.count()).toEqual(COMPLETE);
});

test('in LATIN1, only the texts that the encoding lacks are escaped', async () => {
  const name = `test_${randomUUID().replaceAll('-', '')}`;
  await queryOnce(postgresUrl(), `create database ${name} encoding 'LATIN1' locale 'C' template template0`);
  const drop = async () => {
    await queryOnce(postgresUrl(), `drop database ${name} with (force)`);
  };
  const url = Object.assign(new URL(postgresUrl()), { pathname: name }).href;
  const desk = await createFormerDesk(() => Promise.resolve({ url, drop }));
  onTestFinished(desk.remove);
  const failures = failureOf(1, 'PRICE', { delay: 50 }).replace('PRICE', '5 \\u20ac');
  for (const queue of ['rückgabe', '請求'])
    await desk.add({
      message: { died_in: null, cycle: 1, attempt: 3, failures },
      body: envelopeOf('€', { death: { queue } }),
    });
  await migrate(url);
  const text = `select died_in, body, error from ingestion.messages join ingestion.letters using (message_id)
                  join ingestion.letter_deaths d using (message_id) where d.cycle = 0 order by 1`;
  const content = { body: Buffer.from('€'), error: '5 \\u20ac' };
  expect(await desk.query(text)).toEqual([
    { died_in: '\\u8acb\\u6c42', ...content },
    { died_in: 'rückgabe', ...content },
  ]);
});
