// Finds a service that may still need an exchange for sending back. Many services publish their retries or replies to the exchange of a
// delivery, or to a name that they derive from it, and their channel closes if that is missing.
import { setTimeout as sleep } from 'node:timers/promises';
import { readTimeSinceDelivery } from '../store/last-delivery.ts';
import type { Pool } from '../../db/pool.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { isRedriveExchange } from '../../rabbitmq/redrive-exchange.ts';
import { LONGEST_LAG, type SurveyedQueue } from '../../rabbitmq/survey.ts';
import { unlessRefused } from '../../rabbitmq/foreign/inspect.ts';
import { type Look, withSurvey } from '../plan/look.ts';

const usesOurExchange = ({ bindings, deadLettering }: SurveyedQueue): boolean =>
  bindings.some(({ source }) => isRedriveExchange(source)) || isRedriveExchange(deadLettering?.exchange ?? '');

const usersIn = ({ survey }: Look): SurveyedQueue[] => [...survey.queues.values()].filter(usesOurExchange);

/** Without statistics, any consumer may hold a message. */
async function mayHoldMessages({ connection }: Look, { name, statistics }: SurveyedQueue): Promise<boolean> {
  const counts = await readQueue(connection, name).catch(unlessRefused);
  if (counts === 'refused') return !statistics || statistics.ready + statistics.unacknowledged > 0;
  return counts.ready + (statistics?.unacknowledged ?? counts.consumers) > 0;
}

async function findBusyUser(look: Look): Promise<string | undefined> {
  for (const queue of usersIn(look)) if (await mayHoldMessages(look, queue)) return queue.name;
  return undefined;
}

/** Resolves with a queue that uses one of these exchanges, and has ready or unacknowledged messages. `kinds` are those of the virtual host. */
export async function findExchangeUser(pool: Pool, look: Look, kinds: readonly string[]): Promise<string | undefined> {
  const queues = usersIn(look).map(({ name }) => name);
  if (queues.length === 0) return undefined;
  // Only the statistics show unacknowledged messages, so they must be newer than our last letter.
  const lag = LONGEST_LAG - (await readTimeSinceDelivery(pool, kinds, queues));
  await sleep(Math.min(LONGEST_LAG, Math.max(0, lag)));
  return withSurvey(look.env, look.virtualHost, findBusyUser);
}
