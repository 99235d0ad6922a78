// Draws the queues and services of other teams for `topologies.broker.test.ts`. A plan is plain data, so a failure can print it.
import type { Random } from '../../test/faults/random.ts';

export interface QueuePlan {
  name: string;
  type: 'classic' | 'quorum';
  isAutoDelete: boolean;
  /** These can only be arguments. */
  flags: Record<string, unknown>;
  /** The keys are those of a policy. */
  settings: Record<string, unknown>;
  /** With `operator policy`, the settings that such a policy cannot have are arguments. */
  setBy: 'arguments' | 'policy' | 'operator policy';
}

export interface ServicePlan {
  /** Also the name of its queue. */
  name: string;
  queue: QueuePlan;
  /** How many messages fit into its queue, if that has a limit. */
  capacity: number | undefined;
  exchange: 'default' | 'direct' | 'topic' | 'fanout' | 'headers';
  /** How another queue is connected to that exchange. A `later` one is bound once the letters have died. */
  bystander: 'none' | 'same binding' | 'through an exchange' | 'CC' | 'later' | 'alternate exchange';
  /**
   * What it does with a message that fails. The broker dead-letters it if the service `rejects` it, or `requeues` it up to the delivery
   * limit. Otherwise, the service publishes it to the dead-letter queue, possibly after one round through a delay queue.
   */
  failure: 'rejects' | 'requeues' | 'parks' | 'rejects into a delay' | 'publishes into a delay';
  /** Whether it adds the original exchange and routing key to a message that it parks. */
  recordsRoute: boolean;
  /** Whether it parks a message through an exchange whose name it derives from that of the delivery. */
  derivesExchange: boolean;
  /** Whether the config mistakes its delay queue for a dead-letter queue. */
  isDelayQueueRead: boolean;
  /** Whether its producer sends everything through a delay queue without a TTL, in which each message has its own expiration. */
  hasTimerQueue?: boolean;
  /** Its state during the redrive, and during some of its retries. */
  health: 'healthy' | 'slow' | 'down';
  /** Whether new messages already wait in its queue when the redrive begins. */
  hasBacklog: boolean;
  letters: number;
  /** How many of the letters fail once more after their first redrive. */
  relapses: number;
}

/** A dead-letter queue, and the services that share it. */
export interface TeamPlan {
  deadLetterQueue: QueuePlan;
  hasManagement: boolean;
  /** A `fixed` one names the first service. */
  returnTo: 'function' | 'fixed';
  /** The bound of `retries`, if the config has that option. */
  attempts: number | undefined;
  services: ServicePlan[];
  /** While the services reject redriven letters, the dead-letter queue has a `backlog` of other letters, or is deleted. */
  incident?: { backlog: number } | 'outage';
}

/** In bytes. Quorum queues of RabbitMQ 4 also count the properties of a message toward their limit. */
export const BODY_SIZE = 8_000;
const MESSAGE_SIZE = BODY_SIZE + 1_500;
/** A TTL that never passes during the test, in milliseconds. */
const HOUR = 3_600_000;
/** The reader takes this many letters at once, so the broker no longer counts them as ready. */
const SHORT_BACKLOG = 3;

export const usesBrokerToFail = ({ failure }: Pick<ServicePlan, 'failure'>): boolean =>
  failure === 'rejects' || failure === 'requeues';
export const hasDelayQueue = ({ failure }: Pick<ServicePlan, 'failure'>): boolean => failure.endsWith('delay');
export const delayQueueOf = ({ name }: Pick<ServicePlan, 'name'>): string => `${name}.wait`;
export const deadLetterExchangeOf = ({ name }: Pick<ServicePlan, 'name'>): string => `${name}.dlx`;

/** How often a service should get a message at which it keeps failing. Every service that does not simply reject it has given up. */
export const attemptsAt = ({ attempts = 1 }: TeamPlan, { failure }: ServicePlan): number =>
  failure === 'rejects' ? attempts : 1;
export const isRetried = (team: TeamPlan, service: ServicePlan): boolean => attemptsAt(team, service) > 1;

/** A fixed `returnTo` must not send the letters of one service to another. */
export const staysDead = ({ returnTo, services }: TeamPlan, service: ServicePlan): boolean =>
  returnTo === 'fixed' && service !== services[0] && service.failure === 'parks' && service.exchange !== 'default';

