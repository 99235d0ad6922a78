// Finds a service that still needs an exchange for sending back, because it publishes its own retries to the exchange of a delivery.
import { readLastSentTo } from '../../../db/destination/dead-letters/fates.ts';
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import type { Pool } from '../../../db/pool.ts';
import { parsedOfKept } from '../../../messages/body.ts';
import { readQueue } from '../../../rabbitmq/management.ts';
import { isRedriveExchange } from '../../../rabbitmq/redrive-exchange.ts';
import { unlessRefused } from '../inspect.ts';
import type { Look } from '../plan/look.ts';
import { frameworksOf } from './frameworks/all.ts';
import { keptLetterOf } from './kept.ts';
import { messageOfKept } from './message.ts';

/** We only know the framework for as long as we keep the body of a letter. */
async function frameworksOfLetter(pool: Pool, messageId: string) {
  const row = (await readMessages(pool, [messageId])).get(messageId);
  const body = row && (await withLargeBody(pool, row)).body();
  const letter = body && keptLetterOf(parsedOfKept(messageId, body));
  return letter ? frameworksOf(messageOfKept(letter)) : [];
}

/** Without statistics, any consumer may hold a message. */
async function mayHoldMessages({ survey, connection }: Look, queue: string): Promise<boolean> {
  const { statistics } = survey.queues.get(queue) ?? {};
  const counts = await readQueue(connection, queue).catch(unlessRefused);
  if (counts === 'refused') return !statistics || statistics.ready + statistics.unacknowledged > 0;
  return counts.ready + (statistics?.unacknowledged ?? counts.consumers) > 0;
}

/** `kinds` are those of the virtual host. */
export async function findExchangeUser(pool: Pool, look: Look, kinds: readonly string[]) {
  const bindings = [...look.survey.exchanges].flatMap(([name, { bindings }]) =>
    isRedriveExchange(name) ? bindings : [],
  );
  const queues = bindings.flatMap(({ destination, isToQueue }) => (isToQueue ? destination : []));
  for (const [queue, messageId] of await readLastSentTo(pool, kinds, queues)) {
    const framework = (await frameworksOfLetter(pool, messageId)).find((one) => one.retriesThroughExchange);
    if (framework && (await mayHoldMessages(look, queue))) return { queue, framework: framework.name };
  }
  return undefined;
}
