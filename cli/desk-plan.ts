// Lays out the plan for a virtual host. Its names are other people's text, and must stay text in a terminal and in a shell.
import type { Plan } from '../plugins/preset/desk.ts';
import { listOf } from '../rabbitmq/hazards/hazard.ts';
import { describeAdvice } from './desk-advice.ts';
import { number, plain, section, wrap } from './desk/text.ts';

const NO_STATISTICS =
  'RabbitMQ collects no statistics, so we cannot see a program that polls a queue with basic.get, or one that has stopped. ' +
  'If such a program reads a dead-letter queue, choose patterns that leave it out.';

export function describePlan(plan: Plan & { virtual_host: string }, width: number): string {
  const { virtual_host: vhost, dead_letter_queues: found } = plan;
  const entry = (headline: string, details: readonly string[]) => [
    `  ${plain(headline)}`,
    ...details.flatMap((text) => wrap(`${text}.`, width, '      ')),
  ];
  const listed = (isInSection: (queue: Plan['dead_letter_queues'][number]) => boolean) =>
    found
      .filter(isInSection)
      .flatMap(({ queue, from, messages, obstacle, notes }) =>
        entry(`${queue}: ${number(messages)} ready, from ${listOf(from)}`, obstacle === null ? notes : [obstacle]),
      );
  return [
    ...(found.length === 0 ? [`No queue of virtual host ${plain(vhost)} has a dead-letter queue.`, ''] : []),
    ...section(
      'DEAD-LETTER QUEUES THAT WE CAN TAKE',
      listed(({ obstacle }) => obstacle === null),
    ),
    ...section(
      'QUEUES THAT WE ONLY TAKE BY THEIR EXACT NAME',
      listed((one) => one.needs_answer),
    ),
    ...section(
      'QUEUES THAT WE WOULD LEAVE ALONE',
      listed((one) => one.obstacle !== null && !one.needs_answer),
    ),
    ...(plan.sees_pollers ? [] : [...wrap(NO_STATISTICS, width), '']),
    ...describeAdvice(plan, width),
    `Nothing was changed.${found.some(({ obstacle }) => obstacle === null) ? ` To take the dead-letter queues, add: --take '*' --retry 10s,1m,10m` : ''}`,
  ].join('\n');
}
