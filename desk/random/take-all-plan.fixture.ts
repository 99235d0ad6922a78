// Draws the virtual hosts for `take-all.broker.test.ts`. It never draws a reader that no evidence could show.
import type { Random } from '../../test/faults/random.ts';
import {
  drawQueue,
  drawService,
  hasDelayQueue,
  type QueuePlan,
  type ServicePlan,
  type TeamPlan,
  usesBrokerToFail,
} from './topology-plan.fixture.ts';

/** What the management API shows to the desk. The tag `management` hides the consumers of other users. */
export const VIEWS = ['full statistics', 'no statistics', 'the tag management'] as const;
export type View = (typeof VIEWS)[number];

/** The desk gives each rejected message this many attempts. */
export const ATTEMPTS = 3;
/** The letters of a service die in three groups, and those that succeed at their last attempt are all in the last one. */
const LETTERS = 9;

/** Another program that reads a dead-letter queue. */
export interface ArchivePlan {
  queue: string;
  reads: 'subscribes' | 'polls';
  /** An archive that stops returns at the end, after the desk has restarted. */
  stops: 'never' | 'for the deploy' | 'before the desk starts';
}

/** A team with one service, whose `health` is its state during the deploy. */
export interface SoloTeamPlan extends TeamPlan {
  services: [ServicePlan];
  /** Whether its queues appear after the desk has started. */
  isLate: boolean;
  /** Whether its service has run, but is already down when the desk first starts. */
  isDownAtStart: boolean;
  /** This queue gets each death, too. */
  secondQueue: QueuePlan | undefined;
  archive: ArchivePlan | undefined;
}

export interface WorldPlan {
  view: View;
  /** How the desk ends before it restarts. */
  restart: 'stop' | 'kill';
  teams: SoloTeamPlan[];
  /** These ordinary teams appear one by one. Once the desk has taken the queue of one, it has planned after all earlier changes. */
  sentinels: Record<'start' | 'deploy' | 'restart', SoloTeamPlan>;
}

/** Whether the team has a queue that gets the deaths of its service, and that no other program reads. */
export const isTaken = ({
  services: [service],
  archive,
  secondQueue,
}: Pick<SoloTeamPlan, 'services' | 'archive' | 'secondQueue'>): boolean =>
  usesBrokerToFail(service) && (!archive || secondQueue !== undefined);

function drawArchive(random: Random, queue: string, view: View, isLate: boolean): ArchivePlan {
  // Only the statistics show a poller or a stopped reader. On a busy machine, they can lag for longer than the desk waits at a new queue.
  const showsInStatistics = view !== 'no statistics' && !isLate;
  return {
    queue,
    reads: showsInStatistics && random.chance(0.5) ? 'polls' : 'subscribes',
    stops:
      showsInStatistics && random.chance(0.3) ? 'before the desk starts' : random.oneOf(['never', 'for the deploy']),
  };
}

function drawTeam(random: Random, name: string, view: View): SoloTeamPlan {
  // Retries into a small queue are slow, so these services get the larger limits of teams without the management API.
  const service = { ...drawService(random, `${name}.work`, false), letters: LETTERS };
  // Letters die until the end, so there is no moment after which to bind a bystander.
  if (service.bystander === 'later') service.bystander = 'none';
  if (random.chance(0.4))
    Object.assign(service, { hasTimerQueue: true, exchange: 'default', bystander: 'none', derivesExchange: false });
  const isLate = random.chance(0.25);
  const [hasArchive, hasSecondQueue] = [0.4, 0.25].map((chance) => usesBrokerToFail(service) && random.chance(chance));
  // An archive that stops would delete an auto-delete queue.
  const drawDeadLetterQueue = (suffix: string) =>
    drawQueue(random, `${name}.${suffix}`, random.oneOf(['classic', 'classic', 'quorum']), !hasArchive);
  const deadLetterQueue = drawDeadLetterQueue('dlq');
  const secondQueue = hasSecondQueue ? drawDeadLetterQueue(random.oneOf(['audit', 'trail'])) : undefined;
  const archived = secondQueue ?? deadLetterQueue;
  const archive = hasArchive ? drawArchive(random, archived.name, view, isLate) : undefined;
  // A quorum queue with this flag refuses polls.
  if (archive?.reads === 'polls') delete archived.flags['x-single-active-consumer'];
  const isDownAtStart = !isLate && !archive && service.health === 'down' && random.chance(0.4);
  // Without statistics, the desk counts a queue with `expires` so rarely that it would only see a later consumer after the test.
  if (view === 'no statistics' && (isLate || isDownAtStart))
    for (const queue of [service.queue, deadLetterQueue, secondQueue]) delete queue?.settings.expires;
  const services: [ServicePlan] = [service];
  return {
    ...{ deadLetterQueue, secondQueue, archive, services, isLate, isDownAtStart },
    attempts: isTaken({ services, archive, secondQueue }) ? ATTEMPTS : undefined,
    hasManagement: true,
    returnTo: 'function',
  };
}

