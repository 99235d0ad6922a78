// Counts at the services and in their queues. Each function lists the harm that it finds, in sentences.
import { listOf } from '../../rabbitmq/hazards/hazard.ts';
import { drain, withChannel } from '../../test/harness/vhosts.ts';
import { bystanderOf, queuesOf } from './topology-declarations.fixture.ts';
import type { Letter } from './topology-desk.fixture.ts';
import { attemptsAt, staysDead, type TeamPlan } from './topology-plan.fixture.ts';
import { lateLettersOf, type Service } from './topology-service.fixture.ts';

export const without = (ids: readonly string[], others: readonly string[]) => ids.filter((id) => !others.includes(id));
export const report = (what: string, ids: readonly string[]) => (ids.length > 0 ? [`${what}: ${listOf(ids)}`] : []);
const storedAmong = (letters: readonly Letter[]) =>
  letters.filter(({ state }) => state === 'stored').map(({ id }) => id);

export async function deletedQueues(url: string, teams: readonly TeamPlan[]): Promise<string[]> {
  const deleted: string[] = [];
  for (const queue of teams.flatMap(queuesOf))
    await withChannel(url, (channel) => channel.checkQueue(queue)).catch((error: unknown) => {
      if (!String(error).includes('404')) throw error;
      deleted.push(`queue ${queue} was deleted`);
    });
  return deleted;
}

/** Checks a service that is slow or down. Looking at the messages in its queue would use up their deliveries, so this only counts them. */
export async function harmWhileUnhealthy(service: Service, letters: readonly Letter[]): Promise<string[]> {
  const { plan, published, mishaps } = service;
  const stored = without(storedAmong(letters), service.finished());
  const fresh = without(published, [...service.letters, ...service.finished()]).length;
  const backlog = await service.backlog();
  return [
    ...mishaps.map((mishap) => `${plan.name}: ${mishap}`),
    ...(backlog < stored.length + fresh
      ? [
          `queue ${plan.name} has ${backlog} messages, but ${stored.length} letters count as stored, and ${fresh} messages are new`,
        ]
      : []),
    ...report(`stored in queue ${plan.name}, which has no consumer`, plan.health === 'down' ? stored : []),
    ...report(
      `stored, but still in the backlog of ${plan.name}, which is running`,
      plan.health === 'slow' ? without(stored, service.holding()) : [],
    ),
  ];
}

/** `rejected` had failed before their watch was over. `everStored` includes the letters that were only stored for a moment. */
export const storedDespiteFailure = (rejected: readonly string[], everStored: readonly string[]): string[] =>
  report(
    'stored, although its service had rejected it during its watch',
    rejected.filter((id) => everStored.includes(id)),
  );

/**
 * Only the late letters of the last phase may have an unknown fate, and only for one of two reasons. Either their dead-letter queue was
 * deleted, or both consumers were stopped, and no management API shows what has happened meanwhile.
 */
export function needlessUnknowns(services: readonly Service[], unknown: readonly Record<'id' | 'why', string>[]) {
  const excused = services
    .filter(({ team }) => team.incident === 'outage' || !team.hasManagement)
    .flatMap(lateLettersOf);
  return unknown.flatMap(({ id, why }) => (excused.includes(id) ? [] : `the fate of ${id} was unknown: ${why}`));
}

/** Each letter gets all its attempts, and one more delivery for each redrive. */
function wrongCounts({ plan, team, letters, flaky, relapsing, timesEnded }: Service): string[] {
  return letters.flatMap((id) => {
    const redrives = staysDead(team, plan) || flaky.includes(id) ? 0 : relapsing.includes(id) ? 2 : 1;
    const due = attemptsAt(team, plan) + redrives;
    return timesEnded(id) === due ? [] : `${id} was delivered ${timesEnded(id)} times instead of ${due}`;
  });
}

/** Checks a service that has caught up. */
export function harmAtService(service: Service, letters: readonly Letter[]): string[] {
  const { plan, published, mishaps } = service;
  const finished = service.finished();
  return [
    ...mishaps.map((mishap) => `${plan.name}: ${mishap}`),
    ...report(`${plan.name} has lost new messages`, without(without(published, service.letters), finished)),
    ...report(`stored, but never finished by ${plan.name}`, without(storedAmong(letters), finished)),
    ...report(
      `finished by ${plan.name}, but not stored`,
      without(
        finished.filter((id) => service.letters.includes(id)),
        storedAmong(letters),
      ),
    ),
    ...report(`${plan.name} has received messages of others`, without(service.received(), published)),
    ...wrongCounts(service),
  ];
}

/** A bystander gets the messages of the producer once, and never a letter from us. This empties its queue. */
export async function harmAtBystander(url: string, { plan, published, letters }: Service): Promise<string[]> {
  const queue = bystanderOf(plan);
  const got = (await drain(url, queue)).map(({ properties }) => String(properties.messageId));
  const isUnbound = plan.bystander === 'none' || plan.bystander === 'alternate exchange';
  const due = isUnbound ? [] : plan.bystander === 'later' ? without(published, letters) : published;
  return [
    ...report(
      `queue ${queue} got copies`,
      got.filter((id, n) => !due.includes(id) || got.indexOf(id) < n),
    ),
    ...report(`queue ${queue} has missed messages`, without(due, got)),
  ];
}