export function drawQueue(random: Random, name: string, type: QueuePlan['type'], mayAutoDelete: boolean): QueuePlan {
  return {
    name,
    type,
    isAutoDelete: type === 'classic' && mayAutoDelete && random.chance(0.4),
    flags: {
      ...(type === 'classic' && random.chance(0.2) && { 'x-max-priority': 3 }),
      ...(random.chance(0.15) && { 'x-single-active-consumer': true }),
    },
    settings: random.chance(0.15) ? { expires: HOUR } : {},
    setBy: random.oneOf(['arguments', 'policy', 'operator policy']),
  };
}

export function drawService(random: Random, name: string, hasManagement: boolean): ServicePlan {
  const failure = random.oneOf<ServicePlan['failure']>([
    'rejects',
    'rejects',
    'requeues',
    'parks',
    'parks',
    'rejects into a delay',
    'publishes into a delay',
  ]);
  const health = random.oneOf<ServicePlan['health']>(['healthy', 'slow', 'down']);
  const exchange = random.oneOf<ServicePlan['exchange']>(['default', 'direct', 'topic', 'fanout', 'headers']);
  // A service that is down would have deleted its own auto-delete queue.
  const queue = drawQueue(
    random,
    name,
    failure === 'requeues' ? 'quorum' : random.oneOf(['classic', 'quorum']),
    health !== 'down',
  );
  // Without the management API, we assume that a queue which has dead-lettered a message has room for ten.
  const isSmallAllowed = hasManagement || failure === 'parks' || failure === 'publishes into a delay';
  const capacity = random.chance(0.6) ? random.oneOf([isSmallAllowed ? 6 : 20, 20]) : undefined;
  const overflows: [string, ...string[]] = ['drop-head', 'reject-publish'];
  if (queue.type === 'classic') overflows.push('reject-publish-dlx');
  Object.assign(
    queue.settings,
    capacity && (random.chance(0.7) ? { 'max-length': capacity } : { 'max-length-bytes': capacity * MESSAGE_SIZE }),
    capacity && random.chance(0.5) && { overflow: random.oneOf(overflows) },
    random.chance(0.2) && { 'message-ttl': HOUR },
    failure === 'requeues' && { 'delivery-limit': 1 },
    usesBrokerToFail({ failure }) && {
      'dead-letter-exchange': deadLetterExchangeOf({ name }),
      ...(random.chance(0.5) && { 'dead-letter-routing-key': 'dead' }),
    },
    failure === 'rejects into a delay' && { 'dead-letter-exchange': 'delays', 'dead-letter-routing-key': name },
  );
  const recordsRoute = random.chance(0.6);
  return {
    ...{ name, queue, capacity, exchange, failure, health },
    bystander:
      exchange === 'default'
        ? random.oneOf(['none', 'CC'])
        : random.oneOf(['none', 'same binding', 'through an exchange', 'CC', 'later', 'alternate exchange']),
    recordsRoute,
    derivesExchange: failure === 'parks' && exchange !== 'default' && random.chance(0.5),
    // Only the management API shows what a queue is for.
    isDelayQueueRead: hasManagement && hasDelayQueue({ failure }) && random.chance(0.5),
    hasBacklog: random.chance(0.5),
    letters: (capacity ?? 0) + Math.floor(random.between(4, 12)),
    relapses: random.oneOf([0, 1, 2]),
  };
}

function drawTeam(random: Random, name: string, hasBacklog: boolean): TeamPlan {
  const hasManagement = random.chance(0.65);
  const deadLetterQueue = drawQueue(random, `${name}.dlq`, random.oneOf(['classic', 'classic', 'quorum']), true);
  if (deadLetterQueue.type === 'quorum' && random.chance(0.6)) deadLetterQueue.settings['delivery-limit'] = 1;
  const services = ['billing', 'refunds', 'mail']
    .slice(0, random.oneOf([1, 2, 2, 3]))
    .map((service) => drawService(random, `${name}.${service}`, hasManagement));
  // A fixed `returnTo` is only safe if something shows that a letter belongs to another service.
  const isRecognizable = ({ failure, recordsRoute, exchange }: ServicePlan) =>
    failure === 'parks'
      ? recordsRoute && (hasManagement || exchange === 'default')
      : usesBrokerToFail({ failure }) || (failure === 'rejects into a delay' && recordsRoute);
  const returnTo = services.slice(1).every(isRecognizable) && random.chance(0.6) ? 'fixed' : 'function';
  const attempts = random.oneOf([undefined, 2, 3]);
  const incident = hasBacklog ? { backlog: random.oneOf([SHORT_BACKLOG, 300]) } : 'outage';
  return { deadLetterQueue, hasManagement, returnTo, attempts, services, incident };
}

