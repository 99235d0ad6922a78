// Returns dead and retrying letters to the dead-letter queues that we took them from. A letter is published before it is discarded, so a
// kill loses none, but can repeat one batch.
import { writeAudit } from '../../../db/destination/access/users.ts';
import { readConfigs } from '../../../db/destination/configs.ts';
import { change } from '../../../db/destination/messages/change.ts';
import { selectMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import { giveBack } from '../../../db/destination/messages/transitions.ts';
import { createDestinationPool } from '../../../db/destination/pool.ts';
import { type Pool, relationExists, rowsOf, withClient } from '../../../db/pool.ts';
import { parsedOfKept } from '../../../messages/body.ts';
import { isRunning } from '../../../messages/config-summary.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { type BrokerConnection, replyCodeOf } from '../../../rabbitmq/connection.ts';
import { describeHazard, type Hazard, obstacleIn } from '../../../rabbitmq/hazards/hazard.ts';
import { type Returning, returningHazards } from '../../../rabbitmq/hazards/returning.ts';
import { readQueue } from '../../../rabbitmq/management.ts';
import { headerValueOf, joinProperties, splitProperties } from '../../../rabbitmq/raw-properties.ts';
import type { Survey } from '../../../rabbitmq/survey.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import { createLogger } from '../../../runtime/logger.ts';
import { withSurvey } from '../plan/read.ts';
import { sourceOfQueue } from '../queue.ts';
import { type KeptLetter, keptLetterOf } from './kept.ts';
import { isDeliveryCount } from './letter.ts';
import { createPublisher, type Publication, type Publisher } from './publish.ts';

/** `refusal` says why the letters of this queue stay with us, and `warning` how the queue may lose them later. */
export interface Return {
  queue: string;
  letters: number;
  refusal?: string | undefined;
  warning?: string | undefined;
}

const AT_ONCE = 100;

/**
 * Calls `confirm` with what would be given back, and goes on if it resolves with true. Resolves with the letters that are still with us.
 * Rejects with a `ConfigurationError` while a consumer of the kind is running, because it would take them again.
 */
export async function giveLettersBack(
  env: NodeJS.ProcessEnv,
  url: string,
  kind: string,
  confirm: (returns: readonly Return[]) => Promise<boolean>,
): Promise<Return[] | undefined> {
  const logger = createLogger('desk', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
  const pool = createDestinationPool(url, { name: 'desk: giving back', logger, max: 1 });
  try {
    if (!(await withClient(pool, (client) => relationExists(client, 'ingestion.messages'))))
      throw new ConfigurationError(
        'This database has no letters, because we have never used it. Check DESTINATION_DATABASE_URL',
      );
    await requireNoConsumer(pool, kind);
    return await withSurvey(env, async (survey, connection) => {
      const planned = [];
      for (const [queue, { ids, bytes }] of await listLetters(pool, kind, survey)) {
        const hazards = await hazardsOf({ name: queue, letters: ids.length, bytes }, survey, connection);
        const [refusal, warning] = [obstacleIn(hazards), hazards[0]].map((one) => one && describeHazard(one));
        planned.push({ queue, ids, letters: ids.length, refusal, warning });
      }
      if (!(await confirm(planned))) return undefined;
      await requireNoConsumer(pool, kind);
      const queues = planned.filter(({ refusal }) => refusal === undefined);
      if (queues.length > 0)
        await writeAudit(pool, { actor: 'desk', action: 'give_back', detail: { kind, queues: queues.length } });
      const publisher = createPublisher(connection);
      for (const one of queues)
        for await (const batch of lettersOf(pool, kind, one.ids)) {
          const refusals = await sendInOrder(publisher, batch, one.queue);
          // A consumer that has started since may have dropped these letters as duplicates, so we must keep them.
          await requireNoConsumer(pool, kind);
          const sent = batch.flatMap(({ row }, n) => (refusals[n] === undefined ? row : []));
          one.letters -= (await change(pool, giveBack, sent)).length;
          one.refusal = refusals.find(Boolean);
          if (one.refusal !== undefined) break;
        }
      return planned.filter(({ letters }) => letters > 0);
    });
  } finally {
    await pool.end();
  }
}

async function requireNoConsumer(pool: Pool, kind: string): Promise<void> {
  const configs = (await readConfigs(pool)).filter((one) => one.role === 'consumer' && isRunning(one));
  if (configs.some(({ kinds }) => kinds.some(({ names }) => names.includes(kind))))
    throw new ConfigurationError(
      'A desk is still running, and would take the letters again. Stop it first. If it was killed, wait a minute',
    );
}

/** A letter with progress has been sent to its service. */
const IS_OURS = `m.kind = $1 and (m.state = 'dead' or m.state = 'waiting' and b.progress is null)`;

/** Returns the IDs of each queue's letters, in the order in which we have read them. Only a queue with a limit on bytes gets their size. */
async function listLetters(pool: Pool, kind: string, { queues }: Survey) {
  const rows = await rowsOf<{ id: string; source: string; isOfOperator: boolean }>(
    pool,
    `select message_id as id, m.source, m.operation is not null as "isOfOperator"
       from ingestion.messages m join ingestion.message_bodies b using (message_id) where ${IS_OURS} order by m.first_seen_at, message_id`,
    [kind],
  );
  const unlimited = [...queues.values()].filter(({ maxBytes }) => maxBytes === undefined);
  const named = new Map(unlimited.map(({ name }) => [sourceOfQueue(name), name]));
  // The source saves us from reading the body, unless an operator may have sent the letter to a service with another dead-letter queue.
  const unclear = rows.flatMap(({ id, source, isOfOperator }) => (isOfOperator || !named.has(source) ? id : []));
  const read = new Map<string, { queue?: string | undefined; size: number }>();
  for await (const batch of lettersOf(pool, kind, unclear))
    for (const { row, letter } of batch) {
      const size = Buffer.byteLength(letter.bytes, 'base64') + Buffer.byteLength(letter.rawProperties, 'base64');
      read.set(row.messageId, { queue: letter.queue, size });
    }
  const listed = new Map<string, { ids: string[]; bytes: number }>();
  for (const { id, source } of rows) {
    const { queue = named.get(source) ?? source, size = 0 } = read.get(id) ?? {};
    const own = listed.get(queue) ?? { ids: [], bytes: 0 };
    own.ids.push(id);
    own.bytes += size;
    listed.set(queue, own);
  }
  return listed;
}

type Batch = { row: KeptMessage; letter: KeptLetter }[];

/** Keeps the order of the IDs. A large letter ends its batch. */
async function* lettersOf(pool: Pool, kind: string, ids: readonly string[]): AsyncGenerator<Batch> {
  const page = `where m.message_id = any ($2::uuid[]) and ${IS_OURS} order by array_position($2, m.message_id)`;
  for (let start = 0; start < ids.length; start += AT_ONCE) {
    const values = [kind, ids.slice(start, start + AT_ONCE)];
    const batch: Batch = [];
    for (const row of await withClient(pool, (client) => selectMessages(client, page, values))) {
      const body = (await withLargeBody(pool, row)).body();
      const letter = body && keptLetterOf(parsedOfKept(row.messageId, body));
      if (letter) batch.push({ row, letter });
      if (row.largeBytes !== undefined) yield batch.splice(0);
    }
    yield batch;
  }
}

async function hazardsOf(
  letters: Omit<Returning, 'ready'>,
  survey: Survey,
  connection: BrokerConnection,
): Promise<Hazard[]> {
  const { maxLength, statistics } = survey.queues.get(letters.name) ?? {};
  const counting = maxLength === undefined ? undefined : readQueue(connection, letters.name);
  const counts = await counting?.catch((error: unknown) => {
    if (replyCodeOf(error) === undefined) throw error;
    return undefined;
  });
  return returningHazards(survey, { ...letters, ready: (counts ?? statistics)?.ready ?? 0 });
}

/** Resolves with a reason for each letter that the broker has not taken. Only messages on the same channel keep their order. */
async function sendInOrder({ publish, isAlone }: Publisher, batch: Batch, queue: string) {
  const sends: Promise<string | undefined>[] = [];
  for (const { letter } of batch) {
    const [message, withoutUser] = publicationsOf(letter, queue);
    const mayOvertake = isAlone(message);
    if (mayOvertake) await Promise.all(sends);
    sends.push(send(publish, message, withoutUser));
    if (mayOvertake) await Promise.all(sends);
  }
  return Promise.all(sends);
}

/** The second one is for a letter whose `user_id` we may not use. */
function publicationsOf(letter: KeptLetter, queue: string): [Publication, Publication | undefined] {
  const { userId, headers = [], ...properties } = splitProperties(Buffer.from(letter.rawProperties, 'base64'));
  // The default exchange would send copies to the queues that `CC` names.
  const kept = headers.flatMap(([name, value]): [string, Buffer][] =>
    isDeliveryCount(name) || name === 'BCC' ? [] : [[name === 'CC' ? 'x-original-CC' : name, value]],
  );
  const body = Buffer.from(letter.bytes, 'base64');
  const having = (more: object) => ({
    ...{ exchange: '', routingKey: queue, body },
    sort: JSON.stringify([queue, 'userId' in more && userId]),
    properties: joinProperties({ ...properties, ...(kept.length > 0 && { headers: kept }), ...more }),
  });
  return [
    having(userId ? { userId } : {}),
    userId && having({ headers: [...kept, ['x-original-user-id', headerValueOf(userId)]] }),
  ];
}

async function send(publish: Publisher['publish'], message: Publication, withoutUser: Publication | undefined) {
  let outcome = await publish(message);
  if (withoutUser && typeof outcome === 'object' && outcome.refusal.includes('user_id property'))
    outcome = await publish(withoutUser);
  if (typeof outcome === 'object') return outcome.refusal;
  return {
    confirmed: undefined,
    rejected: 'it rejects messages, probably because it is full',
    returned: 'it no longer exists',
  }[outcome];
}
