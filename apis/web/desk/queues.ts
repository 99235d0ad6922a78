// Shows the dead letters of other programs by the queue in which they died.
import Type from 'typebox';
import { readRetrying } from '../../../desk/store/counts-by-queue.ts';
import { readDeaths } from '../../../desk/store/deaths.ts';
import { namesOfForeign } from '../../../messages/message-kind.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import { chosenAccess, QueueName, QueueQuery } from './queue-choice.ts';
import type { QueueViewReader } from './queue-view.ts';
import { MAX_RETRYING, QueueDeaths, QueueDetails, QueueList } from './queue-schema.ts';

const tags = ['desk'];
const listSchema = {
  tags,
  summary: 'Rank the queues of other programs by their dead letters',
  description: 'It has the queues that feed a dead-letter queue which we read, and those in which a letter has died.',
  querystring: QueueQuery,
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
  response: { 200: QueueDeaths, ...errorAnswers({ 404: "It is not a queue of the caller's teams." }) },
};

/** A member of teams gets the same answer for another team's queue as for one that does not exist. */
export const unknownQueue = (name: string): ApiError =>
  new ApiError(
    404,
    'QUEUE_UNKNOWN',
    `We have no letters of queue ${name}, and read no dead-letter queue that it feeds.`,
  );

/** `GET /v0/queues`, `/v0/queue` and `/v0/queue/deaths`. The name is a parameter, because proxies normalize paths with slashes or dots. */
export function registerQueues(
  app: HttpServer,
  { kinds, deskPool: pool, guard }: Services,
  readView: QueueViewReader,
): void {
  const names = () => namesOfForeign(kinds);
  const options = { onRequest: guard.reading, config: FOR_TEAMS };

  app.get('/v0/queues', { ...options, schema: listSchema }, async (request) => {
    const { asOf, queues } = await readView(await chosenAccess(guard, request, request.query));
    return { as_of: asOf, queues };
  });

  app.get('/v0/queue/deaths', { ...options, schema: deathsSchema }, async (request) => {
    const { name } = request.query;
    if (!(await guard.accessOf(request)).has(name)) throw unknownQueue(name);
    const { seconds, bars, deploys } = await onDestination(() => readDeaths(pool, names(), name));
    const isoOf = (time: number) => new Date(time).toISOString();
    return { seconds, bars: bars.map((bar) => ({ ...bar, from: isoOf(bar.from) })), deploys: deploys.map(isoOf) };
  });

  app.get('/v0/queue', { ...options, schema: detailsSchema }, async (request) => {
    const { name } = request.query;
    const { asOf, queues } = await readView(await guard.accessOf(request));
    const found = queues.find(({ queue }) => queue === name);
    if (!found) throw unknownQueue(name);
    const next = await onDestination(() => readRetrying(pool, names(), name, MAX_RETRYING));
    const next_retries = next.map(({ messageId, dueAt, ...rest }) => ({
      ...rest,
      message_id: messageId,
      due_at: dueAt?.toISOString() ?? null,
    }));
    return { as_of: asOf, ...found, next_retries };
  });
}
