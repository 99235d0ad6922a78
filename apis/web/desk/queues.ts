// Shows the dead letters of other programs by the queue in which they died.
import Type, { type Static } from 'typebox';
import { readDeaths } from '../../../desk/store/deaths.ts';
import { learnVirtualHosts } from '../../../desk/store/origins.ts';
import { countDeadByQueue, countRetriesByQueue, readRetrying } from '../../../desk/store/counts-by-queue.ts';
import { namesOfForeign } from '../../../messages/message-kind.ts';
import { describeHazard } from '../../../rabbitmq/hazards/hazard.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { groupedBy, sumOf } from '../by-kind.ts';
import type { WebPart } from '../plugin.ts';
import { onDestination } from '../requests.ts';
import { named, nullable, Time } from '../schemas.ts';
import type { Services } from '../services.ts';
import type { Health } from '../status/facts.ts';
import { ForeignFields, QueueName } from '../dead-letters/filter.ts';

/** How far back the outcomes of retries are counted, in milliseconds. */
const RETRY_WINDOW = 86_400_000;
const MAX_RETRYING = 10;

const Queue = named('Queue', {
  queue: Type.String(),
  dead_letter_queues: Type.Array(Type.String(), { description: 'Where it dead-letters to. Empty if unknown.' }),
  dead: Type.Integer(),
  unknown_fates: Type.Optional(
    Type.Integer({ description: 'The part of `dead` whose next death we could have missed. Missing if 0.' }),
  ),
  deaths: Type.Array(Type.Object({ death: ForeignFields.death, count: Type.Integer() }), {
    description: 'How they died, most frequent first.',
  }),
  first_died_at: nullable(Time('When the oldest of them died'), 'Null if none is dead.'),
  last_died_at: nullable(Time('When the newest of them died'), 'Null if none is dead.'),
  retrying: Type.Integer({ description: 'Letters that wait for an automatic retry, or for its outcome.' }),
  retries: Type.Object(
    {
      succeeded: Type.Integer({
        description: 'They were sent back, and not seen again. We cannot see whether their service has processed them.',
      }),
      failed: Type.Integer({ description: 'Their last retry died again.' }),
    },
    {
      description:
        'The letters whose automatic retries have ended in the last 24 hours, except those whose last retry was not sent or has an unknown fate.',
    },
  ),
  consumers: nullable(Type.Integer(), 'A program that polls counts as one. Null if the management API does not say.'),
  backlog: nullable(Type.Integer(), 'Its ready messages. Null if the management API does not say.'),
  hazards: Type.Array(Type.Object({ verdict: Type.Enum(['go on', 'wait', 'refuse']), text: Type.String() }), {
    description: 'The risks of reading its dead-letter queues, and of sending letters back, each with its remedy.',
  }),
});
export type Queue = Static<typeof Queue>;

const asOf = Time('When the numbers were read');
export const QueueList = named('QueueList', {
  as_of: asOf,
  queues: Type.Array(Queue, {
    description: 'Those with a hazard that refuses come first, then those with the most dead letters.',
  }),
});
export const QueueDetails = named('QueueDetails', {
  as_of: asOf,
  ...Queue.properties,
  next_retries: Type.Array(
    Type.Object({
      message_id: Type.String(),
      title: nullable(Type.String(), 'Null if the body has none.'),
      deaths: Type.Integer({ description: 'How often it has died.' }),
      due_at: nullable(Time('When it is sent back'), 'Null if it has been sent, and we watch for another death.'),
    }),
    { description: `The first ${MAX_RETRYING} of the retrying letters.` },
  ),
});

export const QueueDeaths = named('QueueDeaths', {
  seconds: Type.Integer({ description: 'The width of a bar.' }),
  bars: Type.Array(
    Type.Object({
      from: Time('When the bar begins'),
      dead: Type.Integer({ description: 'Letters that are still dead, by their last death.' }),
      recovered: Type.Integer({ description: 'Letters whose automatic retry has succeeded, by their first death.' }),
    }),
    { description: 'From before the oldest dead letter until now, or the last day if none is dead.' },
  ),
});

const tags = ['desk'];
const listSchema = {
  tags,
  summary: 'Rank the queues of other programs by their dead letters',
  description: 'It has the queues that feed a dead-letter queue which we read, and those in which a letter has died.',
  response: { 200: QueueList },
};
const detailsSchema = {
  tags,
  summary: 'Show one queue of another program, with its next retries',
  querystring: Type.Object({ name: QueueName }, { additionalProperties: false }),
  response: { 200: QueueDetails, ...errorAnswers({ 404: 'The list of queues does not have it.' }) },
};

const deathsSchema = {
  tags,
  summary: 'Count the deaths in one queue of another program over time',
  querystring: detailsSchema.querystring,
  response: { 200: QueueDeaths },
};

