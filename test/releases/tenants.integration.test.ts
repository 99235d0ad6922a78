import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findSchedules, outcome, scheduleIn, sendIn, unscheduleIn } from '../../index.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { releasesWith } from './released-files.ts';
import { readDump } from './restore.ts';
import { createTenants, LONG_TENANT, type Tenants } from './tenants.ts';

const UNTIL_ENDED = { wait: `${LONGEST_WAIT}ms` };

// `dump-tenants.ts` shows what the dumps contain. The tests of a release share one restored system.
describe.each(releasesWith('tenants.sql'))('in a restored project of release %s with unique jobs', (release) => {
  let tenants: Tenants;
  let ask: Awaited<ReturnType<Tenants['start']>>['ask'];

  beforeAll(async () => {
    tenants = await createTenants();
    await tenants.client.query(readDump(release).sql('tenants'));
    ({ ask } = await tenants.start('mapped'));
  });
  afterAll(() => tenants.remove());

  const find = (kind: 'mail' | 'report' | 'rotate' | 'signup', key: string, options = {}) =>
    outcome(tenants.client, { kind: tenants[kind], key }, options);
  const firstOf = (tenant: string, options = {}) => find('rotate', `first ${tenant}`, options);
  const rotate = async (tenant: string) =>
    outcome(tenants.client, await sendIn(tenants.client, tenants.rotate, { tenant }), UNTIL_ENDED);

  test('a replaced job still names the one that runs instead', async () => {
    const { id } = await firstOf('retrying');
    expect(await find('rotate', 'replaced')).toMatchObject({ state: 'replaced', replacedBy: id });
  });

  test('a retrying and a scheduled job still hold their unique keys, and a finished one does not', async () => {
    for (const tenant of ['retrying', LONG_TENANT])
      expect(await rotate(tenant)).toMatchObject({ state: 'replaced', replacedBy: (await firstOf(tenant)).id });
    expect(await rotate('done')).toMatchObject({ state: 'stored' });
  });

  test('jobs from SQL that no consumer had seen run, unless their unique key is taken', async () => {
    expect(await firstOf('unplaced', UNTIL_ENDED)).toMatchObject({ state: 'stored' });
    expect(await find('rotate', 'unplaced duplicate', UNTIL_ENDED)).toMatchObject({ state: 'replaced' });
  });

  test.each([
    ['a job from SQL', 'by SQL', 'by SQL'],
    ['a follow-up', 'welcome', 'acme'],
  ])('%s still waits, shares its key with sendIn, and can be run', async (_, key, tenant) => {
    const { id, state } = await find('mail', key);
    expect(state).toBe('scheduled');
    expect(await sendIn(tenants.client, tenants.mail, { tenant: 'again' }, { key })).toBe(id);
    await ask(`/v0/messages/${id}/run`, {});
    expect(await find('mail', key, UNTIL_ENDED)).toMatchObject({ state: 'stored' });
    expect(tenants.runs).toContain(`mail ${tenant}`);
  });

  test('a declined job continues with formerSteps, and does not repeat its renamed step', async () => {
    expect(await find('signup', 'acme', UNTIL_ENDED)).toMatchObject({ state: 'stored' });
    expect(tenants.runs.filter((run) => /^(pay|open) /.test(run))).toEqual(['open acme']);
  });

  test('a kind stays paused until it is resumed', async () => {
    expect(await find('report', 'paused')).toMatchObject({ state: 'waiting' });
    expect(await ask('/v0/lanes/report/resume', {})).toMatchObject({ status: 200 });
    expect(await find('report', 'paused', UNTIL_ENDED)).toMatchObject({ state: 'stored' });
  });

  // Release 1.6.0 has no keyed schedules.
  if (release !== '1.6.0') {
    const schedulesOf = async (key: string) =>
      (await findSchedules(tenants.client, { kind: tenants.mail, key, withData: true })).schedules;

    test('a keyed schedule goes on running, and can be removed', async () => {
      await eventually(() => expect(tenants.runs.filter((run) => run === 'mail often').length).toBeGreaterThan(1));
      expect(await unscheduleIn(tenants.client, tenants.mail, { key: 'often' })).toBe(true);
    });

    test('a keyed schedule keeps its times and its data until its key is scheduled again', async () => {
      const times = { cron: '0 9 29 2 *', timeZone: 'Europe/Lisbon' };
      expect(await schedulesOf('rarely')).toMatchObject([{ ...times, data: { tenant: 'rarely' } }]);
      await scheduleIn(tenants.client, tenants.mail, { tenant: 'renamed' }, { key: 'rarely', ...times });
      expect(await schedulesOf('rarely')).toMatchObject([{ data: { tenant: 'renamed' } }]);
    });
  }

  test('the books balance once the remaining jobs have run', async () => {
    for (const tenant of ['retrying', LONG_TENANT]) await ask(`/v0/messages/${(await firstOf(tenant)).id}/run`, {});
    await eventually(async () =>
      expect((await ask('/v0/balance')).body).toMatchObject({ quiet: true, balanced: true }),
    );
  });
});
