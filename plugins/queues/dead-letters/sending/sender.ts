// Sends a batch of due letters to their services. It plans each distinct route once, and the letters of a route pass the gate and the brake
// together.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ConsumerConfiguration } from '../../../../consumer/configuration.ts';
import { type Origin, ORIGIN_OF_KIND } from '../../../../db/destination/dead-letters/origins.ts';
import { readLookalikes } from '../../../../db/destination/dead-letters/retried.ts';
import { noteWaitForQueue } from '../../../../db/destination/dead-letters/sends.ts';
import { withBriefLock } from '../../../../db/destination/locks.ts';
import { textOf, Unavailable } from '../../../../messages/failure.ts';
import type { SendingBack } from '../../../../messages/from.ts';
import { namesOf } from '../../../../messages/message-kind.ts';
import type { Query } from '../../../../messages/steps.ts';
import { describeHazard, type Hazard, hazard, obstacleIn } from '../../../../rabbitmq/hazards/hazard.ts';
import { twoRetriers } from '../../../../rabbitmq/hazards/retries.ts';
import { standingHazards } from '../../../../rabbitmq/hazards/sending.ts';
import { realName } from '../../../../rabbitmq/topology.ts';
import { rememberingAll } from '../../../../runtime/remembering.ts';
import { surveyorOf } from '../../inspect.ts';
import { deadLetterQueueOf, hashOfQueue, type ReadQueue } from '../../queue.ts';
import { belongsTo, fromElsewhere } from '../origin.ts';
import { createBrake } from './brake.ts';
import { type Broker, createBrokerAccess } from './broker.ts';
import { type Due, sendOf } from './due.ts';
import { type Failed, returnFailed } from './failed.ts';
import { createGate, needsDepth } from './gate.ts';
import { createPlanner, type Plan } from './route.ts';
import type { Refused } from './target.ts';
import { createDispatch } from './dispatch.ts';

/** We give up on the broker after this fraction of `HANDLER_TIMEOUT` and report an outage. Unlike a handler timeout, that costs no attempt. */
const SHARE_OF_TIMEOUT = 2 / 3;
/** A letter that has waited for its queue for this many milliseconds returns to the desk, so that an operator can decide again. */
const LONGEST_WAIT = 24 * 3_600_000;
/** How long a batch waits for room before it gives up its slots, and how often it checks, in milliseconds. */
const WAIT_FOR_ROOM = 1_000;
const ROOM_INTERVAL = 10;
/** How old the depth of a limited queue may be when we send to it, in milliseconds. */
const FRESH = 5;
/** Only the most recent operations are remembered. */
const MAX_OPERATIONS = 1_000;

interface Batch {
  query: Query;
  broker: Broker;
  /** The letters that return to the desk at the end of the batch. */
  failed: (Failed & { due: Due })[];
}

