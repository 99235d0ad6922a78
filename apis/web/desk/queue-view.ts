// Cuts the list of all queues down to those that a request may see, and has asked for.
import { readRetryControls, type RetryControl } from '../../../desk/store/retry-controls.ts';
import type { Access } from '../../../desk/teams/access.ts';
import { describeHazard, type Hazard, hazard, obstacleIn } from '../../../rabbitmq/hazards/hazard.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import type { DeadLetterQueue, ListedQueue, QueueSurvey } from './queue-list.ts';
import type { Queue } from './queue-schema.ts';

export interface QueueView {
  asOf: string;
  /** Those that need an operator most come first. */
  queues: Queue[];
  /** The dead-letter queues that these feed. */
  deadLetterQueues: ShownDeadLetterQueue[];
}

/** The counts and the hazards of a shared one would tell a member about the queues of other teams. */
type ShownDeadLetterQueue = DeadLetterQueue & { isShared: boolean };

/** Rejects with an `ApiError` if the database is unavailable. */
export type QueueViewReader = (access: Access) => Promise<QueueView>;

export const ASK_GLOBAL_USER = 'Other teams use that queue, too, so ask a global user for the reason';

function hazardsOfReading({ name, hazards, isShared }: ShownDeadLetterQueue): readonly Hazard[] {
  if (!isShared) return hazards;
  const obstacle = obstacleIn(hazards);
  return obstacle ? [hazard(obstacle.verdict, `we do not read queue ${name}`, ASK_GLOBAL_USER)] : [];
}

const has = ({ hazards }: Queue, verdict: string): number => Number(hazards.some((one) => one.verdict === verdict));
const byNeed = (a: Queue, b: Queue): number =>
  has(b, 'refuse') - has(a, 'refuse') ||
  b.dead - a.dead ||
  b.retrying - a.retrying ||
  has(b, 'wait') - has(a, 'wait') ||
  (a.queue < b.queue ? -1 : 1);

function viewOf(all: QueueSurvey, controls: readonly RetryControl[], access: Access, hasTeams: boolean): QueueView {
  const { member } = access;
  const deadLetterQueues = [...all.deadLetterQueues.values()]
    .filter(({ name, fedBy }) => access.has(name) || fedBy.some(access.has))
    .map((one) => ({ ...one, isShared: member !== undefined && !one.fedBy.every(access.has) }));
  const ofReading = new Map(deadLetterQueues.map((one) => [one.name, hazardsOfReading(one)]));
  const behind = deadLetterQueues.flatMap(({ name, backlog, fedBy, isShared }) =>
    backlog && !isShared ? { fedBy, shown: { queue: name, letters: backlog, is_shared: fedBy.length > 1 } } : [],
  );
  const controlOf = new Map(controls.map((one) => [one.queue, one]));

  function shown({ figures, teams, hasRetries, hazards }: ListedQueue): Queue {
    const { queue, dead_letter_queues: fed } = figures;
    const control = controlOf.get(queue);
    const found = [...[queue, ...fed].flatMap((name) => ofReading.get(name) ?? []), ...hazards];
    const distinct = new Map(found.map((one) => [describeHazard(one), one.verdict]));
    const unread = behind.flatMap((one) => (one.fedBy.includes(queue) ? one.shown : []));
    return {
      ...figures,
      ...(unread.length > 0 && { unread }),
      ...(hasTeams && { teams: teams.filter((team) => member?.teams.includes(team) ?? true) }),
      retry_state: control?.state ?? (hasRetries ? 'on' : 'off'),
      ...(control && {
        retry_control: { since: control.since.toISOString(), actor: control.actor, comment: control.comment },
      }),
      hazards: [...distinct].map(([text, verdict]) => ({ verdict, text })),
    };
  }
  const queues = all.queues.filter(({ figures }) => access.has(figures.queue)).map(shown);
  return { asOf: all.asOf, queues: queues.sort(byNeed), deadLetterQueues };
}

/** The controls are not shared between requests, so that an operator sees a pause at once. */
export const createQueueViewReader =
  ({ pool, guard }: Services, list: () => Promise<QueueSurvey>): QueueViewReader =>
  (access) =>
    onDestination(async () => viewOf(await list(), await readRetryControls(pool), access, guard.hasTeams));
