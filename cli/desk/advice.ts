// Prints the queues that lose messages, and the policies that would fix them. Other people choose the names of queues, so we escape them
// for the terminal and the shell.
import type { Fix } from '../../desk/plan/policies.ts';
import type { Plan } from '../../desk/plan/plan.ts';
import { shellWord } from '../../runtime/shell.ts';
import { escapedJson, number, plain, section, wrap } from '../api-client/text.ts';

const FILLED_BY_PROGRAM =
  'If a program puts its failed messages into one of these itself, that queue needs no policy. Take it with --take and its exact name.';
const ERROR_QUEUES =
  "These look like error queues, and we see no consumer, so they need no policy. If one is a stopped service's queue, start that " +
  'service, and run this command again.';

export function describeAdvice(plan: Plan & { virtual_host: string }, width: number): string[] {
  const { virtual_host: vhost, losing, advice, error_queues: errorQueues, fix } = plan;
  return [
    ...describeErrorQueues(errorQueues, width),
    ...section(
      'QUEUES WHOSE FRAMEWORK HANDLES FAILURES ITSELF',
      advice.flatMap(({ queue, text }) => wrap(`${queue}: ${text}.`, width, '  ')),
    ),
    ...section(
      'QUEUES THAT LOSE REJECTED MESSAGES',
      losing.flatMap(({ queue, why }) => wrap(`${queue}: ${why}.`, width, '  ')),
    ),
    ...(losing.length > 0 ? [...wrap(FILLED_BY_PROGRAM, width), ''] : []),
    ...(fix ? describeFix(fix, vhost, width) : []),
  ];
}

function describeErrorQueues(queues: Plan['error_queues'], width: number): string[] {
  if (queues.length === 0) return [];
  const patterns = new Set(queues.flatMap(({ take, obstacle }) => (obstacle === null ? take : [])));
  const flags = [...patterns].map((pattern) => `--take ${shellWord(pattern)}`).join(' ');
  return [
    ...section(
      'QUEUES THAT A PROGRAM MAY FILL WITH ITS FAILED MESSAGES',
      queues.flatMap(({ queue, messages, obstacle }) => [
        `  ${plain(queue)}: ${number(messages)} ready`,
        ...(obstacle === null ? [] : wrap(`${obstacle}.`, width, '      ')),
      ]),
    ),
    ...wrap(`${ERROR_QUEUES}${flags && ' To take them, add:'}`, width),
    ...(flags ? [`  ${flags}`] : []),
    '',
  ];
}

function describeFix({ queue, queue_exists: exists, policies }: Fix, vhost: string, width: number): string[] {
  const commands = policies.flatMap(({ name, pattern, priority, definition, extends: current }) => [
    ...(current === null
      ? []
      : [`  # This repeats policy ${plain(current)}. If you change that one, change this one, too.`]),
    `  rabbitmqctl set_policy --vhost=${shellWord(vhost)} --apply-to=queues --priority=${priority} ${[name, pattern, escapedJson(definition)].map(shellWord).join(' ')}`,
  ]);
  const steps = exists
    ? `set these policies, which use the existing queue ${queue}`
    : `declare a durable queue ${queue}, and then set these policies`;
  const lead =
    `To give a dead-letter exchange to those that have none, ${steps}. ` +
    'Messages that expire or overflow then go there, too. Without rabbitmqctl, import the output of --definitions.';
  return [...wrap(lead, width), ...commands, ''];
}

/** Returns the advice in the format that `rabbitmqctl import_definitions` and the management UI read. */
export function definitionsOf(plans: readonly (Plan & { virtual_host: string })[]) {
  const fixes = plans.flatMap(({ virtual_host: vhost, fix }) => (fix ? { ...fix, vhost } : []));
  return {
    queues: fixes.flatMap(({ vhost, queue: name, queue_exists: exists }) =>
      exists ? [] : { vhost, name, durable: true, auto_delete: false, arguments: {} },
    ),
    policies: fixes.flatMap(({ vhost, policies }) =>
      policies.map(({ name, pattern, priority, definition, 'apply-to': applyTo }) => ({
        vhost,
        name,
        pattern,
        'apply-to': applyTo,
        priority,
        definition,
      })),
    ),
  };
}
