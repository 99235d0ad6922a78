// Sends a batch of due letters to their services. It plans each distinct route once, and the letters of a route then go together.
import type { ConsumerConfiguration } from '../../consumer/configuration.ts';
import { type Origin, ORIGIN_OF_KIND } from '../store/origins.ts';
import { readLookalikes } from '../store/retried.ts';
import { textOf, Unavailable } from '../../messages/failure.ts';
import type { SendingBack } from '../../messages/from.ts';
import { WHY_NOT_RETRIED } from '../../messages/letter-facts.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { retriesIn } from '../../messages/retry-rules.ts';
import type { Query } from '../../messages/steps.ts';
import { describeHazard } from '../../rabbitmq/hazards/hazard.ts';
import { twoRetriers } from '../../rabbitmq/hazards/retries.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { deadLetterQueueOf, hashOfQueue, type ReadQueue, virtualHostNameOf } from '../../rabbitmq/foreign/queue.ts';
import { belongsTo, fromElsewhere } from '../plan/origin.ts';
import { type Batch, createBatch } from './batch.ts';
import { createBrokerAccess } from './broker.ts';
import { createDispatch } from './dispatch.ts';
import type { Due } from './due.ts';
import { createPacing } from './pacing.ts';
import { createPlanner, type Plan } from './route.ts';
import type { Refused } from './target.ts';

/** We give up on the broker after this fraction of `HANDLER_TIMEOUT` and report an outage. Unlike a handler timeout, that costs no attempt. */
const SHARE_OF_TIMEOUT = 2 / 3;
/** Only the most recent operations are remembered. */
const MAX_OPERATIONS = 1_000;

export function createSender(read: ReadQueue, sendingBack: SendingBack, configuration: ConsumerConfiguration) {
  const { kind, queue: own, retriesOf, beside } = read;
  const { rabbitmq, handlerTimeout } = configuration;
  const timeout = Math.ceil(handlerTimeout * SHARE_OF_TIMEOUT);
  const access = createBrokerAccess(own, rabbitmq, surveyorOf(rabbitmq, own, rabbitmq), timeout);
  const sendPaced = createPacing(kind.name, createDispatch(read, sendingBack), timeout);
  const rivals = beside.filter((one) => one.kind.name !== kind.name && one.kind.sendsBack?.retries);
  const virtualHost = virtualHostNameOf(own, rabbitmq);
  const isExempt = (name: string) => {
    const rules = kind.sendsBack?.retries;
    return rules !== undefined && retriesIn(rules, { name, virtualHost }) === undefined;
  };
  const operations = new Set<string | null>();
  const readFrom = ({ letter }: Due) => deadLetterQueueOf(own, rabbitmq, letter.queue);

  /** Groups the letters that can be sent by their plan, and sets the others aside. Retries and redrives never share a plan. */
  async function planAll(batch: Batch, letters: readonly Due[], origin: Origin): Promise<Map<Plan, Due[]>> {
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
      const plan = belongsTo(due.letter, origin)
        ? await planReturn(due.letter, options).catch(refusalOfError)
        : { refusal: fromElsewhere(kind.name) };
      if ('refusal' in plan) batch.refuse(due, plan);
      // The exemption may be newer than the retry, or only `returnTo` may have named this queue.
      else if (due.origin === 'retry' && isExempt(plan.route.queue))
        batch.fail(due, 'not_sent', WHY_NOT_RETRIED.exempt, plan.route.queue);
      else if (isCanceled) batch.fail(due, 'not_sent', 'its redrive was canceled', plan.route.queue);
      else {
        const together = planned.get(plan) ?? [];
        together.push(due);
        planned.set(plan, together);
      }
    }
    return planned;
  }

  /** Two of our kinds can retry the same death if there is no survey, or until their readers have seen the next one. */
  async function withoutRivals(batch: Batch, letters: readonly Due[], queue: string): Promise<readonly Due[]> {
    if (rivals.length === 0 || letters[0]?.origin !== 'retry') return letters;
    const queueHash = hashOfQueue(own, queue);
    const sought = letters.map(({ letter }) => ({ ...letter.death.hashes, id: undefined, queueHash }));
    const alike = await readLookalikes(batch.query, sought);
    return letters.filter((due, n) => {
      const rival = rivals.find((one) => alike.some((row) => row.nth === n && row.kind === one.kind.name));
      if (!rival) return true;
      const both = twoRetriers(queue, [readFrom(due), realName(rabbitmq, rival.queue.name)]);
      batch.fail(due, 'not_sent', describeHazard(both), queue);
      return false;
    });
  }

  /** Resolves the handler of each letter. If this rejects, the caller has to resolve the rest. The timeout counts from `startedAt`. */
  return async (letters: readonly Due[], query: Query, startedAt: number): Promise<void> => {
    // The operator of a new redrive has probably just fixed something in the broker.
    if (operations.size > MAX_OPERATIONS) operations.clear();
    if (letters.some(({ standing }) => !operations.has(standing.operation))) access.forget();
    for (const { standing } of letters) operations.add(standing.operation);

    const batch = createBatch(kind, query, await access.begin(startedAt));
    // The reader of this kind reports a wrong virtual host. Its letters wait, because another consumer may have the right one.
    const [origin] = await query<Origin>(ORIGIN_OF_KIND, [namesOf(kind)]);
    if (!origin || !(await batch.broker.isAt(origin.host)))
      throw new Unavailable(`the virtual host of the letters of ${kind.name}`);

    const sending = [...(await planAll(batch, letters, origin))].map(async ([plan, together]) =>
      sendPaced(batch, await withoutRivals(batch, together, plan.route.queue), plan),
    );
    const ends = await Promise.allSettled(sending);
    await batch.end();
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
  };
}

function refusalOfError(error: unknown): Refused {
  if (error instanceof Unavailable) throw error;
  return { refusal: `returnTo failed: ${textOf(error)}` };
}
