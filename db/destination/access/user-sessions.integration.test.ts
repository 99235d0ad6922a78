import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createDatabase, queryOnce } from '../../../test/harness/databases.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { createUserSessions, OpenTransactionError } from './user-sessions.ts';

// `consumer/pipeline/queries.integration.test.ts` tests sessions through the handlers that use them.

test('a request leaves nothing to the next one on its connection, and keeps the limits of its pool', async () => {
  const { url, drop } = await createDatabase();
  const options = { name: 'test', logger: pino({ level: 'silent' }), max: 1, statementTimeout: 77_000 };
  const sessions = createUserSessions(url, options);
  onTestFinished(() => sessions.close().then(drop));
  const run = (text: string) => sessions.use((query) => query(text, []));
  await run('create table written (n int); set statement_timeout to 0');
  await expect(run('begin; insert into written values (1)')).rejects.toThrow(OpenTransactionError);
  await run('insert into written values (2)');
  expect(await queryOnce(url, 'table written')).toEqual([{ n: 2 }]);
  expect(await run('show statement_timeout')).toEqual([{ statement_timeout: '77s' }]);
});

test('a statement that has timed out does not keep its session on the server', async () => {
  const { url, drop } = await createDatabase();
  const sessions = createUserSessions(url, { name: 'sleeper', logger: pino({ level: 'silent' }), queryTimeout: 500 });
  onTestFinished(() => sessions.close().then(drop));
  await expect(sessions.use((query) => query('select pg_sleep(600)', []))).rejects.toThrow('timeout');
  const left = `select from pg_stat_activity where application_name = 'sleeper'`;
  await eventually(async () => expect(await queryOnce(url, left)).toEqual([]));
});
