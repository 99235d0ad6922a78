import { expect, test } from 'vitest';
import { registerLanes as declareLanes, reportHolds } from '../../../db/destination/lanes.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { createSchedulerCounter } from '../scheduler/counts.ts';
import { createDesk } from '../access/desk.fixture.ts';
import { type LaneList, registerLanes } from './lanes.ts';
import type { Static } from 'typebox';
import { type Name, realName } from '../../../rabbitmq/topology.ts';

/** A desk whose consumers have declared lanes `primary`, `purchase` and `retired`. The broker knows the depth of the first two. */
async function setUp() {
  const depths: Record<string, number | undefined> = { primary_queue: 7, lane_purchase: 0 };
  const queues = {
    readyIn: (queue: Name) => Promise.resolve(depths[realName({ prefix: '' }, queue)]),
    inFlightOf: (queue: Name) => Promise.resolve(depths[realName({ prefix: '' }, queue)]),
  };
  const desk = await createDesk({}, (app, services) =>
    registerLanes(app, {
      ...services,
      lanes: lanesOf(services.kinds),
      queues,
      readSchedulerCounts: createSchedulerCounter(services.pool),
    }),
  );
  await declareLanes(
    desk.pool,
    ['primary', 'purchase', 'retired'].map((name) => ({ name, kinds: [] })),
  );
  const { token } = await desk.logIn('operator');
  return {
    ...desk,
    token,
    lanes: async () => (await desk.app.inject('/v0/lanes')).json<Static<typeof LaneList>>().lanes,
    audited: () =>
      desk.endput<{ actor: string; action: string; detail: object }>(
        `select actor, action, detail from audit where action like '%lane' order by id`,
      ),
  };
}

const CALM = { paused_at: null, paused_by: null, waits_for: null, waits_since: null };

test('lists the lanes with their backlog and the service that each waits for, since the first consumer waits', async () => {
  const { lanes, pool } = await setUp();
  expect(await lanes()).toEqual([
    { name: 'primary', kinds: ['order'], ready: 7, unacknowledged: 7, ...CALM },
    { name: 'purchase', kinds: ['purchase'], ready: 0, unacknowledged: 0, ...CALM },
    { name: 'retired', kinds: [], ready: null, unacknowledged: null, ...CALM },
  ]);
  const since = new Date('2026-01-01T10:00:00Z');
  const hold = { lane: 'purchase', service: 'the payment provider' };
  await reportHolds(pool, 'later', [{ ...hold, since: new Date('2026-01-01T10:00:05Z') }]);
  await reportHolds(pool, 'first', [{ ...hold, since }]);
  expect((await lanes())[1]).toMatchObject({ waits_for: 'the payment provider', waits_since: since.toISOString() });
  await reportHolds(pool, 'first', []);
  await reportHolds(pool, 'later', []);
  expect((await lanes())[1]).toMatchObject(CALM);
});

test('pauses and resumes a lane, and audits it once', async () => {
  const { post, token, lanes, audited } = await setUp();
  const paused = (await post('/v0/lanes/purchase/pause', token)).json<Static<typeof LaneList>['lanes'][number]>();
  expect(paused).toMatchObject({ name: 'purchase', ready: 0, paused_by: 'olga' });
  expect(Date.now() - Date.parse(paused.paused_at ?? '')).toBeLessThan(600_000);
  expect((await post('/v0/lanes/purchase/pause', token)).json()).toEqual(paused);
  expect(await lanes()).toMatchObject([CALM, paused, CALM]);
  expect((await post('/v0/lanes/purchase/resume', token)).json()).toMatchObject(CALM);
  expect((await post('/v0/lanes/purchase/resume', token)).json()).toMatchObject(CALM);
  expect(await audited()).toEqual([
    { actor: 'olga', action: 'pause_lane', detail: { lane: 'purchase' } },
    { actor: 'olga', action: 'resume_lane', detail: { lane: 'purchase' } },
  ]);
});

test('rejects an unknown lane and says what to do', async () => {
  const { post, token, audited } = await setUp();
  const answer = await post('/v0/lanes/lane_purchase/pause', token);
  expect([answer.statusCode, answer.json()]).toMatchObject([
    404,
    {
      code: 'LANE_UNKNOWN',
      message: expect.stringMatching(/no lane lane_purchase\. GET \/v0\/lanes .*lanes list/) as string,
    },
  ]);
  expect((await post('/v0/lanes/a%00b/resume', token)).statusCode).toBe(400);
  expect(await audited()).toEqual([]);
});
