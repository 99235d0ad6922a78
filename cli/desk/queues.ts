// Lists and chooses the queues of other programs.
import type { QueueQuery } from '../../apis/web/desk/queue-choice.ts';
import type { Queue } from '../../apis/web/desk/queue-schema.ts';
import { DEATHS } from '../../messages/foreign-death.ts';
import { listOf } from '../../rabbitmq/hazards/hazard.ts';
import type { ListOptions } from '../web-command.ts';
import { type Listed, mistake, printList } from '../api-client/lists.ts';
import type { Terminal } from '../api-client/terminal.ts';
import { ago, type Column, number } from '../api-client/text.ts';

export const QUEUE_COLUMNS: Column<Queue>[] = [
  { title: 'queue', of: ({ queue }) => queue },
  { title: 'team', of: ({ teams }) => teams && (teams.join(', ') || '(none)'), isOptional: true },
  { title: 'dead', of: ({ dead }) => dead },
  { title: 'since', of: ({ first_died_at: at }) => at && ago(at), isRight: true, isOptional: true },
  { title: 'retrying', of: ({ retrying }) => retrying },
  {
    title: 'retries not seen again',
    of: ({ retries: { succeeded, failed } }) =>
      succeeded + failed > 0 ? `${number(succeeded)} of ${number(succeeded + failed)}` : '',
    isRight: true,
    isOptional: true,
  },
  { title: 'consumers', of: ({ consumers }) => consumers, isRight: true },
  {
    title: 'why',
    of: ({ deaths, known, unknown_fates: unknown, hazards, retry_state: state, retry_control: control }) =>
      [
        ...(control ? [`retries ${state}`] : []),
        ...deaths.map(({ death, count }) => `${DEATHS[death]} ${number(count)}`),
        ...(known ? [`known ${number(known)}`] : []),
        ...(unknown ? [`fate unknown ${number(unknown)}`] : []),
        ...hazards.flatMap(({ verdict, text }) => (verdict === 'go on' ? [] : text)),
      ].join(', '),
    isText: true,
    isOptional: true,
  },
];

export async function readQueues({ web }: Terminal, limit: number, chosen: QueueQuery = {}): Promise<Listed<Queue>> {
  const { queues } = await web.get<{ queues: Queue[] }>('/v0/queues', chosen);
  return { rows: queues.slice(0, limit), more: queues.length > limit };
}

function refusalOfName(name: string, queues: readonly Queue[]): Error {
  const feeders = queues.flatMap(({ queue, dead_letter_queues: fed }) => (fed.includes(name) ? queue : []));
  if (feeders.length > 0)
    return mistake(
      `${name} is a dead-letter queue. --queue takes the queue in which the letters died: ${listOf(feeders)}`,
    );
  const elsewhere = queues.flatMap(({ queue }) => (queue.startsWith(`${name}@`) ? queue : []));
  if (elsewhere.length > 0) return mistake(`Add the virtual host to the name of the queue: ${listOf(elsewhere)}`);
  return mistake(
    `We have no dead letters of queue ${name}, and don't watch it.${name.includes('@') ? ' In the virtual host of RABBITMQ_URL, leave out the @.' : ''} "order-ingestion dead-letters queues" lists the queues.`,
  );
}

/**
 * Turns the values of `--queue` into parameters of the API. A value with `*` is a pattern, unless a queue has exactly this name. Rejects
 * if a value matches no queue, because a misspelled one would look like a queue without dead letters. The list lacks a deleted queue
 * that only has discarded or sent letters, so pass `mayBeUnlisted` to select those.
 */
export async function chooseQueues(
  terminal: Terminal,
  given: string | string[] = [],
  { mayBeUnlisted = false } = {},
): Promise<QueueQuery> {
  const values = [...new Set([given].flat())];
  if (values.length === 0) return {};
  const { rows: queues } = await readQueues(terminal, Infinity);
  const isListed = (name: string) => queues.some(({ queue }) => queue === name);
  const patterns = values.filter((value) => value.includes('*') && !isListed(value));
  const names = values.filter((value) => !patterns.includes(value));
  if (!mayBeUnlisted) {
    for (const name of names) if (!isListed(name)) throw refusalOfName(name, queues);
    for (const pattern of patterns)
      if ((await readQueues(terminal, 1, { queue_patterns: [pattern] })).rows.length === 0)
        throw mistake(`No queue matches ${pattern}. "order-ingestion dead-letters queues" lists the queues.`);
  }
  const [only] = names;
  if (only !== undefined && values.length === 1) return { queue: only };
  return { ...(names.length > 0 && { queues: names }), ...(patterns.length > 0 && { queue_patterns: patterns }) };
}

export const listQueues = async (
  terminal: Terminal,
  { limit, queue }: ListOptions & { queue?: string[] },
): Promise<number> =>
  printList(terminal, await readQueues(terminal, limit, await chooseQueues(terminal, queue)), {
    field: 'queues',
    columns: QUEUE_COLUMNS,
    none: 'We read no dead-letter queue of another program.',
  });
