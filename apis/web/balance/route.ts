import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { chosenAccess, QueueQuery } from '../desk/queue-choice.ts';
import type { QueueViewReader } from '../desk/queue-view.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import { balanceOfSources } from './part.ts';
import { Balance } from './schema.ts';

/** `GET /v0/balance`. */
export function registerBalance(
  app: HttpServer,
  { guard }: Services,
  read: () => Promise<Balance>,
  readView: QueueViewReader,
): void {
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
    const { deadLetterQueues } = await readView(access);
    return balanceOfSources(
      balance,
      new Set(deadLetterQueues.flatMap(({ source, isShared }) => (isShared ? [] : source))),
    );
  });
}
