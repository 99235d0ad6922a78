// What the channels hear about known letters, regressions and failing services. Each message is rejected twice before it is dead.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readRetryFacts } from '../../apis/web/status/failures.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { findRegressions, reviewRedrives } from '../store/fixed-causes.ts';
import { type KnownDesk, startKnownDesk } from './known.fixture.ts';

let desk: KnownDesk;
beforeAll(async () => {
  desk = await startKnownDesk({ delay: '50ms' });
});
afterAll(() => desk.stop());

const untilStates = (mark: string, states: object) =>
  eventually(async () => expect(await desk.statesOf(mark)).toEqual(states));

async function kill(queue: string, count: number): Promise<string> {
  const mark = await desk.fail(queue, count);
  await untilStates(mark, { dead: count });
  return mark;
}

/** Redrives the letters with this mark to a service that has this verdict, and resolves once the redrive has been reviewed. */
async function redrive(queue: string, mark: string, verdict: 'ack' | 'reject') {
  desk.verdicts[queue] = verdict;
  const selection = { filter: { queue, where: [`body.name~${mark}`] } };
  const { json, text } = await desk.operator.post('/v0/dead-letters/redrive', { selection });
  await eventually(async () => {
    await reviewRedrives(desk.pool);
    const { rows } = await desk.pool.query('select is_reviewed from ingestion.operations where id = $1', [json.id]);
    expect(rows, text).toEqual([{ is_reviewed: true }]);
  });
  desk.verdicts[queue] = 'reject';
}

async function regressionsIn(queue: string) {
  const { rows } = await desk.pool.query<{ cause_key: string }>('select distinct cause_key from ingestion.messages');
  const keys = rows.map(({ cause_key: key }) => key);
  return findRegressions(desk.pool, keys, { queues: [queue], kinds: undefined });
}

test('a cause that comes back after a clean redrive is a regression, but only in that queue', async () => {
  await redrive('billing.invoices', await kill('billing.invoices', 3), 'ack');
  await kill('zebra.mail', 1);
  expect(await regressionsIn('zebra.mail')).toEqual([]);
  expect(await regressionsIn('billing.invoices')).toEqual([]);
  await kill('billing.invoices', 1);
  const regressions = () => desk.heard.filter(({ data }) => data.title.startsWith('Regression: 1 '));
  const troubles = [
    { regressions: [{ queue: 'billing.invoices', redriven_at: expect.stringMatching(/^20/) as unknown }] },
  ];
  await eventually(() => expect(regressions()).toMatchObject([{ team: 'billing', data: { troubles } }]));
});

test('a redrive whose letter dies again has fixed nothing', async () => {
  await redrive('billing.refunds', await kill('billing.refunds', 1), 'reject');
  await kill('billing.refunds', 1);
  expect(await regressionsIn('billing.refunds')).toEqual([]);
});

test('a redrive of only some letters has fixed nothing', async () => {
  await kill('zebra.sms', 1);
  await redrive('zebra.sms', await kill('zebra.sms', 1), 'ack');
  await kill('zebra.sms', 1);
  expect(await regressionsIn('zebra.sms')).toEqual([]);
});

test('the failed retries of known letters say nothing about their service', async () => {
  const failedRetries = async () =>
    (await readRetryFacts(desk.pool, desk.config.kinds)).queues.find(({ queue }) => queue === 'zebras')?.failed ?? 0;
  await kill('zebras', 12);
  expect(await failedRetries()).toBe(12);
  await desk.add({ queue: 'zebras' });
  expect(await failedRetries()).toBe(0);
});
