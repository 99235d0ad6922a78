// Lays out the plan for a virtual host. Its names are other people's text, and must stay text in a terminal and in a shell.
import type { Plan } from '../plugins/preset/desk.ts';
import { listOf } from '../rabbitmq/hazards/hazard.ts';
import { describeAdvice } from './desk-advice.ts';
import { number, plain, section, wrap } from './desk/text.ts';

export function describePlan(plan: Plan & { virtual_host: string }, width: number): string {
  const { virtual_host: vhost, dead_letter_queues: found } = plan;
  const entry = (headline: string, details: readonly string[]) => [
    `  ${plain(headline)}`,
    ...details.flatMap((text) => wrap(`${text}.`, width, '      ')),
  ];
  const listed = (isFree: boolean) =>
    found
      .filter(({ obstacle }) => (obstacle === null) === isFree)
      .flatMap(({ queue, from, messages, obstacle, notes }) =>
        entry(`${queue}: ${number(messages)} ready, from ${listOf(from)}`, obstacle === null ? notes : [obstacle]),
      );
  return [
    ...(found.length === 0 ? [`No queue of virtual host ${plain(vhost)} has a dead-letter queue.`, ''] : []),
    ...section('DEAD-LETTER QUEUES THAT WE CAN TAKE', listed(true)),
    ...section('DEAD-LETTER QUEUES THAT WE WOULD LEAVE ALONE', listed(false)),
    ...describeAdvice(plan, width),
    `Nothing was changed.${found.some(({ obstacle }) => obstacle === null) ? ` To take these queues, add: --take '*' --retry 10s,1m,10m` : ''}`,
  ].join('\n');
}