type Class = (team: SoloTeamPlan, service: ServicePlan) => boolean;

const isOrdinary: Class = (team, one) => one.failure === 'rejects' && !team.archive && !team.secondQueue;
const deploys: Class = (team, one) => one.health === 'down' && !team.isDownAtStart;
/** Letters keep arriving in the only dead-letter queue while its archive is stopped. */
const hasArchiveThat = (team: SoloTeamPlan, reads: ArchivePlan['reads'], stops: ArchivePlan['stops']) =>
  team.archive?.reads === reads && team.archive.stops === stops && !team.secondQueue;

/** Each virtual host has a team of each of these classes. */
const CLASSES: Record<string, Class> = {
  'a deploy behind a timer queue, with a dead-letter exchange': (team, one) =>
    deploys(team, one) && one.hasTimerQueue === true && isOrdinary(team, one),
  'a deploy behind a timer queue, without a dead-letter exchange': (team, one) =>
    deploys(team, one) && one.hasTimerQueue === true && one.failure === 'parks',
  'a stopped service behind a timer queue, with a dead-letter exchange': (team, one) =>
    team.isDownAtStart && one.hasTimerQueue === true && isOrdinary(team, one),
  'a stopped service behind a timer queue, without a dead-letter exchange': (team, one) =>
    team.isDownAtStart && one.hasTimerQueue === true && one.failure === 'parks',
  'a running service with a backlog behind a timer queue': (_, one) =>
    one.health === 'slow' && one.hasTimerQueue === true,
  'a service that is down and has a delay queue with a TTL': (_, one) => one.health === 'down' && hasDelayQueue(one),
  'an archive that deploys while the desk restarts': (team) => hasArchiveThat(team, 'subscribes', 'for the deploy'),
  'an archive that appears later': (team) => team.isLate && team.archive !== undefined,
  'a death that reaches two unread queues': (team, one) =>
    one.failure === 'rejects' && team.secondQueue !== undefined && !team.archive,
  'a death whose routing key no binding shows, and that reaches two unread queues': (team, one) =>
    ['fanout', 'headers'].includes(one.exchange) &&
    !('dead-letter-routing-key' in one.queue.settings) &&
    team.secondQueue !== undefined &&
    !team.archive,
  'a death that also reaches the queue of an archive': (team) =>
    team.secondQueue !== undefined && team.archive !== undefined,
};

const CLASSES_WITH_STATISTICS: Record<string, Class> = {
  'a poller that keeps running': (team) => hasArchiveThat(team, 'polls', 'never'),
  'a poller that deploys while the desk restarts': (team) => hasArchiveThat(team, 'polls', 'for the deploy'),
  'an archive that has stopped before the desk starts': (team) =>
    hasArchiveThat(team, 'subscribes', 'before the desk starts'),
};

export const missingClasses = ({ view, teams }: Pick<WorldPlan, 'view' | 'teams'>): string[] =>
  Object.entries({ ...CLASSES, ...(view !== 'no statistics' && CLASSES_WITH_STATISTICS) })
    .filter(([, isOfClass]) => !teams.some((team) => isOfClass(team, team.services[0])))
    .map(([name]) => name);

/** The first teams of a virtual host can be of any class. */
const FREE_TEAMS = 3;
const MAX_DRAWS = 100_000;

function drawSentinel(random: Random, name: string, view: View): SoloTeamPlan {
  for (;;) {
    const team = drawTeam(random, name, view);
    const [service] = team.services;
    if (team.isLate && service.health === 'healthy' && isOrdinary(team, service)) return team;
  }
}

/** Adds teams of missing classes until there are none, or gives up and returns what it has. */
function drawWorld(random: Random, view: View, restart: WorldPlan['restart']): WorldPlan {
  const teams: SoloTeamPlan[] = [];
  const missingWith = (...more: SoloTeamPlan[]) => missingClasses({ view, teams: [...teams, ...more] }).length;
  for (let draws = 0; draws < MAX_DRAWS && missingWith() > 0; draws += 1) {
    const team = drawTeam(random, `team-${String.fromCharCode(97 + teams.length)}`, view);
    if (teams.length < FREE_TEAMS || missingWith(team) < missingWith()) teams.push(team);
  }
  // The desk visits new queues in alphabetical order, so a sentinel comes after any queue that it takes by mistake.
  const sentinel = (step: string) => drawSentinel(random, `watch-${step}`, view);
  const sentinels = { start: sentinel('start'), deploy: sentinel('deploy'), restart: sentinel('restart') };
  return { view, restart, teams, sentinels };
}

/** Draws one virtual host for each view. At least one desk is stopped, and at least one is killed. */
export function drawWorlds(random: Random): WorldPlan[] {
  const restarts = random.shuffle<WorldPlan['restart']>(['stop', 'kill', random.oneOf(['stop', 'kill'])]);
  return VIEWS.map((view, n) => drawWorld(random, view, restarts[n] ?? 'kill'));
}
