// Lets the letters of one route go as fast as the gate of their queue and the brake on retries allow.
import { setTimeout as sleep } from 'node:timers/promises';
import { withBriefLock } from '../../db/destination/locks.ts';
import { Unavailable } from '../../messages/failure.ts';
import type { Hazard } from '../../rabbitmq/hazards/hazard.ts';
import { standingHazards } from '../../rabbitmq/hazards/sending.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import type { Batch } from './batch.ts';
import { createBrake } from './brake.ts';
import type { Dispatch } from './dispatch.ts';
import type { Due } from './due.ts';
import { createGate } from './gate.ts';
import type { Plan } from './route.ts';

/** How long a batch waits for room before it gives up its slots, and how often it checks, in milliseconds. */
const WAIT_FOR_ROOM = 1_000;
const INTERVAL = 10;
/** How old the depth of a limited queue may be when we send to it, in milliseconds. */
const FRESH = 5;

/** `timeout` is the longest time that a batch can take, in milliseconds. */
export function createPacing(kind: string, dispatch: Dispatch, timeout: number) {
  const gateOf = rememberingAll((_queue: string) => createGate());
  const takeRetries = createBrake(kind);

  async function depthFor({ broker }: Batch, { route }: Plan, since: number | undefined) {
    const depth = await broker.depthOf(route.queue, since);
    return typeof depth === 'object' ? depth : undefined;
  }

  /** The gate only counts the letters of this process, and those of two processes could fill a tight queue. So they take turns. */
  async function dispatchInTurn(batch: Batch, letters: readonly Due[], plan: Plan): Promise<Hazard | undefined> {
    const { queue } = plan.route;
    const tight = plan.hazards.find(({ isTight }) => isTight);
    if (!tight) return dispatch(batch, letters, plan);
    const turn = await withBriefLock(batch.query, `sending to ${kind} ${queue}`, timeout, async () => {
      const isFull = standingHazards([tight], await depthFor(batch, plan, performance.now())).length > 0;
      return isFull ? undefined : { obstacle: await dispatch(batch, letters, plan) };
    });
    if (turn) return turn.obstacle;
    for (const due of letters) batch.hold(due, queue, tight);
    return tight;
  }

  /** Sends letters that are all retries or all redrives, and holds back those that have to wait. */
  return async (batch: Batch, letters: readonly Due[], plan: Plan): Promise<void> => {
    const { hazards } = plan;
    const { queue } = plan.route;
    const gate = gateOf(queue);
    const limit = hazards.find(({ room }) => room !== undefined);
    const deadline = performance.now() + WAIT_FOR_ROOM;
    const left = [...letters];
    let obstacle: Hazard | undefined;

    while (left.length > 0 && !obstacle) {
      const depth = await depthFor(batch, plan, limit && performance.now() - FRESH);
      const entered = gate.enter(hazards, depth, left.length);
      if (typeof entered !== 'number') {
        if (entered.room === undefined || performance.now() > deadline) obstacle = entered;
        else await sleep(INTERVAL);
        continue;
      }
      let granted = 0;
      try {
        granted = left[0]?.origin === 'retry' ? await takeRetries(batch.query, queue, entered) : entered;
        if (granted > 0) obstacle = await dispatchInTurn(batch, left.splice(0, granted), plan);
      } finally {
        gate.leave(entered, granted);
      }
      if (granted < entered) {
        const error = new Unavailable(`the service of queue ${queue}`, { scope: 'group' });
        for (const due of left.splice(0)) due.resolve({ error });
      }
      // A slow service must not keep the batch until its handlers time out.
      if (left.length > 0 && performance.now() > deadline + WAIT_FOR_ROOM) obstacle ??= limit;
    }
    await batch.noteWaits(letters, queue, obstacle);
    if (obstacle) for (const due of left) batch.hold(due, queue, obstacle);
  };
}
