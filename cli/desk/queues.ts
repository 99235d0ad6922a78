// Lists the queues of other programs, for `dead-letters queues` and `status`.
import type { Queue } from '../../apis/web/desk/queues.ts';
import { DEATHS } from '../../messages/foreign-death.ts';
import type { ListOptions } from '../web-command.ts';
import { type Listed, printList } from '../api-client/lists.ts';
import type { Terminal } from '../api-client/terminal.ts';
import { ago, type Column, number } from '../api-client/text.ts';

export const QUEUE_COLUMNS: Column<Queue>[] = [
  { title: 'queue', of: ({ queue }) => queue },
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
    of: ({ deaths, unknown_fates: unknown, hazards }) =>
      [
        ...deaths.map(({ death, count }) => `${DEATHS[death]} ${number(count)}`),
        ...(unknown ? [`fate unknown ${number(unknown)}`] : []),
        ...hazards.flatMap(({ verdict, text }) => (verdict === 'go on' ? [] : text)),
      ].join(', '),
    isText: true,
    isOptional: true,
  },
];

export async function readQueues({ web }: Terminal, limit: number): Promise<Listed<Queue>> {
  const { queues } = await web.get<{ queues: Queue[] }>('/v0/queues');
  return { rows: queues.slice(0, limit), more: queues.length > limit };
}

export const listQueues = async (terminal: Terminal, { limit }: ListOptions): Promise<number> =>
  printList(terminal, await readQueues(terminal, limit), {
    field: 'queues',
    columns: QUEUE_COLUMNS,
    none: 'We read no dead-letter queue of another program.',
  });
