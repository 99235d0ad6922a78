import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { defineConfig, defineKind, sendIn, startWeb, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { rowsOf } from '../../db/pool.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { logIn } from '../../test/harness/desk-login.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { deskSettings } from '../../test/harness/processes.ts';
import { openConsumers } from '../consumers.fixture.ts';

const PROGRAM = await nodeProgram('test/harness/unreadable-consumer.ts');
const logger = pino({ level: 'silent' });
const job = { name: 'job', data: Type.Object({ n: Type.Integer() }), handle: () => undefined };
const NUMBERS = [1, 2, 0, 3, 4];
const DONE = 'create table public.done (n integer, turn serial)';

/** Restarts the consumer after each crash, until only job 0 is dead. Resolves with its ID. */
async function runUntilDead(settings: object, query: (text: string) => Promise<unknown[]>): Promise<string> {
  const env = { ...settings, LEASE_TIME: '3s', CONSUMER_HTTP_PORT: '0' };
  const run = () => spawn(process.execPath, PROGRAM, { env, stdio: 'ignore' }).once('exit', () => (child = run()));
  let child = run();
  async function stop(): Promise<void> {
    if (child.removeAllListeners('exit').kill('SIGKILL')) await once(child, 'exit');
  }
  onTestFinished(stop);
  await eventually(async () => {
    expect(await query('select state, reason, count(*)::integer from messages group by 1, 2 order by 3')).toEqual([
      { state: 'dead', reason: 'consumer_crashed', count: 1 },
      { state: 'stored', reason: null, count: 4 },
    ]);
    expect(await query('select from line')).toEqual([]);
  });
  await stop();
  const [dead] = (await query(`select message_id as id from messages where state = 'dead'`)) as { id: string }[];
  return dead?.id ?? '';
}

test('without a broker, a job whose title crashes the application dies, and the desk shows and redrives it unread', async () => {
  const { url, drop } = await createEndput();
  const pool = createDestinationPool(url, { name: 'test', logger });
  onTestFinished(() => pool.end().then(drop));
  await pool.query(DONE);
  const ids = await sendIn(
    pool,
    defineKind(job),
    NUMBERS.map((n) => ({ n })),
  );
  const env = { DESTINATION_DATABASE_URL: url };
  const id = await runUntilDead({ ...env, CRASH_IN: 'title', EMBEDDED: '1' }, (text) => rowsOf(pool, text));
  expect(id).toBe(ids[2]);

  const read = vi.fn(() => 'one');
  const config = defineConfig({ broker: false, kinds: [defineKind({ ...job, title: read, group: read })] });
  const web = await startWeb(config, { env: { ...env, ...deskSettings(), WEB_HTTP_PORT: '0' }, logger });
  onTestFinished(() => web.stop());
  read.mockClear();
  const headers = { authorization: `Bearer ${(await logIn(web)).token}`, 'content-type': 'application/json' };
  for (const path of [`messages/${id}`, `dead-letters/${id}`, 'dead-letters'])
    expect(await (await fetch(`${web.url}/v0/${path}`, { headers })).text()).toContain('while reading this message');
  const body = JSON.stringify({ selection: { message_ids: [id] } });
  await fetch(`${web.url}/v0/dead-letters/redrive`, { method: 'POST', headers, body });
  await eventually(async () => expect(await rowsOf(pool, `select from messages where state = 'dead'`)).toEqual([]));
  expect(read).not.toHaveBeenCalled();
});

test('a job from SQL whose group crashes the consumer dies alone, and the others keep their order', async () => {
  const { url, drop } = await createEndput();
  const pool = createDestinationPool(url, { name: 'test', logger });
  onTestFinished(() => pool.end().then(drop));
  await pool.query(DONE);
  await pool.query(`select send_job('job', json_build_object('n', n)) from unnest($1::integer[]) n`, [NUMBERS]);
  // This skips the time that the lock of a crashed consumer lasts.
  await pool.query(`update messages set changed_at = changed_at - interval '1 min';
                    create function public.expire() returns trigger language plpgsql as 'begin new.expires_at := now(); return new; end';
                    create trigger expire before insert on locks for each row execute function public.expire()`);
  await runUntilDead({ DESTINATION_DATABASE_URL: url, CRASH_IN: 'group' }, (text) => rowsOf(pool, text));
  const done = await rowsOf<{ n: number }>(pool, 'select n from public.done group by n order by min(turn)');
  expect(done.map(({ n }) => n)).toEqual([1, 2, 3, 4]);
});

test.for(['schema', 'group'])('with a broker, a message whose %s crashes the consumer dies alone', async (CRASH_IN) => {
  const { env, start, publisher, query } = await openConsumers();
  await query(DONE);
  const isOrdered = CRASH_IN === 'group';
  // The first consumer declares the queues.
  await (await start([defineKind({ ...job, ...(isOrdered && { ordered: true, group: () => 'group' }) })])).stop();
  const ids = await publisher.sendMany(
    'job',
    NUMBERS.map((n) => ({ data: { n } })),
  );
  expect(await runUntilDead({ ...env, CRASH_IN }, query)).toBe(ids[2]);
  const done = await query<{ n: number }>(
    `select n from public.done group by n order by ${isOrdered ? 'min(turn)' : 'n'}`,
  );
  expect(done.map(({ n }) => n)).toEqual([1, 2, 3, 4]);
});
