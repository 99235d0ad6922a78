// Lays out the queues that lose messages, and the policies for them. Their names must stay text in a terminal and in a shell.
import type { Fix, Plan } from '../plugins/preset/desk.ts';
import { shellWord } from '../runtime/shell.ts';
import { escapedJson, plain, section, wrap } from './desk/text.ts';

const FILLED_BY_PROGRAM =
  'If a program puts its failed messages into one of these itself, that queue needs no policy. Take it with --take and its exact name.';

export function describeAdvice(plan: Plan & { virtual_host: string }, width: number): string[] {
  const { virtual_host: vhost, losing, fix } = plan;
  return [
    ...section(
      'QUEUES THAT LOSE REJECTED MESSAGES',
      losing.flatMap(({ queue, why }) => wrap(`${queue}: ${why}.`, width, '  ')),
    ),
    ...(losing.length > 0 ? [...wrap(FILLED_BY_PROGRAM, width), ''] : []),
    ...(fix ? describeFix(fix, vhost, width) : []),
  ];
}

function describeFix({ queue, policies }: Fix, vhost: string, width: number): string[] {
  const commands = policies.flatMap(({ name, pattern, priority, definition, extends: current }) => [
    ...(current === null
      ? []
      : [`  # This repeats policy ${plain(current)}. If you change that one, change this one, too.`]),
    `  rabbitmqctl set_policy --vhost=${shellWord(vhost)} --apply-to=queues --priority=${priority} ${[name, pattern, escapedJson(definition)].map(shellWord).join(' ')}`,
  ]);
  const lead =
    `To give a dead-letter exchange to those that have none, declare a durable queue ${queue}, and then set these policies. ` +
    'Messages that expire or overflow then go there, too.';
  return [...wrap(lead, width), ...commands, ''];
}
