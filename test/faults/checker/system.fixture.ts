import { queryOnce } from '../../harness/databases.ts';
import { logIn } from '../../harness/desk-login.ts';
import { eventually } from '../../harness/eventually.ts';
import { call, createSharedSystem, type SystemUrls } from '../../harness/system.ts';
import { readQueues } from './queues.ts';

/** The rows of each source that succeed, never succeed, and are refused. Two are invalid, and one is refused by the destination. */
export const POSITIVE = 20;
export const NEGATIVE = 5;
export const REFUSED = 3;
export const ROWS = POSITIVE + NEGATIVE + REFUSED;

/** Creates a system whose sources have published all rows, but without a consumer. */
export async function createPublishedSystem() {
  const system = await createSharedSystem({ sources: 2 });
  try {
    // The first consumer creates the queues.
    const consumer = await system.startConsumer();
    await consumer.stop();
    await untilNoConsumers(system);
    for (const index of [0, 1]) {
      const api = await system.embedSource(index);
      await call(api, 'POST', '/v0/insert-data', { positive_inserts: POSITIVE, negative_inserts: NEGATIVE });
      await queryOnce(
        system.urls.sources[index] ?? '',
        `insert into orders (product, price, security_check)
         values (' ', 1, true), ('a price of nothing', 0, true), ('a price beyond endput', 1e13, true)`,
      );
      await call(api, 'POST', '/v0/process/run?wait=true');
    }
  } catch (error) {
    await system.stop();
    throw error;
  }
  return system;
}
export type PublishedSystem = Awaited<ReturnType<typeof createPublishedSystem>>;

/**
 * Processes all messages. Then an operator redrives a dead letter, which dies again, edits one, which is stored, discards one, and
 * discards, restores and redrives another one. Stops all processes at the end, so that nothing changes any more.
 */
export async function doTheWork(system: PublishedSystem): Promise<void> {
  const consumer = await system.startConsumer();
  const storefront = await system.startStorefront();
  await system.untilBalanced();
  const { token } = await logIn(storefront);
  const order = async (act: string, body: object) => {
    const { status, body: answer } = await call(storefront, 'POST', `/v0/dead-letters/${act}`, body, token);
    if (status !== 202) throw new Error(`${act}: ${status} ${JSON.stringify(answer)}`);
    await eventually(async () => {
      const open = await system.endput(
        `select from operations where state <> 'done' union all select from messages where state = 'waiting'`,
      );
      if (open.length > 0) throw new Error(`${act} is not finished`);
    });
  };
  const letters = await system.endput<{ id: string; body: string }>(
    `select message_id as id, convert_from(body, 'UTF8') as body from messages join message_bodies using (message_id)
      where reason = 'attempts_exhausted' order by message_id limit 4`,
  );
  const [redriven = '', edited = '', discarded = '', restored = ''] = letters.map(({ id }) => id);
  const body = JSON.parse(letters[1]?.body ?? '{}') as { processing?: object };
  await order('redrive', { selection: { message_ids: [redriven] } });
  await order(`${edited}/edit`, { cycle: 0, body: { ...body, processing: { processing_times: 1 } } });
  await order('discard', { selection: { message_ids: [discarded, restored] }, reason: 'a test' });
  await order('restore', { selection: { message_ids: [restored] } });
  await order('redrive', { selection: { message_ids: [restored] } });
  await Promise.all([consumer.stop(), storefront.stop()]);
}

/** The checker's arguments for the stores of a system. */
export function whereabouts({
  urls,
  systemName,
}: {
  urls: SystemUrls;
  systemName: (index: number) => string;
}): string[] {
  return [
    ...urls.sources.flatMap((url, index) => ['--source', `${systemName(index)}=${url}`]),
    ...['--endput', urls.endput, '--attempt-log', urls.attemptLog, '--attempt-log-ttl', '1h'],
    ...['--rabbitmq', urls.rabbitmq, '--management', urls.management],
  ];
}

/** Resolves when the broker has noticed that all consumers have stopped. From then on, the checker ignores its outdated statistics. */
export const untilNoConsumers = ({ urls }: { urls: SystemUrls }): Promise<void> =>
  eventually(async () => {
    const queues = await readQueues({ url: urls.rabbitmq, managementUrl: urls.management });
    for (const [name, { consumers }] of Object.entries(queues))
      if (consumers > 0) throw new Error(`${name} still has ${consumers} consumers`);
  });

/** Checks only once. Use it after `untilNoConsumers`, or inside `eventually`. */
export const SETTLED_ONCE = ['--settled', '--again-after', '0s'];
