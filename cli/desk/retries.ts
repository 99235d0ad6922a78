// Implements the command `retries`.
import type { Queue } from '../../apis/web/desk/queue-schema.ts';
import type { RetriesChanged } from '../../apis/web/desk/retries.ts';
import type { RetryChange } from '../../desk/store/retry-controls.ts';
import { counted } from '../../runtime/progress.ts';
import { shellWord } from '../../runtime/shell.ts';
import { EXIT } from '../api-client/client.ts';
import { printList } from '../api-client/lists.ts';
import type { Terminal } from '../api-client/terminal.ts';
import { ago, type Column } from '../api-client/text.ts';
import type { ListOptions, WebOptions } from '../web-command.ts';
import { chooseQueues, readQueues } from './queues.ts';

export interface RetryOptions extends WebOptions {
  queue: string[];
  comment?: string;
}

const COLUMNS: Column<Queue>[] = [
  { title: 'queue', of: ({ queue }) => queue },
  { title: 'retries', of: ({ retry_state: state }) => state },
  { title: 'retrying', of: ({ retrying }) => retrying },
  {
    title: 'since',
    of: ({ retry_control: control }) => control && ago(control.since),
    isRight: true,
    isOptional: true,
  },
  { title: 'by', of: ({ retry_control: control }) => control?.actor, isOptional: true },
  { title: 'comment', of: ({ retry_control: control }) => control?.comment, isText: true, isOptional: true },
];

/** A forgotten pause comes first. */
const byNeed = (a: Queue, b: Queue): number =>
  Number(Boolean(b.retry_control)) - Number(Boolean(a.retry_control)) ||
  b.retrying - a.retrying ||
  (a.queue < b.queue ? -1 : 1);

export async function listRetries(terminal: Terminal, { queue, limit }: ListOptions & { queue?: string[] }) {
  const { rows } = await readQueues(terminal, Infinity, await chooseQueues(terminal, queue));
  const listed = { rows: rows.toSorted(byNeed).slice(0, limit), more: rows.length > limit };
  return printList(terminal, listed, { field: 'queues', columns: COLUMNS, none: 'There are no queues.' });
}

const DONE: Record<RetryChange, [changed: string, unchanged: string]> = {
  pause: ['Paused the retries of', 'were already paused'],
  stop: ['Stopped the retries of', 'were already stopped'],
  resume: ['Resumed the retries of', 'were neither paused nor stopped'],
};

export async function changeRetries(terminal: Terminal, change: RetryChange, options: RetryOptions): Promise<number> {
  const { queue, comment } = options;
  const command = { ...(await chooseQueues(terminal, queue)), comment };
  const answer = await terminal.web.post<RetriesChanged>(`/v0/retries/${change}`, command);
  const { changed, unchanged, dead } = answer;
  const flags = queue.map((name) => `--queue ${shellWord(name)}`).join(' ');
  terminal.print(answer, () => [
    ...(changed.length > 0 ? [`${DONE[change][0]} ${changed.join(', ')}.`] : []),
    ...(unchanged.length > 0 ? [`The retries of ${unchanged.join(', ')} ${DONE[change][1]}.`] : []),
    ...(change === 'stop'
      ? [`${counted(dead, 'waiting retry has', 'waiting retries have')} become dead letters.`]
      : []),
    ...(change === 'resume' ? [] : [`To continue them: ${terminal.command(`retries resume ${flags}`)}`]),
  ]);
  return EXIT.ok;
}
