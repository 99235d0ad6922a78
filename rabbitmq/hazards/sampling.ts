// Decides whether a second queue with the bindings of a service's queue is harmless. It is a pure function of the survey.
import { canEvaluate, nameOf, policiesFor, type Policy } from '../policies.ts';
import { isRedriveExchange } from '../redrive-exchange.ts';
import type { Binding, Survey, SurveyedExchange, SurveyedQueue } from '../survey.ts';

/** These types give each matching queue its own copy of a message. Others, such as a consistent hash, choose among the queues. */
const COPYING_TYPES = ['direct', 'topic', 'fanout', 'headers'];

/** The arguments of the temporary queue override these settings, or they can only cost the sample some messages. */
const HARMLESS_SETTING =
  /^(overflow|dead-letter-.*|max-length(-bytes)?|message-ttl|expires|consumer-timeout|delivery-limit|ha-.*|queue-(mode|version|master-locator|leader-locator)|max-in-memory-.*|target-group-size)$/;

/** Our own exchanges only carry retries and redrives. */
export const liveBindingsOf = ({ bindings }: SurveyedQueue): Binding[] =>
  bindings.filter(({ source }) => !isRedriveExchange(source));

/** A delayed exchange routes like the type in its arguments. */
export const routingTypeOf = ({ type, delayedType }: SurveyedExchange): string => delayedType ?? type;

/** The management API does not show the AMQP type of a number, and shows a void value as the text "undefined". */
const canBeCopied = (value: unknown): boolean =>
  typeof value === 'boolean' || (typeof value === 'string' && value !== 'undefined');

function hazardOfBinding(survey: Survey, { source, arguments: wanted }: Binding): string | undefined {
  const exchange = survey.exchanges.get(source);
  if (!exchange) return `its exchange ${source} has just been changed. Try again`;
  const type = routingTypeOf(exchange);
  if (!COPYING_TYPES.includes(type))
    return `its exchange ${source} has the type ${type}, so a second queue could take messages away from it`;
  if (exchange.alternate !== undefined)
    return `its exchange ${source} has the alternate exchange ${exchange.alternate}, which would miss messages if the queue lost a binding during the sample`;
  if (type === 'headers' && !Object.values(wanted).every(canBeCopied))
    return `its binding to exchange ${source} compares a header with a value that is not a text, and we cannot copy that exactly`;
  return undefined;
}

/** Returns why the exchanges or the queue itself forbid a sample. The text continues a sentence about the queue. */
export function whyNotBound(survey: Survey, name: string): string | undefined {
  const queue = survey.queues.get(name);
  if (!queue) return 'the broker has no such queue';
  const bindings = liveBindingsOf(queue);
  if (bindings.length === 0)
    return 'it only gets messages through the default exchange, and we cannot bind a second queue to that';
  if (queue.isAutoDelete || queue.isExclusive)
    return 'it is deleted when its service leaves, and our queue would then take the messages that publishers should get back';
  return bindings.map((binding) => hazardOfBinding(survey, binding)).find((reason) => reason !== undefined);
}

/** An operator policy is meant to override arguments, so we don't rely on ours against one. */
function isHarmless({ isOperator }: Policy, key: string, value: unknown): boolean {
  const isOverriding = key === 'dead-letter-exchange' || (key === 'overflow' && value !== 'drop-head');
  return HARMLESS_SETTING.test(key) && !(isOperator && isOverriding);
}

/** Returns why a policy forbids a temporary queue of this name. `version` is the broker's. */
export function whyNotDeclared({ policies }: Survey, name: string, version: string): string | undefined {
  const doubtful = policies.filter((policy) => !canEvaluate(policy) && policy['apply-to'] !== 'exchanges');
  for (const policy of [...policiesFor('classic', name, policies, [], version), ...doubtful])
    for (const [key, value] of Object.entries(policy.definition))
      if (key !== 'alternate-exchange' && !isHarmless(policy, key, value))
        return `${nameOf(policy)} would set "${key}" for our temporary queue, which could affect other programs. Exclude names like ${name} from its pattern`;
  return undefined;
}
