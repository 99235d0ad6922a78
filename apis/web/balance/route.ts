import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import type { Access } from '../../../desk/teams/access.ts';
import { shareReading } from '../../../runtime/abort.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { chosenAccess, QueueQuery } from '../desk/queue-choice.ts';
import type { QueueSurvey } from '../desk/queue-list.ts';
import { createQueueViewReader } from '../desk/queue-view.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import { balanceOfSources } from './part.ts';
import { Balance } from './schema.ts';

/** In milliseconds. */
const LONGEST_SHARING = 30_000;

/** `GET /v0/balance`. */
export function registerBalance(
  app: HttpServer,
  services: Services,
  read: () => Promise<Balance>,
  listQueues: () => Promise<QueueSurvey>,
): void {
  const { guard } = services;
  // Listing thousands of queues takes longer than the balance, and it rarely changes which of them feed a dead-letter queue.
  const listRarely = shareReading(listQueues, (took) => Math.min(100 * took, LONGEST_SHARING));
  const readView = createQueueViewReader(services, listRarely);

  async function sourcesOf(access: Access): Promise<Set<string>> {
    const { deadLetterQueues } = await readView(access);
    const sources = new Set(deadLetterQueues.flatMap(({ source, isShared }) => (isShared ? [] : source)));
    if (!access.member) return sources;
    // Another team's letter may have arrived since that list was read.
    for (const { source, queue } of (await guard.readOwnership()).places)
      if (!access.has(queue)) sources.delete(source);
    return sources;
  }

  const schema = {
    tags: ['balance'],
    summary:
      'Check for each source that rows = unpublished + in flight + scheduled + blocked + stored + dead + discarded + filtered + replaced',
    description:
      'Nothing is in flight in a quiet system, so remaining rows are unaccounted for. If rows are missing, it takes 12 s ' +
      'with empty queues until the system counts as quiet. Repeat the request until then. If you choose queues, it only has ' +
      'their dead-letter queues. A member of teams only gets those that hold no letters of others.',
    querystring: QueueQuery,
    response: { 200: Balance },
  };
  app.get('/v0/balance', { onRequest: guard.reading, config: FOR_TEAMS, schema }, async (request) => {
    const access = await chosenAccess(guard, request, request.query);
    const balance = await onDestination(read);
    if (access.scope === EVERYTHING) return balance;
    return balanceOfSources(balance, await sourcesOf(access));
  });
}
