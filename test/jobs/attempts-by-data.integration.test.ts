import { defineConfig, defineKind, sendIn, startWeb, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { openConsumers } from '../../consumer/consumers.fixture.ts';
import { createApplicationPool } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';

test('each job gets the attempts that its data asks for, from the broker and from the scheduler', async () => {
  const { start, publisher, query, untilStates, urls, env } = await openConsumers();
  const pool = createApplicationPool({ connectionString: urls.endput });
  onTestFinished(() => pool.end());
  const lastAttempts: number[] = [];
  const mail = defineKind({
    name: 'mail',
    data: Type.Object({ retries: Type.Number() }),
    retries: { attempts: (data) => data.retries + 1, backoff: { first: '1ms', max: '64ms' } },
    handle(_, { attempt, isLastAttempt }) {
      if (isLastAttempt) lastAttempts.push(attempt);
      throw new Error('no luck');
    },
  });
  await start([mail]);
  const ids = [await publisher.send('mail', { retries: 7 }), await sendIn(pool, mail, { retries: 1 })];
  await publisher.send('mail', { retries: -1 });
  await expect(sendIn(pool, mail, { retries: 0.5 })).rejects.toThrow('retries.attempts has returned 1.5');
  await untilStates({ dead: 3 });
  expect(lastAttempts.sort()).toEqual([2, 8]);
  expect(await query(`select error_message from messages where reason = 'invalid_message'`)).toEqual([
    { error_message: 'the function retries.attempts has returned 0. It must return an integer from 1 to 100' },
  ]);
  const recorded = `select right(document #>> '{processing,processing_info}', 3) as info from ingestion_log.attempts
                     where document ->> 'outcome' = 'dead' and attempt > 1 order by 1`;
  await eventually(async () => expect(await query(recorded)).toEqual([{ info: '2/2' }, { info: '8/8' }]));

  const settings = { ...deskSettings(), ...env, WEB_HTTP_PORT: '0' };
  const web = await startWeb(defineConfig({ kinds: [mail] }), { env: settings, logger: pino({ level: 'silent' }) });
  onTestFinished(() => web.stop());
  const headers = { authorization: `Bearer ${(await logIn(web)).token}` };
  const shown = ids.map(async (id) => (await fetch(`${web.url}/v0/messages/${id}`, { headers })).json());
  expect(await Promise.all(shown)).toMatchObject([{ max_attempts: 8 }, { max_attempts: 2 }]);
});
