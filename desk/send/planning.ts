// Plans the routes of a batch, and sets aside the letters that cannot or must not be sent.
import type { Pool } from '../../db/pool.ts';
import { textOf, Unavailable } from '../../messages/failure.ts';
import { WHY_NOT_RETRIED } from '../../messages/letter-facts.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { retriesIn } from '../../messages/retry-rules.ts';
import { matchesQueue } from '../../messages/virtual-hosts.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import { deadLetterQueueOf, type ReadQueue, virtualHostNameOf } from '../../rabbitmq/foreign/queue.ts';
import { describeHazard, type Hazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import { twoRetriers } from '../../rabbitmq/hazards/retries.ts';
import { realName } from '../../rabbitmq/topology.ts';
import type { StoredLetter } from '../letter.ts';
import { belongsTo, fromElsewhere } from '../plan/origin.ts';
import type { Backlog, DueSend } from '../store/due-sends.ts';
import { readLookalikes } from '../store/lookalikes.ts';
import type { Origin } from '../store/origins.ts';
import type { Refusal } from './failed.ts';
import { readersOf } from './next-death.ts';
import { createPlanner, type Lookups, type Plan } from './route.ts';
import { NOT_OF_TEAM, type Refused } from './target.ts';

export type Planned = DueSend & { letter: StoredLetter; plan: Plan };

interface PlannedBatch {
  planned: Planned[];
  refusals: Refusal[];
  /** These letters have to wait for `obstacle`. */
  waiting: DueSend[];
  obstacle: Hazard | undefined;
}

/** A function in `returnTo` can give another answer each time, as when it spreads the load. We follow it this often. */
const MAX_MOVES = 3;

/** A retry waits for a missing queue, because its service may declare it when it starts. Returns undefined if the refusal is final. */
export const obstacleOf = ({ origin }: DueSend, { refusal, isMissing }: Refused): Hazard | undefined =>
  origin === 'retry' && isMissing ? hazard('wait', refusal, 'Start its service') : undefined;

/** The function that this returns rejects with `Unavailable` if the broker does not answer. */
export function createBatchPlanner(read: ReadQueue, rabbitmq: BrokerSettings, pool: Pool) {
  const { kind, queue: own, retriesOf, beside } = read;
  const { sendsBack } = kind;
  if (!sendsBack) throw new TypeError(`kind "${kind.name}" must be created by deadLettersOf`);
  const rivals = beside.filter((one) => one.kind.name !== kind.name && one.kind.sendsBack?.retries);
  const virtualHost = virtualHostNameOf(own, rabbitmq);
  const readFrom = (letter: StoredLetter) => deadLetterQueueOf(own, rabbitmq, letter.queue);
  const isExempt = (name: string) =>
    sendsBack.retries !== undefined && retriesIn(sendsBack.retries, { name, virtualHost }) === undefined;

  /** Two of our kinds can retry the same death if there is no survey, or until their readers have seen the next one. */
  async function setRivalsAside({ planned, refusals, ...rest }: PlannedBatch): Promise<PlannedBatch> {
    const sought = planned.map(({ letter, plan }) => ({
      body: letter.hashes.body,
      id: undefined,
      queue: plan.route.queue,
    }));
    const alike = await readLookalikes(
      pool,
      rivals.flatMap((one) => namesOf(one.kind)),
      sought,
    );
    const kindOfLookalike = new Map(alike.map((row) => [row.nth, row.kind]));
    const unrivaled = planned.filter((send, n) => {
      const rival = rivals.find((one) => namesOf(one.kind).includes(kindOfLookalike.get(n) ?? ''));
      if (!rival) return true;
      const both = twoRetriers(send.plan.route.queue, [readFrom(send.letter), realName(rabbitmq, rival.queue.name)]);
      refusals.push({ send, why: describeHazard(both) });
      return false;
    });
    return { ...rest, refusals, planned: unrivaled };
  }

  return async (
    backlog: Backlog,
    sends: readonly DueSend[],
    broker: Lookups,
    origin: Origin,
  ): Promise<PlannedBatch> => {
    const { operation } = backlog;
    const planReturn = createPlanner(broker);
    const options = {
      ...sendsBack,
      ...(operation && { readers: readersOf(read, rabbitmq) }),
      isCanary: operation?.isCanary === true,
      retriesOf: operation ? undefined : retriesOf,
    };

    const isAllowed = (name: string) =>
      operation?.allowedTargets?.some((pattern) => matchesQueue(pattern, { name, virtualHost })) ?? true;

    async function planOne(letter: StoredLetter, moves: number): Promise<Plan | Refused> {
      if (!belongsTo(letter, origin)) return { refusal: fromElsewhere(kind.name) };
      if (operation?.hasTarget === true || (moves >= MAX_MOVES && typeof options.returnTo === 'function'))
        letter.sendTo = backlog.queue;
      const plan = await planReturn(letter, { ...options, deadLetterQueue: readFrom(letter) }).catch(refusalOfError);
      if ('refusal' in plan) return plan;
      // Headers, `returnTo` and an earlier choice can all lead to another queue than that of the letter's death.
      if (!isAllowed(plan.route.queue)) return { refusal: NOT_OF_TEAM };
      // The exemption may be newer than the retry, or only `returnTo` may have named this queue.
      return !operation && isExempt(plan.route.queue) ? { refusal: WHY_NOT_RETRIED.exempt } : plan;
    }

    const batch: PlannedBatch = { planned: [], refusals: [], waiting: [], obstacle: undefined };
    for (const send of sends) {
      const { letter } = send;
      const plan = letter ? await planOne(letter, send.moves) : { refusal: 'its content has been deleted' };
      if (!('refusal' in plan)) {
        if (letter) batch.planned.push({ ...send, letter, plan });
        continue;
      }
      const obstacle = obstacleOf(send, plan);
      if (obstacle) batch.waiting.push(send);
      else batch.refusals.push({ send, why: plan.refusal });
      batch.obstacle ??= obstacle;
    }
    return operation || rivals.length === 0 ? batch : setRivalsAside(batch);
  };
}

function refusalOfError(error: unknown): Refused {
  if (error instanceof Unavailable) throw error;
  return { refusal: `returnTo failed: ${textOf(error)}` };
}
