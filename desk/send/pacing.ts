// Lets the letters of a batch go in their order, as fast as the gate of their queue allows.
import { setTimeout as sleep } from 'node:timers/promises';
import { withBriefLock } from '../../db/destination/locks.ts';
import type { Pool } from '../../db/pool.ts';
import { standingHazards } from '../../rabbitmq/hazards/sending.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import type { Backlog } from '../store/due-sends.ts';
import type { Broker } from './broker.ts';
import type { Dispatch, Dispatched } from './dispatch.ts';
import { createGate } from './gate.ts';
import type { Planned } from './planning.ts';

/** How long a batch waits for room in its queue, and how often it checks, in milliseconds. */
const WAIT_FOR_ROOM = 1_000;
const INTERVAL = 10;
/** How old the depth of a limited queue may be when we send to it, in milliseconds. */
const FRESH = 5;

/** `timeout` is the longest time that the broker may take to answer, in milliseconds. */
export function createPacing(pool: Pool, dispatch: Dispatch, timeout: number) {
  const gateOf = rememberingAll((_queue: string) => createGate());

  async function depthOf(broker: Broker, queue: string, since: number | undefined) {
    const depth = await broker.depthOf(queue, since);
    return typeof depth === 'object' ? depth : undefined;
  }

  /** A gate only counts the letters of its process. Retries and a redrive in two processes could fill a tight queue, so they take turns. */
  const dispatchInTurn: Dispatch = async (backlog, letters, broker) => {
    const tight = letters.flatMap(({ plan }) => plan.hazards.filter(({ isTight }) => isTight))[0];
    if (!tight) return dispatch(backlog, letters, broker);
    const turn = await withBriefLock(pool, `filling queue ${backlog.queueId}`, timeout, async () => {
      const isFull = standingHazards([tight], await depthOf(broker, backlog.queue, performance.now())).length > 0;
      return isFull ? undefined : dispatch(backlog, letters, broker);
    });
    return turn ?? { sent: 0, refusals: [], left: [...letters], obstacle: tight };
  };

  /** It stops early if the queue takes the letters slowly. The result then has no obstacle, and the next batch has the rest. */
  return async (backlog: Backlog, letters: readonly Planned[], broker: Broker): Promise<Dispatched> => {
    const gate = gateOf(backlog.queue);
    const isLimited = letters.some(({ plan }) => plan.hazards.some(({ room }) => room !== undefined));
    const deadline = performance.now() + WAIT_FOR_ROOM;
    const total: Dispatched = { sent: 0, refusals: [], left: [], obstacle: undefined };
    const left = [...letters];
    while (left.length > 0) {
      const depth = await depthOf(broker, backlog.queue, isLimited ? performance.now() - FRESH : undefined);
      const entered = gate.enter(
        left.map(({ plan }) => plan.hazards),
        depth,
      );
      const isLate = performance.now() > deadline;
      if (typeof entered === 'number') {
        const done = await dispatchInTurn(backlog, left.splice(0, entered), broker).finally(() => gate.leave(entered));
        total.sent += done.sent;
        total.refusals.push(...done.refusals);
        if (done.obstacle) return { ...total, left: [...done.left, ...left], obstacle: done.obstacle };
        if (isLate || done.sent === 0) break;
      } else if (entered.room === undefined) return { ...total, left, obstacle: entered };
      else if (isLate) return total.sent > 0 ? total : { ...total, left, obstacle: entered };
      else await sleep(INTERVAL);
    }
    return total;
  };
}
