import { expect, onTestFinished } from 'vitest';
import { scheduleIn, sendIn } from '../../index.ts';
import { eventually } from '../harness/eventually.ts';
import { dumpDatabase } from './databases.ts';
import { createTenants, LONG_TENANT } from './tenants.ts';

/** Runs two versions of the project of `tenants.ts` in turn, and returns the dump of its database. */
export async function dumpTenants(): Promise<string> {
  const { client, mail, report, rotate, ...tenants } = await createTenants(['rotate retrying']);
  onTestFinished(tenants.remove);
  const sendJob = (kind: string, tenant: string, key: string, delay: string | null = null) =>
    client.query('select ingestion.send_job($1, $2::json, $3, now() + $4::interval)', [kind, { tenant }, key, delay]);
  const untilRows = (from: string, count: number) =>
    eventually(async () => expect(await client.query(`select from ${from}`), from).toHaveLength(count));

  const original = await tenants.start('original');
  await sendJob('signup', 'acme', 'acme');
  await sendJob('mail', 'by SQL', 'by SQL', '12 hours');
  await sendIn(client, rotate, { tenant: 'done' }, { key: 'first done' });
  await sendIn(client, rotate, { tenant: 'retrying' }, { key: 'first retrying' });
  await sendIn(client, rotate, { tenant: LONG_TENANT }, { key: `first ${LONG_TENANT}`, delay: '12h' });
  await untilRows(`ingestion.jobs where state in ('stored', 'retrying')`, 2);
  await sendIn(client, rotate, { tenant: 'retrying' }, { key: 'replaced' });
  await untilRows('ingestion.jobs where replaced_by is not null', 1);
  await untilRows('ingestion.waits', 1);
  expect(await original.ask('/v0/lanes/report/pause', {})).toMatchObject({ status: 200 });
  await original.stop();

  // This version lacks the steps that the signup has run, so it declines the job when its wait ends.
  const changed = await tenants.start('changed');
  await sendIn(client, report, { tenant: 'paused' }, { key: 'paused' });
  await sendIn(client, mail, { tenant: 'survey' }, { key: 'survey' });
  await untilRows('ingestion.declined', 1);
  await untilRows('ingestion.pauses', 1);
  await scheduleIn(client, mail, { tenant: 'often' }, { key: 'often', cron: '* * * * * *' });
  await scheduleIn(
    client,
    mail,
    { tenant: 'rarely' },
    { key: 'rarely', cron: '0 9 29 2 *', timeZone: 'Europe/Lisbon' },
  );
  await untilRows('ingestion.keyed_schedules where last_id is not null', 1);
  await changed.stop();

  // No consumer has seen these yet.
  await sendJob('rotate', 'unplaced', 'first unplaced');
  await sendJob('rotate', 'retrying', 'unplaced duplicate');
  return dumpDatabase(tenants.url);
}