const has = ({ hazards }: Queue, verdict: string): number => Number(hazards.some((one) => one.verdict === verdict));
const byNeed = (a: Queue, b: Queue): number =>
  has(b, 'refuse') - has(a, 'refuse') ||
  b.dead - a.dead ||
  b.retrying - a.retrying ||
  has(b, 'wait') - has(a, 'wait') ||
  (a.queue < b.queue ? -1 : 1);

/** `GET /v0/queues`, `/v0/queue` and `/v0/queue/deaths`. The name is a parameter, because proxies normalize paths with slashes or dots. */
export function registerQueues(
  app: HttpServer,
  { kinds, deskPool: pool, guard, env }: Services,
  parts: readonly WebPart[],
  readFacts: Health['readFacts'],
): void {
  const names = () => namesOfForeign(kinds);
  const describe = env && parts.map((part) => part.describeQueues?.(kinds, env)).find(Boolean);

  async function read(): Promise<Static<typeof QueueList>> {
    await learnVirtualHosts(pool, kinds);
    const [dead, retries, { balance, unknownFates = [] }] = await Promise.all([
      countDeadByQueue(pool),
      countRetriesByQueue(pool, names(), RETRY_WINDOW),
      readFacts(),
    ]);
    const reading = new Map(
      (balance?.sources ?? [])
        .flatMap(({ received }) => received?.queues ?? [])
        .map(({ name, hazards = [] }) => [name, hazards]),
    );
    const deadIn = new Map(groupedBy(dead, ({ queue }) => queue));
    const retriesIn = new Map(retries.map((one) => [one.queue, one]));
    const withLetters = [...new Set([...deadIn.keys(), ...retriesIn.keys()])];
    const facts = (await describe?.([...reading.keys()], withLetters)) ?? [];
    const factsOf = new Map(facts.map((one) => [one.queue, one]));
    const queues = [...new Set([...withLetters, ...factsOf.keys()])].map((queue): Queue => {
      const { consumers = null, backlog = null, deadLetterQueues = [], hazards = [] } = factsOf.get(queue) ?? {};
      const { retrying = 0, succeeded = 0, failed = 0 } = retriesIn.get(queue) ?? {};
      const deaths = (deadIn.get(queue) ?? []).toSorted((a, b) => b.letters - a.letters);
      const times = deaths.flatMap((one) => [one.firstDiedAt.toISOString(), one.lastDiedAt.toISOString()]).sort();
      const unknown = unknownFates.find((one) => one.queue === queue);
      const all = [...[queue, ...deadLetterQueues].flatMap((name) => reading.get(name) ?? []), ...hazards];
      return {
        ...{ queue, dead_letter_queues: deadLetterQueues, consumers, backlog, retrying },
        dead: sumOf(deaths, 'letters'),
        ...(unknown && { unknown_fates: unknown.letters }),
        deaths: deaths.map(({ death, letters }) => ({ death, count: letters })),
        first_died_at: times[0] ?? null,
        last_died_at: times.at(-1) ?? null,
        retries: { succeeded, failed },
        hazards: [...new Map(all.map((one) => [describeHazard(one), one.verdict]))].map(([text, verdict]) => ({
          verdict,
          text,
        })),
      };
    });
    return { as_of: new Date().toISOString(), queues: queues.sort(byNeed) };
  }
  // The counts take longer with many letters, so they may use only a fifth of the time.
  const readShared = shareReading(read, (took) => 4 * took);

  app.get('/v0/queues', { onRequest: guard.reading, schema: listSchema }, () => onDestination(readShared));

  app.get('/v0/queue/deaths', { onRequest: guard.reading, schema: deathsSchema }, async ({ query: { name } }) => {
    const { seconds, bars } = await onDestination(() => readDeaths(pool, names(), name));
    return { seconds, bars: bars.map((bar) => ({ ...bar, from: new Date(bar.from).toISOString() })) };
  });

  app.get('/v0/queue', { onRequest: guard.reading, schema: detailsSchema }, async ({ query: { name } }) => {
    const { as_of, queues } = await onDestination(readShared);
    const found = queues.find(({ queue }) => queue === name);
    if (!found)
      throw new ApiError(
        404,
        'QUEUE_UNKNOWN',
        `We have no letters of queue ${name}, and read no dead-letter queue that it feeds.`,
      );
    const next = await onDestination(() => readRetrying(pool, names(), name, MAX_RETRYING));
    const next_retries = next.map(({ messageId, dueAt, ...rest }) => ({
      ...rest,
      message_id: messageId,
      due_at: dueAt?.toISOString() ?? null,
    }));
    return { as_of, ...found, next_retries };
  });
}