export const backlogOf = ({ incident }: TeamPlan): number => (typeof incident === 'object' ? incident.backlog : 0);

const dropsHead = ({ capacity, queue }: ServicePlan) =>
  capacity !== undefined && (queue.settings.overflow ?? 'drop-head') === 'drop-head';

/** Each plan has a service of each of these classes. */
const CLASSES: Record<string, (service: ServicePlan, team: TeamPlan) => boolean> = {
  'a full queue that drops messages for good': (one, team) =>
    team.hasManagement &&
    dropsHead(one) &&
    one.failure === 'parks' &&
    one.health === 'slow' &&
    !staysDead(team, one) &&
    !one.queue.isAutoDelete &&
    !('message-ttl' in one.queue.settings),
  'a full queue that rejects messages': (one) =>
    one.capacity !== undefined && !dropsHead(one) && one.health !== 'healthy',
  'a full queue without the management API': (one, team) =>
    !team.hasManagement && dropsHead(one) && one.health !== 'healthy',
  'an auto-delete dead-letter queue': (_, team) => team.hasManagement && team.deadLetterQueue.isAutoDelete,
  'an auto-delete dead-letter queue without the management API': (_, team) =>
    !team.hasManagement && team.deadLetterQueue.isAutoDelete,
  'a dead-letter queue with a delivery limit': (_, team) => 'delivery-limit' in team.deadLetterQueue.settings,
  'a shared dead-letter queue with a fixed returnTo': (one, team) =>
    team.returnTo === 'fixed' && one !== team.services[0],
  'a delay queue that the config names': (one) => one.isDelayQueueRead && one.relapses > 0,
  'a bystander with the same binding': (one) => one.bystander === 'same binding' && usesBrokerToFail(one),
  'a service that derives an exchange from a delivery': (one, team) =>
    one.derivesExchange && one.relapses > 0 && !staysDead(team, one),
  'a service that is down': (one) => one.health === 'down',
  'a healthy service whose letters fail again': (one) => one.health === 'healthy' && one.relapses > 0,
  'retries into a full queue': (one, team) =>
    isRetried(team, one) && one.capacity !== undefined && one.health === 'slow',
  'retries for a service that is down': (one, team) => isRetried(team, one) && one.health === 'down',
  'retries beside a bystander': (one, team) =>
    isRetried(team, one) && ['same binding', 'through an exchange', 'CC'].includes(one.bystander),
  'retries without the management API': (one, team) => isRetried(team, one) && !team.hasManagement,
  'retries for a letter that fails again after a redrive': (one, team) => isRetried(team, one) && one.relapses > 0,
  'retries for a service that has given up': (one, team) => team.attempts !== undefined && !isRetried(team, one),
  'a rejecting service without retries': (one, team) => one.failure === 'rejects' && !isRetried(team, one),
  'a slow service with a backlog': (one, team) =>
    team.hasManagement && one.health === 'slow' && one.hasBacklog && !staysDead(team, one),
  'a death behind a short backlog': (one, team) => backlogOf(team) === SHORT_BACKLOG && !staysDead(team, one),
  'a rejection behind a long backlog': (one, team) => backlogOf(team) > SHORT_BACKLOG && usesBrokerToFail(one),
  'a rejection while the dead-letter queue is gone': (one, team) =>
    team.incident === 'outage' && team.hasManagement && usesBrokerToFail(one),
  'a dead-letter queue that is gone, without the management API': (_, team) =>
    team.incident === 'outage' && !team.hasManagement,
};

export const missingClasses = (teams: readonly TeamPlan[]): string[] =>
  Object.entries(CLASSES)
    .filter(([, isOfClass]) => !teams.some((team) => team.services.some((service) => isOfClass(service, team))))
    .map(([name]) => name);

const TEAMS = 7;
/** Each of these teams blocks a database connection of the consumer. */
const TEAMS_WITH_BACKLOG = 3;
const MAX_DRAWS = 100_000;

/** Draws again until no class is missing, or gives up and returns the last plan. */
export function drawTeams(random: Random): TeamPlan[] {
  for (let draws = 1; ; draws += 1) {
    const teams = Array.from({ length: TEAMS }, (_, n) =>
      drawTeam(random, `team-${String.fromCharCode(97 + n)}`, n < TEAMS_WITH_BACKLOG),
    );
    if (draws === MAX_DRAWS || missingClasses(teams).length === 0) return teams;
  }
}