export function createSender(read: ReadQueue, sendingBack: SendingBack, configuration: ConsumerConfiguration) {
  const { kind, queue: own, retriesOf, beside } = read;
  const { rabbitmq, handlerTimeout } = configuration;
  const timeout = Math.ceil(handlerTimeout * SHARE_OF_TIMEOUT);
  const access = createBrokerAccess(own, rabbitmq, surveyorOf(rabbitmq, own, rabbitmq), timeout);
  const dispatch = createDispatch(read, sendingBack);
  const gateOf = rememberingAll((_queue: string) => createGate());
  const takeRetries = createBrake(kind.name);
  const rivals = beside.filter((one) => one.kind.name !== kind.name && one.kind.sendsBack?.retries);
  const operations = new Set<string | null>();
  const readFrom = ({ letter }: Due) => deadLetterQueueOf(own, rabbitmq, letter.queue);

  const fail = ({ failed }: Batch, due: Due, state: Failed['state'], why: string, queue?: string) =>
    void failed.push({
      due,
      send: sendOf(due, queue, readFrom(due)),
      state,
      why,
      body: due.body,
      error: due.standing.error,
    });

  /** The letters of a queue form a group, so they all wait while one of them probes the queue. */
  function hold(batch: Batch, due: Due, queue: string, obstacle: Hazard): void {
    const why = describeHazard(obstacle);
    if (due.standing.age >= LONGEST_WAIT)
      fail(batch, due, 'not_sent', `it has waited for a day, because ${why}`, queue);
    else due.resolve({ error: new Unavailable(`queue ${queue} (${why})`, { scope: 'group' }) });
  }

  /** A retry waits for a missing queue, because its service may declare it when it starts. */
  function refuse(batch: Batch, due: Due, { refusal, isMissing }: Refused, queue?: string): void {
    if (due.origin === 'retry' && isMissing)
      hold(batch, due, due.letter.death.queue ?? '', hazard('wait', refusal, 'Start its service'));
    else fail(batch, due, 'not_sent', refusal, queue);
  }

  async function noteWaits({ query }: Batch, letters: readonly Due[], queue: string, obstacle?: Hazard) {
    const reason = obstacle && describeHazard(obstacle);
    const outdated = letters.flatMap(({ standing: { operation, waitsFor } }) =>
      operation !== null && waitsFor !== (reason ?? null) ? operation : [],
    );
    for (const operation of new Set(outdated)) await noteWaitForQueue(query, operation, queue, reason);
  }

  /** Two of our kinds can get the same death if there is no survey, or until their readers have seen the next one. */
  async function withoutRivals(batch: Batch, letters: readonly Due[], queue: string): Promise<readonly Due[]> {
    if (rivals.length === 0) return letters;
    const queueHash = hashOfQueue(own, queue);
    const sought = letters.map(({ letter }) => ({ ...letter.death.hashes, id: undefined, queueHash }));
    const alike = await readLookalikes(batch.query, sought);
    return letters.filter((due, n) => {
      const rival = rivals.find((one) => alike.some((row) => row.nth === n && row.kind === one.kind.name));
      if (!rival) return true;
      const both = twoRetriers(queue, [readFrom(due), realName(rabbitmq, rival.queue.name)]);
      fail(batch, due, 'not_sent', describeHazard(both), queue);
      return false;
    });
  }

  /** Resolves with the hazard for which the remaining letters have to wait, if any. */
  async function publish(batch: Batch, letters: readonly Due[], plan: Plan): Promise<Hazard | undefined> {
    const { queue } = plan.route;
    let obstacle: Hazard | undefined;
    for (const [due, outcome] of await dispatch(letters, plan, batch)) {
      if ('refusal' in outcome) refuse(batch, due, outcome, queue);
      else if ('doubt' in outcome) fail(batch, due, 'unknown', outcome.doubt, queue);
      else hold(batch, due, queue, (obstacle = outcome.waitsFor));
    }
    return obstacle;
  }

  /** All these letters have the same origin. */
  async function sendAlong(batch: Batch, all: readonly Due[], plan: Plan): Promise<void> {
    const { query, broker } = batch;
    const { hazards, route } = plan;
    const { queue } = route;
    const isRetry = all[0]?.origin === 'retry';
    const left = [...(isRetry ? await withoutRivals(batch, all, queue) : all)];
    const gate = gateOf(queue);
    const isLimited = hazards.some(({ room }) => room !== undefined);
    const readDepth = async (since: number | undefined) => {
      const depth = needsDepth(hazards) ? await broker.depthOf(queue, since) : undefined;
      return typeof depth === 'object' ? depth : undefined;
    };
    const tight = hazards.find(({ isTight }) => isTight);
    /** The gate only counts the letters of this process, and those of two processes could fill a tight queue. */
    async function publishInTurn(letters: readonly Due[]): Promise<Hazard | undefined> {
      if (!tight) return publish(batch, letters, plan);
      const turn = await withBriefLock(query, `sending to ${kind.name} ${queue}`, timeout, async () =>
        standingHazards([tight], await readDepth(performance.now())).length > 0
          ? undefined
          : { obstacle: await publish(batch, letters, plan) },
      );
      if (!turn) left.unshift(...letters);
      return turn ? turn.obstacle : tight;
    }

    const deadline = performance.now() + WAIT_FOR_ROOM;
    let obstacle: Hazard | undefined;
    let hasSent = false;
    while (left.length > 0 && !obstacle) {
      const isLate = performance.now() > deadline;
      const entered = gate.enter(
        hazards,
        await readDepth(isLimited ? performance.now() - FRESH : undefined),
        left.length,
      );
      if (typeof entered !== 'number') {
        if (entered.room === undefined || isLate) obstacle = entered;
        else await sleep(ROOM_INTERVAL);
        continue;
      }
      let granted = 0;
      try {
        granted = isRetry ? await takeRetries(query, queue, entered) : entered;
        if (granted > 0) obstacle = await publishInTurn(left.splice(0, granted));
      } finally {
        gate.leave(entered, needsDepth(hazards) ? granted : 0);
      }
      hasSent ||= granted > 0 && !obstacle;
      if (granted < entered) {
        const error = new Unavailable(`the service of queue ${queue}`, { scope: 'group' });
        for (const due of left.splice(0)) due.resolve({ error });
      }
      if (isLate) obstacle ??= left.length > 0 ? hazards.find(({ room }) => room !== undefined) : undefined;
    }
    if (obstacle || hasSent) await noteWaits(batch, all, queue, obstacle);
    if (obstacle) for (const due of left) hold(batch, due, queue, obstacle);
  }

  /** Groups the letters that can be sent by their plan, and sets the others aside. */
  async function plan(batch: Batch, letters: readonly Due[], origin: Origin): Promise<Map<Plan, Due[]>> {
    const planReturn = createPlanner(batch.broker);
    const planned = new Map<Plan, Due[]>();
    for (const due of letters) {
      const { isCanary, isCanceled } = due.standing;
      const options = {
        ...sendingBack,
        deadLetterQueue: readFrom(due),
        isCanary,
        retriesOf: due.origin === 'retry' ? retriesOf : undefined,
      };
      const found = belongsTo(due.letter, origin)
        ? await planReturn(due.letter, options).catch(refusalOfError)
        : { refusal: fromElsewhere(kind.name) };
      if ('refusal' in found) refuse(batch, due, found);
      else if (isCanceled && obstacleIn(found.hazards))
        fail(batch, due, 'not_sent', 'its redrive was canceled', found.route.queue);
      else if (!planned.get(found)?.push(due)) planned.set(found, [due]);
    }
    return planned;
  }

  /** Resolves the handler of each letter. If this rejects, the caller has to resolve the rest. */
  return async (letters: readonly Due[], query: Query): Promise<void> => {
    // The operator of a new redrive has probably just fixed something in the broker.
    if (operations.size > MAX_OPERATIONS) operations.clear();
    if (letters.some(({ standing }) => !operations.has(standing.operation))) access.forget();
    for (const { standing } of letters) operations.add(standing.operation);

    const batch: Batch = { query, broker: await access.begin(), failed: [] };
    // The reader of this kind reports a wrong virtual host. Its letters wait, because another consumer may have the right one.
    const [origin] = await query<Origin>(ORIGIN_OF_KIND, [namesOf(kind)]);
    if (!origin || !(await batch.broker.isAt(origin.host)))
      throw new Unavailable(`the virtual host of the letters of ${kind.name}`);

    const planned = await plan(batch, letters, origin);
    const ends = await Promise.allSettled([...planned].map(([way, some]) => sendAlong(batch, some, way)));
    await returnFailed(query, kind, batch.failed);
    for (const { due, send } of batch.failed) due.resolve({ queue: send.queue ?? '' });
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
  };
}

function refusalOfError(error: unknown): Refused {
  if (error instanceof Unavailable) throw error;
  return { refusal: `returnTo failed: ${textOf(error)}` };
}
