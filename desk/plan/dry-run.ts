// Reads the plans of a config, which say what its patterns would take, and what would become of the letters.
import type { RetryOptions } from '../../messages/kind-options.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { retriesIn } from '../../messages/retry-rules.ts';
import { type Teams, teamsMatching } from '../../messages/teams.ts';
import { matchesQueue } from '../../messages/virtual-hosts.ts';
import { kindIn, queuesOf, type ReadQueue, readQueueOf } from '../../rabbitmq/foreign/queue.ts';
import { queuesIn } from './candidates.ts';
import { brokerIn, chooseVirtualHosts, homeOf, type Look } from './look.ts';
import type { Plan } from './plan.ts';
import { type ClosedHost, lookAtEach, planFor, type PlanOfHost } from './read.ts';
import { selectionOf } from './selection.ts';

/** A queue in which letters would die. An error queue stands for the services that fill it, which we cannot see. */
export interface PlannedService {
  queue: string;
  /** Null if its letters get no retries. */
  retries: RetryOptions | null;
  teams: string[];
}

export interface DryRunOfHost extends PlanOfHost {
  services: PlannedService[];
  /** The dead-letter queues that no pattern matches. */
  unmatched: string[];
}

export interface DryRun {
  virtual_hosts: (DryRunOfHost | ClosedHost)[];
  /** These kinds name one queue, or have a broker of their own. */
  unplanned_kinds: string[];
  /** These patterns of teams match none of the planned queues. */
  unused_patterns: { team: string; pattern: string }[];
}

function servicesOf(plan: Plan, { readerOf }: ReadQueue, { virtualHost }: Look, teams: Teams): PlannedService[] {
  const taken = plan.dead_letter_queues.filter(({ obstacle }) => obstacle === null);
  const services = taken.flatMap(({ queue, from }) =>
    (from.length > 0 ? from : [queue]).map((name): PlannedService => {
      const address = { name, virtualHost };
      return {
        queue: name,
        retries: retriesIn(readerOf(queue)?.sendsBack?.retries, address) ?? null,
        teams: teamsMatching(teams, address),
      };
    }),
  );
  return [...new Map(services.map((one) => [one.queue, one])).values()].sort((a, b) => (a.queue < b.queue ? -1 : 1));
}

function unusedPatterns(teams: Teams, plans: DryRun['virtual_hosts']): DryRun['unused_patterns'] {
  const addresses = plans.flatMap((plan) =>
    'error' in plan ? [] : plan.services.map(({ queue }) => ({ name: queue, virtualHost: plan.virtual_host })),
  );
  const isUnused = (pattern: string) => !addresses.some((address) => matchesQueue(pattern, address));
  return [...teams].flatMap(([team, { queues }]) => queues.filter(isUnused).map((pattern) => ({ team, pattern })));
}

/** Rejects with a `ConfigurationError` if the broker or its management API cannot be used. */
export async function readDryRun(env: NodeJS.ProcessEnv, kinds: Kinds, teams: Teams): Promise<DryRun> {
  const rabbitmq = brokerIn(env);
  const all = queuesOf(kinds, 'dead letters');
  const planned = all.filter(({ queue }) => queue.patterns && queue.url === undefined);
  // One kind for each virtual host is enough, because `readQueueOf` adds the patterns of the other kinds there.
  const kindByHost = new Map<string, AnyKind>();
  for (const { kind, queue } of planned) {
    const { virtualHosts, leave } = queue;
    const names = virtualHosts
      ? await chooseVirtualHosts(env, virtualHosts, { mustMatch: true, leave })
      : [homeOf(rabbitmq)];
    for (const name of names) kindByHost.set(name, kindIn(kinds, kind, name, rabbitmq));
  }

  async function planOf(look: Look): Promise<DryRunOfHost> {
    const read = readQueueOf(kinds, kindByHost.get(look.virtualHost) as AnyKind, rabbitmq);
    const plan = await planFor(look, selectionOf(read, rabbitmq));
    const listed = new Set(plan.dead_letter_queues.map(({ queue }) => queue));
    const others = queuesIn(look.survey).fed.map(({ queue }) => queue.name);
    return {
      ...plan,
      services: servicesOf(plan, read, look, teams),
      unmatched: others.filter((name) => !listed.has(name) && !read.readerOf(name)),
    };
  }
  const plans = await lookAtEach(env, [...kindByHost.keys()].sort(), planOf);
  return {
    virtual_hosts: plans,
    unused_patterns: unusedPatterns(teams, plans),
    unplanned_kinds: all.flatMap((one) => (planned.includes(one) ? [] : one.kind.name)),
  };
}
