import { randomUUID } from 'node:crypto';
import type { ConsumeMessage } from 'amqplib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { registerRules } from '../../db/destination/scheduler/rules.ts';
import { HOUR } from '../../db/destination/scheduler/scheduler.fixture.ts';
import { rowsOf } from '../../db/pool.ts';
import { laneOf } from '../../messages/lanes.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { trackIntakeLag } from './intake-lag.ts';

const { pool } = await openEndput();

const sentAt = Date.now() - HOUR;
const fromPublisher = { properties: { headers: { issued: sentAt * 1_000 } } };
const fromOutbox = { properties: { headers: { 'sent-at': `[${sentAt}]` } } };

/** Opens an intake that has read one old message from a publisher, and has published a marker. */
async function openIntake() {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const lane = randomUUID();
  await registerRules(pool, [laneOf(lane)]);
  const markers: object[] = [];
  const withLag = await trackIntakeLag(lane, false, {
    pool,
    hold: (work) => work(),
    lanes: { orderedIn: () => ['opened'] },
    publish(publications) {
      markers.push(...publications.map(({ body, ...properties }) => ({ content: body, properties })));
      // As during a broker alarm, the confirmation never arrives.
      return new Promise(() => undefined);
    },
  });
  /** Resolves with the time up to which the scheduler considers the queue read. */
  async function read(...batch: object[]) {
    await withLag(batch as ConsumeMessage[], () => Promise.resolve());
    const [row] = await rowsOf(pool, 'select intake_reached from ingestion.lanes where name = $1', [lane]);
    return Number(row?.intake_reached);
  }
  expect(await read(fromPublisher)).toBe(sentAt);
  return { read, markers };
}

test('a queue with a backlog counts as read up to the time at which its marker was published', async () => {
  const { read, markers } = await openIntake();
  const publishedBy = Date.now();
  vi.advanceTimersByTime(HOUR);
  expect(await read(fromPublisher)).toBe(sentAt);
  expect(markers).toHaveLength(1);
  const reached = await read(...markers);
  expect(reached).toBeGreaterThanOrEqual(sentAt + HOUR);
  expect(reached).toBeLessThanOrEqual(publishedBy);
});

test('a marker does not let scheduled messages overtake the backlog of an outbox', async () => {
  const { read, markers } = await openIntake();
  expect(await read(fromOutbox, ...markers)).toBe(sentAt);
  expect(await read(...markers)).toBe(sentAt);
});

test("another consumer's marker is ignored", async () => {
  const [one, other] = [await openIntake(), await openIntake()];
  expect(await one.read(...other.markers)).toBe(sentAt);
});
