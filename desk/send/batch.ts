// Sends the next batch of a backlog. It reads the due letters, plans their routes, and lets them go as fast as the rate of their operation,
// the brake on retries and the hazards of their queue allow. These checks come last, so that nothing piles up behind an outage.
import { setTimeout as sleep } from 'node:timers/promises';
import { poolFor } from '../../db/shared-pool.ts';
import { textOf, Unavailable } from '../../messages/failure.ts';
import { type AnyKind, namesOf } from '../../messages/message-kind.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { readQueueOf } from '../../rabbitmq/foreign/queue.ts';
import { describeHazard, type Hazard } from '../../rabbitmq/hazards/hazard.ts';
import type { DeskContext } from '../context.ts';
import { type Backlog, type DueSend, moveSends, readDueSends, reserveRate } from '../store/due-sends.ts';
import { BATCH } from '../store/letters.ts';
import { readOrigin } from '../store/origins.ts';
import { findQueueIds } from '../store/queues.ts';
import { createBrake } from './brake.ts';
import { type Broker, createBrokerAccess } from './broker.ts';
import { createDispatch } from './dispatch.ts';
import { endUnsent, masked, type Refusal } from './failed.ts';
import { createPacing } from './pacing.ts';
import { createBatchPlanner, type Planned } from './planning.ts';
import { noteWait } from './waits.ts';

/** This says when the backlog should get its next batch. After `rest`, that is as soon as a send is due. */
export type Next = 'continue' | 'rest' | 'ask again soon' | 'back off';

/** A consumer remembers this about a backlog. */
export interface Memory {
  /** How often in a row the backlog has had to wait. */
  failures: number;
  /** How often we have found sends that an earlier batch has left as `sending`. */
  sightings: number;
}

/** We report an outage once the broker has not answered for this fraction of `HANDLER_TIMEOUT`. */
const SHARE_OF_TIMEOUT = 2 / 3;
/** An operation with a rate sends this many batches per second. */
const BATCHES_PER_SECOND = 10;
/** A batch waits at most this many milliseconds for its place in the rate. */
export const LONGEST_RATE_WAIT = 300;
/** A letter that has waited for its queue for this many milliseconds returns to the desk, so that an operator can decide again. */
const LONGEST_WAIT = 24 * 3_600_000;
/**
 * A consumer can lose its lock to a slow database while it records a confirmation. So the next one waits until the database has answered
 * this many of its own tries, before it publishes a letter again.
 */
const SIGHTINGS = 6;
/** Only the most recent operations are remembered. */
const MAX_OPERATIONS = 1_000;

/** Runs the batches that consist of one large letter, so that a process holds few of these at a time. */
export type LargeTurn = (backlog: Backlog, work: () => Promise<Next>) => Promise<Next>;

