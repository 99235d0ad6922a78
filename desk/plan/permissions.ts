// Works out the least permissions with which a desk can take the queues of a plan, retry their letters, and give them back.
import { isServed } from '../../rabbitmq/hazards/hazard.ts';
import { liveBindingsOf, whyNotBound } from '../../rabbitmq/hazards/sampling.ts';
import { MARKER } from '../../rabbitmq/markers.ts';
import { REDRIVE_LABEL, siblingsOf } from '../../rabbitmq/redrive-exchange.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { queuesIn } from './candidates.ts';
import { isErrorQueue } from './error-queues.ts';
import type { Plan } from './plan.ts';
import { escapePattern, LONGEST_PATTERN } from './policies.ts';

/** The three patterns of `rabbitmqctl set_permissions`, and the user's tag. `read_to_sample` replaces `read` to allow samples of live traffic. */
export type Permissions = Record<'tag' | 'configure' | 'write' | 'read' | 'read_to_sample', string>;

/** Lists the exchanges through which messages reach a queue. A letter returns through the one that it was published to. */
function exchangesBefore(survey: Survey, queue: string): Set<string> {
  const found = new Set(survey.queues.get(queue)?.bindings.map(({ source }) => source));
  for (const next of found)
    for (const { name, alternate, bindings } of survey.exchanges.values())
      if (alternate === next || bindings.some(({ destination, isToQueue }) => !isToQueue && destination === next))
        found.add(name);
  return found;
}

/** These versions of RabbitMQ only count a queue's messages for a user who may configure that queue. */
const COUNTS_NEED_CONFIGURE = ['4.2.6', '4.3.0'];

export function permissionsFor(
  survey: Survey,
  plan: Plan,
  { prefix, version }: { prefix: string; version: string },
): Permissions {
  const deadLetterQueues = plan.dead_letter_queues.filter((one) => one.obstacle === null || one.needs_answer);
  const errorQueues = plan.error_queues.filter(({ obstacle }) => obstacle === null);
  const taken = [...deadLetterQueues, ...errorQueues].map(({ queue }) => queue);
  // The survey does not show which services publish to an error queue, so a letter from one may have to return to any of them.
  const mayFillErrorQueue = (errorQueues.length > 0 ? queuesIn(survey).queues : []).filter(
    (queue) => !queue.isExclusive && !taken.includes(queue.name) && (isServed(queue) || !isErrorQueue(queue)),
  );
  const services = [...deadLetterQueues.flatMap(({ from }) => from), ...mayFillErrorQueue.map(({ name }) => name)];
  const exchanges = services.flatMap((queue) =>
    [...exchangesBefore(survey, queue)].flatMap((name) => [name, ...siblingsOf(survey, name, queue)]),
  );
  const sampled = services.flatMap((name) => {
    const queue = survey.queues.get(name);
    return queue && whyNotBound(survey, name) === undefined ? liveBindingsOf(queue).map(({ source }) => source) : [];
  });
  function patternOf(names: readonly string[]): string {
    const listed = [...new Set(names)].filter((name) => !name.includes(REDRIVE_LABEL)).sort();
    const own = `^${escapePattern(`${prefix}${MARKER}.`)}|${REDRIVE_LABEL}`;
    const pattern = listed.length === 0 ? own : `${own}|^(${listed.map(escapePattern).join('|')})$`;
    return Buffer.byteLength(pattern) <= LONGEST_PATTERN ? pattern : '.*';
  }
  return {
    tag: 'monitoring',
    configure: patternOf(COUNTS_NEED_CONFIGURE.includes(version) ? [...taken, ...services] : []),
    write: patternOf(['amq.default', ...services, ...exchanges]),
    read: patternOf(taken),
    read_to_sample: patternOf([...taken, ...sampled]),
  };
}
