import type { WebPart } from '../../../apis/web/plugin.ts';
import { textOf, Unavailable } from '../../../messages/failure.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { keptLetterOf } from './kept.ts';
import { planReturn } from './route.ts';
import { createSender } from './sender.ts';

/** The timeout for checking one dead letter, in milliseconds. */
const TIMEOUT = 5_000;

export const deadLettersPart: WebPart = {
  checkRedrive({ reads, sendsBack }, env) {
    if (!reads || !sendsBack) return undefined;
    const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
    const sender = createSender(reads.queue, rabbitmq, responseTimeout(TIMEOUT));
    return async (body) => {
      const letter = keptLetterOf(body);
      if (!letter) return 'it was not read from a queue';
      try {
        const plan = await planReturn(letter, sendsBack, sender.begin());
        return 'refusal' in plan ? plan.refusal : undefined;
      } catch (error) {
        if (error instanceof Unavailable) throw error;
        return `returnTo failed: ${textOf(error)}`;
      }
    };
  },
};
