import type { LetterEditor } from '../../../apis/web/dead-letters/editor.ts';
import type { RedriveChecker, WebPart } from '../../../apis/web/plugin.ts';
import { BodyError, parsedOfKept } from '../../../messages/body.ts';
import { textOf, Unavailable } from '../../../messages/failure.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { standingHazards } from '../../../rabbitmq/hazards/sending.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { targetsIn } from '../plan/plan.ts';
import { deadLetterQueueOf } from '../queue.ts';
import { applyChanges, draftOf } from './edit.ts';
import { keptLetterOf } from './kept.ts';
import { planReturn } from './route.ts';
import { createSender } from './sender.ts';

/** The timeout for checking one dead letter, in milliseconds. The first one includes a survey. */
const TIMEOUT = 10_000;

function openBroker({ reads, sendsBack }: AnyKind, env: NodeJS.ProcessEnv) {
  if (!reads || !sendsBack) return undefined;
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const sender = createSender(reads.queue, rabbitmq, responseTimeout(TIMEOUT));
  const check: RedriveChecker = async (body, { isCanary = false, isBrief = false }) => {
    const letter = keptLetterOf(body);
    if (!letter) return { refusal: 'it was not read from a queue' };
    const deadLetterQueue = deadLetterQueueOf(reads.queue, rabbitmq, letter.queue);
    try {
      const broker = await sender.begin();
      const lookups = isBrief ? { ...broker, missingPermissions: () => Promise.resolve([]) } : broker;
      const plan = await planReturn(letter, { ...sendsBack, deadLetterQueue, isCanary }, lookups);
      if ('refusal' in plan) return plan;
      const { queue } = plan.route;
      const found = await broker.depthOf(queue);
      const depth = typeof found === 'object' ? found : undefined;
      // The letters themselves may fill a limited queue, so its pace is shown even if it is empty now.
      const hazards = standingHazards(plan.hazards, { ready: Infinity, consumers: depth?.consumers ?? 1 });
      return { queue, consumers: depth?.consumers ?? null, hazards, isGuess: plan.route.basis !== 'named' };
    } catch (error) {
      if (error instanceof Unavailable) throw error;
      return { refusal: `returnTo failed: ${textOf(error)}` };
    }
  };
  async function readTargets(): Promise<string[]> {
    const { view } = await sender.begin();
    return view.survey ? targetsIn(view.survey) : [];
  }
  return { check, readTargets };
}

export const deadLettersPart: WebPart = {
  redriveChecker: (kind, env) => openBroker(kind, env)?.check,
  letterEditor(kind, env): LetterEditor | undefined {
    const broker = openBroker(kind, env);
    if (!broker) return undefined;
    return {
      draft: async (envelope) => ({ ...draftOf(kind, envelope), queues: await broker.readTargets() }),
      async apply(message, envelope, changes) {
        const { queue } = changes;
        if (queue !== undefined && !(await broker.readTargets()).includes(queue))
          throw new BodyError(`the management API lists no queue ${queue}, or it is ours, or holds dead letters`);
        const body = applyChanges(kind, message, envelope, changes) ?? Buffer.alloc(0);
        const found = await broker.check(parsedOfKept(message.messageId, body), { isBrief: true });
        if ('refusal' in found) throw new BodyError(`it could not be sent, because ${found.refusal}`);
        return body;
      },
    };
  },
};
