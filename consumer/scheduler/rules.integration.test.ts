import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { registerLanes } from '../../db/destination/lanes.ts';
import { HOUR, scriptScheduler } from '../../db/destination/scheduler/scheduler.fixture.ts';
import { readRules } from '../../db/destination/scheduler/rules.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { defineKind } from '../../messages/define-kind.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import type { Attempt } from '../../messages/message.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { recordingLogger } from '../../test/harness/recording-logger.ts';
import { createRuleKeeper, SILENT_ROUNDS, warnOfMisplaced } from './rules.ts';

const { pool } = await openEndput();

const byLetter = (data: unknown) => (data as { name: string }).name.charAt(0);
const ORDERED = { group: byLetter, ordered: true };

/** Each test has a kind of its own, whose name is also that of its lane. */
function openKind() {
  const name = `k${randomUUID().slice(0, 8)}`;
  async function start(options: object) {
    const kind: AnyKind = defineKind({
      name,
      data: z.object({ name: z.string() }),
      handle: () => undefined,
      lane: name,
      ...options,
    });
    const kinds = new Map([[name, kind]]);
    const { logger, warnings } = recordingLogger();
    const context = { pool, kinds, lanes: lanesOf(kinds), logger, stop: new AbortController().signal };
    const keeper = createRuleKeeper(context);
    await keeper.register();
    await registerLanes(pool, [{ name: context.lanes.of(name), kinds: [name] }]);
    return { ...keeper, warnings, listeners: warnOfMisplaced(context) };
  }
  return { name, start, scheduler: scriptScheduler(pool, name), rules: async () => (await readRules(pool)).get(name) };
}

/** Runs enough rounds for these consumers to notice that all others have stopped. */
async function runRounds(...consumers: { round: () => Promise<void> }[]): Promise<void> {
  for (let n = 0; n <= SILENT_ROUNDS; n += 1) for (const { round } of consumers) await round();
}

test('a lane stays ordered while a consumer wants that, and until its messages are finished, except for scheduled ones', async () => {
  const { start, scheduler, rules } = openKind();
  const old = await start(ORDERED);
  const fresh = await start({ group: byLetter });
  expect(fresh.warnings()).toEqual([expect.stringContaining('removes the order')]);
  await runRounds(old, fresh);
  await scheduler.accept(['a1', 'a2']);
  await scheduler.accept(['a3'], { at: new Date(Date.now() + 8_000 * HOUR) });
  await old.round();
  await runRounds(fresh);
  expect(await scheduler.poll()).toEqual(['a1']);
  expect(await scheduler.finish('a1')).toEqual(['a2']);
  await scheduler.finish('a2');
  await runRounds(fresh);
  expect(await rules()).toMatchObject({ ordered: false });
});

test('blocked groups continue once every consumer lets messages pass', async () => {
  const { start, scheduler } = openKind();
  const old = await start(ORDERED);
  await scheduler.accept(['a1', 'a2']);
  await scheduler.poll();
  await scheduler.finish('a1', 'dead');
  const fresh = await start({ ...ORDERED, onDead: 'pass' });
  await runRounds(old, fresh);
  expect(await scheduler.poll()).toEqual([]);
  await runRounds(fresh);
  expect(await scheduler.poll()).toEqual(['a2']);
});

test('a new order applies at once, with a warning if earlier messages are unfinished', async () => {
  const { start, scheduler } = openKind();
  await start({ group: byLetter });
  await scheduler.accept(['a1', 'a2']);
  expect((await start(ORDERED)).warnings()).toEqual([expect.stringContaining('adds an order')]);
  expect(await scheduler.poll()).toEqual(['a1']);
});

test('the limits of the consumer that started last apply for as long as it runs', async () => {
  const { name, start, rules } = openKind();
  const first = await start({ lane: { name, total: { concurrency: 1, rate: '7/s' } } });
  const second = await start({ lane: { name, total: { concurrency: 2, rate: '7/s' } } });
  await runRounds(second, first);
  expect((await rules())?.limits.concurrency).toBe(2);
  await runRounds(first);
  expect((await rules())?.limits.concurrency).toBe(1);
});

test('waiting messages follow a new function and a new lane in their order, including dead letters and scheduled messages', async () => {
  const { name, start, scheduler } = openKind();
  await start(ORDERED);
  await scheduler.accept(['a1', 'b1', 'a2']);
  await scheduler.poll({ room: 0 });
  await scheduler.poll();
  await scheduler.finish('a1', 'dead');
  await scheduler.poll({ room: 0, giveBack: [scheduler.leaseOf('b1')] });
  await scheduler.accept(['b2']);
  await scheduler.accept(['c1'], { at: new Date(Date.now() + HOUR) });
  expect((await start(ORDERED)).warnings()).toEqual([]);

  const lane = `${name}-new`;
  const fresh = await start({ group: () => 'all', ordered: true, lane });
  expect(fresh.warnings()).toContainEqual(expect.stringContaining('another group or lane'));
  expect(fresh.warnings()).toContainEqual(expect.stringContaining('let that queue drain'));
  expect((await start({ group: () => 'all', ordered: true, lane })).warnings()).toEqual([]);
  expect(await scheduler.rows()).toBe(0);
  const moved = scriptScheduler(pool, lane, scheduler.ids);
  expect(await moved.poll()).toEqual([]);
  await moved.pass(HOUR);
  await moved.operate('a1', `state = 'discarded'`);
  const started = await moved.poll();
  for (let n = 0; n < 4; n += 1) started.push(...(await moved.finish(started[n] ?? '')));
  expect(started).toEqual(['b1', 'a2', 'b2', 'c1']);
  expect(await moved.rows()).toBe(0);
});

test('a consumer warns of a message that a process with another function has accepted', async () => {
  const { start, scheduler } = openKind();
  const { listeners, warnings } = await start({ group: () => 'a', ordered: true });
  for (const [name, count] of [
    ['a1', 0],
    ['b1', 1],
  ] as const) {
    const [message] = (await readMessages(pool, await scheduler.accept([name]))).values();
    listeners[0]?.settled?.([{ message } as Attempt]);
    expect(warnings()).toHaveLength(count);
  }
});
