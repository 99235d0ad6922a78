import type { RedriveChecker, WebPart } from '../plugin.ts';
import { BodyError, parsedOfKept } from '../../../messages/body.ts';
import { textOf, Unavailable } from '../../../messages/failure.ts';
import { nameInBroker, shownName } from '../../../messages/virtual-hosts.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { hazard } from '../../../rabbitmq/hazards/hazard.ts';
import { standingHazards } from '../../../rabbitmq/hazards/sending.ts';
import { realName } from '../../../rabbitmq/topology.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { surveyorOf } from '../../../rabbitmq/foreign/inspect.ts';
import { brokerUrlOf, deadLetterQueueOf, isSameVirtualHost, readQueueOf } from '../../../rabbitmq/foreign/queue.ts';
import { describeQueues } from './describe.ts';
import { sendsInFeedTask } from './feed.ts';
import { noticesOfCopies } from '../../../plugins/desk/migrations/discarded-copies.ts';
import { choicesIn, faultOfChoice, type KnownQueues } from '../../../desk/edit/chosen-queue.ts';
import { applyChanges, draftOf, letterIn } from '../../../desk/edit/edit.ts';
import { redirect } from '../../../desk/edit/redirect.ts';
import { type StoredLetter, keptLetterOf } from '../../../desk/letter.ts';
import { messageOfLetter } from '../../../desk/frameworks/message.ts';
import { deathOf } from '../../../desk/read/death.ts';
import { createPlanner, type Lookups } from '../../../desk/send/route.ts';
import { createBrokerAccess } from '../../../desk/send/broker.ts';
import { isShortText } from '../../../desk/send/target.ts';

/** The timeout for checking one dead letter, in milliseconds. The first one includes a survey. */
const TIMEOUT = 10_000;

const MAY_HAVE_RUN = hazard(
  'go on',
  'Symfony Messenger also rejects the attempts that it retries, so a later attempt may have succeeded',
  'Check the service first, and give it a failure transport',
);

const BRIEF = { missingPermissions: () => Promise.resolve([]) };
/** A draft checks every queue, so it relies on the survey alone. */
const OFFLINE = { ...BRIEF, depthOf: () => Promise.resolve(undefined) };

export const deadLettersPart: WebPart = {
  describeQueues,
  feedTask: sendsInFeedTask,
  noticesOfQueues: noticesOfCopies,
  foreignLetters(kind, env, kinds) {
    const { sendsBack } = kind;
    if (!sendsBack) return undefined;
    const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
    const reads = readQueueOf(kinds, kind, rabbitmq);
    // An operator may name a queue as we show it, or as its broker does.
    const inBroker = (queue: string) => nameInBroker(queue, kind) ?? queue;
    const surveyor = surveyorOf(env, reads.queue, rabbitmq);
    const sender = createBrokerAccess(reads.queue, rabbitmq, surveyor, responseTimeout(TIMEOUT));
    const planFor = (letter: StoredLetter, lookups: Lookups, isCanary = false) => {
      const deadLetterQueue = deadLetterQueueOf(reads.queue, rabbitmq, letter.queue);
      return createPlanner(lookups)(letter, { ...sendsBack, deadLetterQueue, isCanary });
    };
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
      sender.forget();
      const broker = await sender.begin();
      const depth = await broker.depthOf(queue);
      return faultOfChoice(queue, depth === undefined ? undefined : depth !== 'missing', knownTo(broker));
    }
    const check: RedriveChecker = async (body, { isCanary, isBrief = false, to }) => {
      const kept = keptLetterOf(body);
      if (!kept) return { refusal: 'it was not read from a queue' };
      const letter = { ...kept, sendTo: to === undefined ? kept.sendTo : inBroker(to) };
      try {
        const broker = await sender.begin();
        const plan = await planFor(letter, isBrief ? { ...broker, ...BRIEF } : broker, isCanary);
        if ('refusal' in plan) return plan;
        const { queue } = plan.route;
        const found = await broker.depthOf(queue);
        const depth = typeof found === 'object' ? found : undefined;
        // The letters themselves may fill a limited queue, so its pace is shown even if it is empty now.
        const hazards = standingHazards(plan.hazards, { ready: Infinity, consumers: depth?.consumers ?? 1 });
        if (deathOf(messageOfLetter(letter)).last === 'copied') hazards.push(MAY_HAVE_RUN);
        return { queue: shownName(queue, kind), consumers: depth?.consumers ?? null, hazards };
      } catch (error) {
        if (error instanceof Unavailable) throw error;
        return { refusal: `returnTo failed: ${textOf(error)}` };
      }
    };
    return {
      check,
      faultOfTarget: (queue) => faultOfTarget(inBroker(queue)),
      redirect: (envelope, queue, cycle) => redirect(envelope, inBroker(queue), cycle),
      targets: async () => choicesIn(knownTo(await sender.begin())),
      async draft(envelope) {
        const [letter, broker] = [letterIn(envelope), await sender.begin()];
        const queues: string[] = [];
        for (const sendTo of choicesIn(knownTo(broker)))
          if (!('refusal' in (await planFor({ ...letter, sendTo }, { ...broker, ...OFFLINE })))) queues.push(sendTo);
        return { ...draftOf(kind, envelope), queues };
      },
      async apply(message, envelope, changes) {
        const fault = changes.queue === undefined ? undefined : await faultOfTarget(changes.queue);
        if (fault !== undefined) throw new BodyError(fault);
        const body = applyChanges(kind, message, envelope, changes);
        const found = await check(parsedOfKept(message.messageId, body), { isBrief: true });
        if ('refusal' in found) throw new BodyError(`it could not be sent, because ${found.refusal}`);
        return body;
      },
    };
  },
};