export function createBatchSender(kind: AnyKind, context: DeskContext, inLargeTurn: LargeTurn) {
  const { rabbitmq, handlerTimeout } = context.configuration;
  const pool = poolFor(context.pool, 'send');
  const read = readQueueOf(context.kinds, kind, rabbitmq);
  const timeout = Math.ceil(handlerTimeout * SHARE_OF_TIMEOUT);
  const access = createBrokerAccess(read.queue, rabbitmq, surveyorOf(rabbitmq, read.queue, rabbitmq), timeout);
  const planBatch = createBatchPlanner(read, rabbitmq, pool);
  const sendPaced = createPacing(pool, createDispatch(kind, pool, context), timeout);
  const brake = createBrake(pool);
  const operations = new Set<string>();

  /** The operator of a new redrive has probably just fixed something in the broker. */
  function refreshFor({ operation }: Backlog): void {
    if (!operation || operations.has(operation.id)) return;
    if (operations.size >= MAX_OPERATIONS) operations.clear();
    operations.add(operation.id);
    access.forget();
  }

  /** While a backlog waits, a single letter finds out whether it may go on. */
  async function limitOf({ operation, queueId }: Backlog, { failures }: Memory): Promise<number> {
    if (operation?.isCanceled) return BATCH.letters;
    const allowed = operation
      ? Math.ceil((operation.rate ?? Infinity) / BATCHES_PER_SECOND)
      : await brake.left(queueId);
    return Math.min(allowed, failures > 0 ? 1 : BATCH.letters);
  }

  /** The reader reports a wrong virtual host. The letters wait, because another consumer may have the right one. */
  async function connect() {
    const origin = await readOrigin(pool, namesOf(kind));
    const broker = await access.begin();
    if (!origin || !(await broker.isAt(origin.host)))
      throw new Unavailable(`the virtual host of the letters of ${kind.name}`);
    return { broker, origin };
  }

  /** Only the plan shows for certain where a letter goes. Resolves with the letters that go to the queue of this backlog. */
  async function withoutStrays(backlog: Backlog, planned: readonly Planned[]): Promise<readonly Planned[]> {
    const strays = planned.filter(({ plan }) => plan.route.queue !== backlog.queue);
    if (strays.length === 0) return planned;
    const idOf = await findQueueIds(
      pool,
      kind.name,
      strays.map(({ plan }) => plan.route.queue),
    );
    const isMoved = ({ plan }: Planned) =>
      plan.route.queue !== backlog.queue && idOf(plan.route.queue) !== backlog.queueId;
    await moveSends(
      pool,
      strays.filter(isMoved).map((send) => ({ ...send, queueId: idOf(send.plan.route.queue) })),
    );
    return planned.filter((send) => !isMoved(send));
  }

  /** Resolves with false if the letters are too early. */
  async function waitForRate({ operation }: Backlog, letters: number): Promise<boolean> {
    if (!operation?.rate) return true;
    const wait = await reserveRate(pool, operation.id, letters, LONGEST_RATE_WAIT);
    if (wait) await sleep(wait);
    return wait !== undefined;
  }

  async function hold(backlog: Backlog, sends: readonly DueSend[], obstacle: Hazard): Promise<Next> {
    const why = describeHazard(obstacle);
    const overdue = sends.filter(({ age }) => Math.min(age, backlog.hasWaited) >= LONGEST_WAIT);
    await refuse(
      backlog,
      overdue.map((send) => ({ send, why: `it has waited for a day, because ${why}` })),
    );
    if (overdue.length === sends.length) return 'continue';
    await noteWait(pool, kind, backlog, masked(kind, sends[0]?.letter, why));
    return 'back off';
  }

  const refuse = (backlog: Backlog, refusals: readonly Refusal[]) =>
    endUnsent(pool, kind, { ...context, queue: backlog.queue }, refusals);

  async function sendPlanned(backlog: Backlog, letters: readonly Planned[], broker: Broker): Promise<Next> {
    if (!(await waitForRate(backlog, letters.length))) return 'rest';
    const { sent, refusals, left, obstacle } = await sendPaced(backlog, letters, broker);
    if (!backlog.operation) brake.spend(backlog.queueId, sent);
    await refuse(backlog, refusals);
    if (obstacle) return hold(backlog, left, obstacle);
    // A claim takes no letter once its operation or its lane is paused.
    if (sent + refusals.length === 0) return 'rest';
    await noteWait(pool, kind, backlog, undefined);
    return 'continue';
  }

  async function sendBatch(backlog: Backlog, memory: Memory, mayBeLarge = false): Promise<Next> {
    const limit = await limitOf(backlog, memory);
    if (limit === 0) return 'ask again soon';
    const sends = await readDueSends(pool, backlog, limit, mayBeLarge);
    if (sends === 'large letter') return inLargeTurn(backlog, () => sendBatch(backlog, memory, true));
    if (sends.length === 0) return 'rest';
    memory.sightings = sends.some(({ state }) => state === 'sending') ? memory.sightings + 1 : 0;
    if (memory.sightings > 0 && memory.sightings <= SIGHTINGS) return 'ask again soon';
    if (backlog.operation?.isCanceled) {
      await refuse(
        backlog,
        sends.map((send) => ({ send, why: 'its redrive was canceled' })),
      );
      return 'continue';
    }

    refreshFor(backlog);
    const { broker, origin } = await connect();
    const { planned, refusals, waiting, obstacle } = await planBatch(backlog, sends, broker, origin);
    await refuse(backlog, refusals);
    const letters = await withoutStrays(backlog, planned);
    if (letters.length > 0) return sendPlanned(backlog, letters, broker);
    return obstacle ? hold(backlog, waiting, obstacle) : 'continue';
  }

  return {
    /** Call this while holding the lock of the backlog. Rejects if the database is unavailable. */
    async send(backlog: Backlog, memory: Memory): Promise<Next> {
      try {
        return await sendBatch(backlog, memory);
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        await noteWait(pool, kind, backlog, `${textOf(error)}. Letters continue once it is back`);
        return 'back off';
      }
    },
    close: () => access.close(),
  };
}
