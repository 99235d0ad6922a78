import { EventEmitter, once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { createToken, revokeToken } from '../../apis/web/access/tokens.ts';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { withClient } from '../../db/pool.ts';
import { createPublisher, InvalidMessageError, RetryLater, sendIn, Unavailable } from '../../index.ts';
import { createApplicationPool } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { messagesIn, withChannel } from '../harness/vhosts.ts';
import { createAccounts, deliverPush, TOKENS } from './accounts.ts';
import { dumpDatabase } from './databases.ts';
import { readDefinitions, takeMessages } from './other-stores.ts';

/**
 * Runs the project of `accounts.ts`, and returns the dumps of its stores in the middle of its work. All delays and expiry times are shorter
 * than a day, so that `readDump` moves them.
 */
export async function dumpAccounts() {
  const progress = new EventEmitter();
  const [inFlight, dumped] = [once(progress, 'in flight'), once(progress, 'dumped')];
  // Each group stops at its second event, for a different reason.
  const { vhost, source, destination, jobs, ...accounts } = await createAccounts(async (name) => {
    if (name === 'blocked 2') throw new InvalidMessageError('the account is locked');
    if (name === 'reminder 4') throw new InvalidMessageError('the address is unknown');
    if (name === 'report 9') await dumped;
    if (name === 'retrying 2') throw new RetryLater('12h');
    if (name === 'ana 2') {
      progress.emit('in flight');
      await dumped;
    }
    if (name === 'held 2' || name === 'ana 2') throw new Unavailable('the ledger', { scope: 'group' });
  });
  const application = createApplicationPool({ connectionString: source });
  const pool = createApplicationPool({ connectionString: destination });
  const publisher = createPublisher(vhost.url, { system: 'app', prefix: '' });
  onTestFinished(async () => {
    progress.emit('dumped');
    await Promise.all([publisher.close(), application.end(), pool.end()]);
    await accounts.remove();
  });
  const sendEvents = async (account: string, numbers: number[]) => {
    for (const n of numbers) await publisher.send('event', { account, n }, { key: `${account} ${n}` });
  };
  const untilRows = (from: string, count: number) =>
    eventually(async () => expect(await accounts.query(`select from ${from}`), from).toHaveLength(count));

  await pool.query('create table effects (id integer generated always as identity, name text not null)');
  await application.query(
    `create table people (id integer primary key, name text not null, credit numeric(14, 2));
     insert into people select n, 'Person ' || n, n * 10 from generate_series(1, 4) n`,
  );
  await withClient(application, async (client) => runPlan(client, await planAttach(client, ['people'])));
  await application.query(`select ingestion.send('event', '{"account": "outbox", "n": 1}')`);
  await rejectJob(vhost.url);
  const { consumer, api, web } = await accounts.start({ LEASE_TIME: '5s' }, jobs.survey);

  const expiresAt = new Date(Date.now() + 12 * 3_600_000);
  for (const [name, token] of Object.entries(TOKENS))
    await createToken(pool, { name, role: 'operator', expiresAt }, 'operator', token);
  await revokeToken(pool, 'revoked', 'operator');

  await deliverPush(web, 'main');
  await call(web, 'POST', '/mails?delay=12h', { subject: 'by HTTP' });
  for (const subject of ['by publisher', 'canceled'])
    await publisher.send('mail', { subject }, { key: subject, delay: '12h' });
  expect(await publisher.cancel('mail', { key: 'canceled' })).toBe('canceled');
  for (const account of ['ana', 'blocked', 'retrying', 'held']) await sendEvents(account, [1, 2, 3, 4]);

  await inFlight;
  await untilRows('effects', 6);
  await untilRows('people', 4);
  await untilRows(`ingestion.messages where state = 'dead'`, 2);
  await untilRows(`ingestion.messages where state = 'waiting' and due_at > now() + interval '1 hour'`, 4);
  await untilRows('ingestion.line', 12);
  await untilRows('ingestion.groups where held_since is not null', 1);

  await call(web, 'POST', '/v0/schedules/digest/run', undefined, TOKENS.valid);
  // Otherwise, the dump would be overdue after the next leap day.
  await pool.query(`update ingestion.schedules set next_at = '2396-02-29Z'`);
  await sendIn(pool, jobs.index, [{ n: 1 }, { n: 2 }]);
  await sendIn(pool, jobs.report, { n: 9 });
  await untilRows('ingestion.line where job_lease is not null', 1);
  await sendIn(pool, jobs.report, [{ n: 1 }, { n: 3 }, { n: 2 }]);
  await sendIn(pool, jobs.reminder, { n: 1 }, { key: 'stored' });
  await sendIn(pool, jobs.reminder, { n: 2 }, { key: 'delayed', delay: '12h' });
  const canceled = await sendIn(pool, jobs.reminder, { n: 3 }, { key: 'canceled', delay: '12h' });
  expect(await call(web, 'POST', `/v0/messages/${canceled}/cancel`, {}, TOKENS.valid)).toMatchObject({ status: 200 });
  await sendIn(pool, jobs.reminder, { n: 4 });
  await sendIn(pool, jobs.survey, { n: 1 });
  await untilRows('effects', 9);
  await untilRows(`ingestion.messages where reason = 'replaced'`, 1);
  await untilRows(`ingestion.line where lane = 'report'`, 4);
  await Promise.all([api.stop(), web.stop()]);
  // The handlers of `ana 2` and `report 9` still have their leases, as after a crash.
  const destinationDump = await dumpDatabase(destination);
  progress.emit('dumped');
  await consumer.stop();

  // This work has not reached the destination yet.
  await sendEvents('ana', [5, 6]);
  await application.query(
    `update people set credit = 0.5 where id = 2; delete from people where id = 3; insert into people values (5, 'Zoë', null);
     select ingestion.send('event', json_build_object('account', 'outbox', 'n', n)) from generate_series(2, 3) n;
     select ingestion.send('mail', '{"subject": "by outbox"}', at => now() + interval '12 hours')`,
  );
  return {
    source: await dumpDatabase(source),
    destination: destinationDump,
    broker: [(await readDefinitions(vhost)) as object, ...(await takeMessages(vhost))],
  };
}

/** Acts as another program, which declares its queues and rejects a message. */
async function rejectJob(url: string): Promise<void> {
  await withChannel(url, async (channel) => {
    await channel.assertQueue('jobs.dlq');
    await channel.assertQueue('jobs', { deadLetterExchange: '', deadLetterRoutingKey: 'jobs.dlq' });
    channel.sendToQueue('jobs', Buffer.of(0, 255, 1), { messageId: 'job 1', headers: { tenant: 'acme' } });
    await channel.waitForConfirms();
    channel.reject((await channel.get('jobs')) || expect.fail('the job is not in its queue'), false);
  });
  await eventually(async () => expect(await messagesIn(url, 'jobs.dlq')).toBe(1));
}
