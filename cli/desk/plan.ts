// Prints the plan for a virtual host. Other people choose the names of queues, so we escape them for the terminal and the shell.
import { type ClosedHost, type PlanOfHost, readPlan, readPlans } from '../../desk/plan/read.ts';
import type { Plan } from '../../desk/plan/plan.ts';
import { listOf } from '../../rabbitmq/hazards/hazard.ts';
import { definitionsOf, describeAdvice } from './advice.ts';
import { settingsIn } from './settings.ts';
import { escapedJson, number, plain, section, wrap } from '../api-client/text.ts';
import { print } from '../output.ts';

const NO_STATISTICS =
  'RabbitMQ collects no statistics, so we cannot see a program that polls a queue with basic.get, or one that has stopped. ' +
  'If such a program reads a dead-letter queue, choose patterns that leave it out.';

const canTake = ({ dead_letter_queues: found }: Plan): boolean => found.some(({ obstacle }) => obstacle === null);

interface PlanFlags {
  vhost?: string[];
  json?: true;
  definitions?: true;
}

export async function printPlan(given: NodeJS.ProcessEnv, { vhost, json, definitions }: PlanFlags): Promise<void> {
  const env = settingsIn(given);
  const all = vhost ? await readPlans(env, vhost) : [await readPlan(env)];
  const plans = all.flatMap((one) => ('error' in one ? [] : one));
  if (definitions) {
    for (const one of all)
      if ('error' in one)
        process.stderr.write(`Virtual host ${plain(one.virtual_host)} is left out: ${plain(one.error)}\n`);
    print(escapedJson(definitionsOf(plans), 2));
  } else if (json) print(escapedJson(vhost ? { virtual_hosts: all } : all[0], 2));
  else print(describePlans(all, vhost, widthOfOutput()));
}

export const widthOfOutput = (): number => (process.stdout.isTTY ? process.stdout.columns : Infinity);

export const describeEach = <One extends PlanOfHost>(
  all: readonly (One | ClosedHost)[],
  hasHeadings: boolean,
  width: number,
  describe: (plan: One) => string[],
): string[] =>
  all.flatMap((one) => [
    ...(hasHeadings ? [`== Virtual host ${plain(one.virtual_host)} ==`, ''] : []),
    ...('error' in one ? [...wrap(`We leave it alone: ${one.error}`, width), ''] : describe(one)),
  ]);

function describePlans(
  all: readonly (PlanOfHost | ClosedHost)[],
  patterns: readonly string[] | undefined,
  width: number,
): string {
  const isWorthIt = all.some((one) => !('error' in one) && canTake(one));
  return [
    ...describeEach(all, patterns !== undefined, width, (plan) => [
      ...(plan.dead_letter_queues.length === 0
        ? [`No queue of virtual host ${plain(plan.virtual_host)} has a dead-letter queue.`, '']
        : []),
      ...describePlan(plan, width, 'DEAD-LETTER QUEUES THAT WE CAN TAKE'),
    ]),
    `Nothing was changed.${isWorthIt ? ` To take the dead-letter queues, add: --take '*' --retry 10s,1m,10m` : ''}`,
  ].join('\n');
}

function describePermissions({
  permissions,
  dead_letter_queues: found,
  error_queues: errorQueues,
}: PlanOfHost): string[] {
  const { read_to_sample: toSample, ...least } = permissions;
  const lineOf = ([name, value]: [string, string]) => `  ${name.padEnd(9)}  ${plain(value)}`;
  const forSample = [
    '  To allow "dead-letters explain --sample", which reads live messages, use instead:',
    lineOf(['read', toSample]),
  ];
  const lines = [...Object.entries(least).map(lineOf), ...(toSample === least.read ? [] : forSample)];
  return section(
    'THE LEAST PERMISSIONS THAT A DESK NEEDS FOR THESE QUEUES',
    found.length + errorQueues.length > 0 ? lines : [],
  );
}

/** `title` is that of the queues without an obstacle, and `more` follows the lists of queues. */
export function describePlan(plan: PlanOfHost, width: number, title: string, more: readonly string[] = []): string[] {
  const { dead_letter_queues: found } = plan;
  const entry = (headline: string, details: readonly string[]) => [
    `  ${plain(headline)}`,
    ...details.flatMap((text) => wrap(`${text}.`, width, '      ')),
  ];
  const listed = (isInSection: (queue: Plan['dead_letter_queues'][number]) => boolean) =>
    found
      .filter(isInSection)
      .flatMap(({ queue, from, messages, obstacle, notes }) =>
        entry(
          `${queue}: ${number(messages)} ready${from.length > 0 ? `, from ${listOf(from)}` : ''}`,
          obstacle === null ? notes : [obstacle],
        ),
      );
  return [
    ...section(
      title,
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
    ...more,
    ...(plan.sees_pollers ? [] : [...wrap(NO_STATISTICS, width), '']),
    ...describeAdvice(plan, width),
    ...describePermissions(plan),
  ];
}
