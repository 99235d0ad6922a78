// Tells the pages about the queues whose dead letters we read.
import type { QueueFacts, WebPart } from '../../../apis/web/plugin.ts';
import { feedersOf } from '../../../rabbitmq/dead-lettering.ts';
import { brokerOf } from '../../../rabbitmq/declare.ts';
import { sendingHazards, standingHazards } from '../../../rabbitmq/hazards/sending.ts';
import type { Address } from '../../../rabbitmq/routing.ts';
import type { Survey, SurveyedQueue } from '../../../rabbitmq/survey.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { surveyorOf } from '../inspect.ts';
import { queuesOf, type ReadQueue } from '../queue.ts';

export const describeQueues: NonNullable<WebPart['describeQueues']> = (kinds, env) => {
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const byUrl = new Map(queuesOf(kinds).flatMap((read) => (read.kind.sendsBack ? [[read.queue.url, read]] : [])));
  return async (deadLetterQueues, named) => {
    const ofBrokers = [...byUrl.values()].map(async (read) => {
      const { survey } = await surveyorOf(env, read.queue, rabbitmq).read();
      return survey ? describeIn(survey, read, deadLetterQueues, named) : [];
    });
    return (await Promise.all(ofBrokers)).flat();
  };
};

function describeIn(
  survey: Survey,
  { readerOf, retriesOf }: ReadQueue,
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
          retriesOf: retriesOf(deadLetterQueue) ? retriesOf : undefined,
        },
      ),
    );
    return {
      ...{ queue: name, consumers, backlog: statistics?.ready ?? null },
      deadLetterQueues: [...new Set(out.map(([deadLetterQueue]) => deadLetterQueue))],
      // Several hazards can wait for a consumer, and all have the same remedy.
      hazards: standingHazards(
        hazards.filter((one) => !one.needsConsumer || one === hazards.find(({ needsConsumer }) => needsConsumer)),
        depth,
      ),
    };
  });
}
