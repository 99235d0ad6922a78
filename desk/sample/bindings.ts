// Says what the bindings of a queue force on each of its messages. Such a value cannot explain why some of them die.
import type { Where } from '../../messages/fields/where.ts';
import { liveBindingsOf, routingTypeOf, whyNotBound } from '../../rabbitmq/hazards/sampling.ts';
import { isRedriveExchange } from '../../rabbitmq/redrive-exchange.ts';
import { type Binding, NO_ANSWER_YET, type Survey } from '../../rabbitmq/survey.ts';
import { inTime } from '../../runtime/abort.ts';
import type { ServiceQueue } from './place.ts';

export interface Bindings {
  bound: Where[];
  /** The keys or topic patterns, if each binding has one, and they alone decide what the queue gets. */
  boundKeys?: string[];
  /** False if we know that a sample would be refused. */
  allowsSample: boolean;
}

const hasWildcard = (key: string): boolean => /[*#]/.test(key);

/** Whether other exchanges pass messages on to this one. Those messages keep the name of their first exchange. */
const isFed = ({ exchanges }: Survey, name: string): boolean =>
  [...exchanges.values()].some(
    ({ name: other, alternate, bindings }) =>
      !isRedriveExchange(other) &&
      (alternate === name || bindings.some(({ isToQueue, destination }) => !isToQueue && destination === name)),
  );

function forcedBy({ source, key, arguments: wanted }: Binding, type: string, isFirst: boolean): Where[] {
  const equals = (field: string, value: string): Where => ({ field, operator: '=', value });
  const { 'x-match': mode = 'all', ...headers } = wanted;
  const required = type === 'headers' && String(mode).startsWith('all') ? Object.entries(headers) : [];
  return [
    ...(isFirst ? [equals('exchange', source)] : []),
    ...(type === 'direct' || (type === 'topic' && !hasWildcard(key)) ? [equals('key', key)] : []),
    ...required.flatMap(([name, value]) => (name.startsWith('x-') ? [] : equals(`header.${name}`, String(value)))),
  ];
}

export function bindingsIn(survey: Survey, name: string): Bindings | undefined {
  const queue = survey.queues.get(name);
  if (!queue) return undefined;
  const sources = new Set(liveBindingsOf(queue).map(({ source }) => source));
  const fed = new Set([...sources].filter((source) => isFed(survey, source)));
  const bindings = liveBindingsOf(queue).map((binding) => {
    const exchange = survey.exchanges.get(binding.source);
    const type = exchange ? routingTypeOf(exchange) : '';
    const isFirst = !fed.has(binding.source);
    const isPattern = type === 'topic' || (type === 'direct' && !hasWildcard(binding.key));
    return { key: binding.key, decides: isFirst && isPattern, forced: forcedBy(binding, type, isFirst) };
  });
  const isForcedByAll = ({ field, value }: Where) =>
    bindings.every(({ forced }) => forced.some((one) => one.field === field && one.value === value));
  const knowsKeys = bindings.length > 0 && bindings.every(({ decides }) => decides);
  return {
    bound: bindings[0]?.forced.filter(isForcedByAll) ?? [],
    ...(knowsKeys && { boundKeys: [...new Set(bindings.map(({ key }) => key))] }),
    allowsSample: whyNotBound(survey, name) === undefined,
  };
}

/** How long an explanation waits for the management API, in milliseconds. */
const SURVEY_TIMEOUT = 1_000;

/** Uses an older survey if a new one takes long. Resolves with undefined if there is none. */
export async function readBindings({ name, surveyor }: ServiceQueue): Promise<Bindings | undefined> {
  const { error = NO_ANSWER_YET } = surveyor.last();
  await inTime(surveyor.read(), error === NO_ANSWER_YET ? SURVEY_TIMEOUT : 0);
  const { survey } = surveyor.last();
  return survey && bindingsIn(survey, name);
}
