// Tells the pages about the queues whose dead letters we read.
import type { QueueFacts, WebPart } from '../plugin.ts';
import { nameInBroker, shownName } from '../../../messages/virtual-hosts.ts';
import { feedersOf } from '../../../rabbitmq/dead-lettering.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { sendingHazards, standingHazards } from '../../../rabbitmq/hazards/sending.ts';
import type { Address } from '../../../rabbitmq/routing.ts';
import type { Survey, SurveyedQueue } from '../../../rabbitmq/survey.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { surveyorOf } from '../../../rabbitmq/foreign/inspect.ts';
import { type ReadQueue, readQueueOf } from '../../../rabbitmq/foreign/queue.ts';

/** The last survey still says where a queue dead-letters to, but not what goes on in it now. */
export const withoutCounts = (facts: QueueFacts): QueueFacts => ({
  ...facts,
  consumers: null,
  backlog: null,
  hazards: [],
});

export const describeQueues: NonNullable<WebPart['describeQueues']> = (kinds, env) => {
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  return async (deadLetterQueues, named) => {
    const foreign = [...kinds.values()].filter(({ sendsBack }) => sendsBack);
    const byPlace = new Map(foreign.map((kind) => [JSON.stringify([kind.reads?.queue.url, kind.virtualHost]), kind]));
    const ofPlaces = [...byPlace.values()].map(async (kind) => {
      const [ownDeadLetterQueues = [], ownNamed = []] = [deadLetterQueues, named].map((names) =>
        names.flatMap((name) => nameInBroker(name, kind) ?? []),
      );
      if (ownDeadLetterQueues.length + ownNamed.length === 0) return [];
      const read = readQueueOf(kinds, kind, rabbitmq);
      const { survey, error } = await surveyorOf(env, read.queue, rabbitmq).read();
      const described = survey ? describeIn(survey, read, ownDeadLetterQueues, ownNamed) : [];
      return error === undefined ? described : described.map(withoutCounts);
    });
    return (await Promise.all(ofPlaces)).flat();
  };
};

function describeIn(
  survey: Survey,
  { kind, readerOf, retriesOf }: ReadQueue,
  deadLetterQueues: readonly string[],
  named: readonly string[],
): QueueFacts[] {
  const ways = new Map<SurveyedQueue, [deadLetterQueue: string, address: Address][]>();
  for (const name of named) {
    const queue = survey.queues.get(name);
    if (queue) ways.set(queue, []);
  }
  for (const name of deadLetterQueues.filter((one) => readerOf(one)?.sendsBack))
    for (const [queue, address] of feedersOf(survey, name))
      ways.set(queue, [...(ways.get(queue) ?? []), [name, address]]);
  return [...ways].map(([{ name, consumers: tags, statistics }, out]) => {
    const consumers = tags ? tags.length || Number(statistics?.isPolled ?? false) : null;
    const depth = consumers === null ? undefined : { consumers, ready: statistics?.ready ?? 0 };
    // These are the hazards for a small letter that the queue has rejected.
    const hazards = out.flatMap(([deadLetterQueue, address]) =>
      sendingHazards(
        { survey },
        {
          ...{ ...address, name, deadLetterQueue, bytes: 0, propertyBytes: 0, death: 'rejected' },
          retriesOf: retriesOf(deadLetterQueue, name) ? retriesOf : undefined,
        },
      ),
    );
    return {
      ...{ queue: shownName(name, kind), consumers, backlog: statistics?.ready ?? null },
      deadLetterQueues: [...new Set(out.map(([deadLetterQueue]) => shownName(deadLetterQueue, kind)))],
      hazards: standingHazards(hazards, depth),
    };
  });
}
