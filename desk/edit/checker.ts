// Asks the broker what would become of a letter if an operator redrove it, edited it or chose a queue for it. It sends nothing.
import { BodyError } from '../../messages/body.ts';
import { textOf, Unavailable } from '../../messages/failure.ts';
import type { SendingBack } from '../../messages/from.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { nameInBroker } from '../../messages/virtual-hosts.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { brokerUrlOf, deadLetterQueueOf, isSameVirtualHost, readQueueOf } from '../../rabbitmq/foreign/queue.ts';
import { type Hazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import { standingHazards } from '../../rabbitmq/hazards/sending.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { messageOfLetter, withMessageInside } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { deathOf } from '../read/death.ts';
import { createBrokerAccess } from '../send/broker.ts';
import { readersOf } from '../send/next-death.ts';
import { createPlanner, type Lookups } from '../send/route.ts';
import { isShortText } from '../send/target.ts';
import { choicesIn, faultOfChoice, type KnownQueues } from './chosen-queue.ts';
import { applyChanges, type Changes } from './edit.ts';
import type { EditedLetter } from './start.ts';

/** The timeout for checking one letter, in milliseconds. The first check includes a survey. */
const TIMEOUT = 10_000;

const MAY_HAVE_RUN = hazard(
  'go on',
  'Symfony Messenger also rejects the attempts that it retries, so a later attempt may have succeeded',
  'Check the service first, and give it a failure transport',
);

const BRIEF = { missingPermissions: () => Promise.resolve([]) };
/** A draft checks every queue, so it relies on the survey alone. */
const OFFLINE = { ...BRIEF, depthOf: () => Promise.resolve(undefined) };

export interface CheckOptions {
  isCanary?: boolean;
  /** A brief check skips the permissions, because probing them leaves errors in the broker's log. */
  isBrief?: boolean;
  /** The queue that an operator has chosen. */
  to?: string | undefined;
}

/** Says where a redrive would send a letter, or why it would stay dead. `candidates` are the queues that the evidence leaves open. */
export type Outlook =
  { refusal: string; candidates?: string[] } | { queue: string; consumers: number | null; hazards: Hazard[] };

/** All methods reject with `Unavailable` if the broker is down. Their results have the broker's names for queues. */
export interface LetterChecker {
  check(letter: StoredLetter, options: CheckOptions): Promise<Outlook>;
  /** Lists the queues that an operator can choose, as far as we can see them. */
  targets(): Promise<string[]>;
  /** Like `targets`, without the queues that would refuse this letter. */
  targetsOf(letter: StoredLetter): Promise<string[]>;
  /** Resolves with why an operator cannot choose this queue, and with the remedy. */
  faultOfTarget(queue: string): Promise<string | undefined>;
  /** Stores nothing. Rejects with a `BodyError` if a change is not allowed, or if the edited letter could not be sent. */
  edit(letter: StoredLetter, changes: Changes): Promise<EditedLetter>;
}

export function createChecker(
  kind: AnyKind,
  sendsBack: SendingBack,
  { kinds, env }: { kinds: Kinds; env: NodeJS.ProcessEnv },
): LetterChecker {
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const reads = readQueueOf(kinds, kind, rabbitmq);
  // An operator may name a queue as we show it, or as its broker does.
  const inBroker = (queue: string) => nameInBroker(queue, kind) ?? queue;
  const surveyor = surveyorOf(env, reads.queue, rabbitmq);
  const access = createBrokerAccess(reads.queue, rabbitmq, surveyor, responseTimeout(TIMEOUT));

  function planFor(letter: StoredLetter, lookups: Lookups, isCanary = false) {
    const deadLetterQueue = deadLetterQueueOf(reads.queue, rabbitmq, letter.queue);
    return createPlanner(lookups)(letter, {
      ...sendsBack,
      deadLetterQueue,
      isCanary,
      readers: readersOf(reads, rabbitmq),
    });
  }

  const knownTo = ({ view }: Lookups): KnownQueues => ({
    survey: view.survey,
    prefix: isSameVirtualHost(brokerUrlOf(reads.queue, rabbitmq), rabbitmq.url) ? rabbitmq.prefix : undefined,
    deadLetterQueues: reads.beside
      .filter((one) => one.kind.sendsBack)
      .flatMap(({ queue }) => queue.patterns ?? realName(rabbitmq, queue.name)),
  });

  async function faultOfTarget(queue: string): Promise<string | undefined> {
    if (!isShortText(queue)) return 'the name of a queue has at most 255 bytes. Check it';
    // The operator may just have declared the queue.
    access.forget();
    const broker = await access.begin();
    const depth = await broker.depthOf(queue);
    return faultOfChoice(queue, depth === undefined ? undefined : depth !== 'missing', knownTo(broker));
  }

  async function check(stored: StoredLetter, { isCanary, isBrief = false, to }: CheckOptions): Promise<Outlook> {
    const letter = to === undefined ? stored : withChosenQueue(stored, inBroker(to));
    try {
      const broker = await access.begin();
      const plan = await planFor(letter, isBrief ? { ...broker, ...BRIEF } : broker, isCanary);
      if ('refusal' in plan) return plan;
      const { queue } = plan.route;
      const found = await broker.depthOf(queue);
      const depth = typeof found === 'object' ? found : undefined;
      // The letters themselves may fill a limited queue, so its pace is shown even if it is empty now.
      const hazards = standingHazards(plan.hazards, { ready: Infinity, consumers: depth?.consumers ?? 1 });
      if (deathOf(messageOfLetter(letter)).last === 'copied') hazards.push(MAY_HAVE_RUN);
      return { queue, consumers: depth?.consumers ?? null, hazards };
    } catch (error) {
      if (error instanceof Unavailable) throw error;
      return { refusal: `returnTo failed: ${textOf(error)}` };
    }
  }

  return {
    check,
    faultOfTarget: (queue) => faultOfTarget(inBroker(queue)),
    targets: async () => choicesIn(knownTo(await access.begin())),
    async targetsOf(letter) {
      const broker = { ...(await access.begin()), ...OFFLINE };
      const queues: string[] = [];
      for (const queue of choicesIn(knownTo(broker)))
        if (!('refusal' in (await planFor(withChosenQueue(letter, queue), broker)))) queues.push(queue);
      return queues;
    },
    async edit(stored, changes) {
      const queue = changes.queue === undefined ? undefined : inBroker(changes.queue);
      const fault = queue === undefined ? undefined : await faultOfTarget(queue);
      if (fault !== undefined) throw new BodyError(fault);
      const letter = applyChanges(kind, stored, { ...changes, queue });
      const outlook = await check(letter, { isBrief: true });
      if ('refusal' in outlook) throw new BodyError(`it could not be sent, because ${outlook.refusal}`);
      return { letter, returnsTo: outlook.queue };
    },
  };
}

/** The copy shares the parsed body. */
const withChosenQueue = (letter: StoredLetter, sendTo: string): StoredLetter =>
  withMessageInside({ ...letter, sendTo }, messageOfLetter(letter));
