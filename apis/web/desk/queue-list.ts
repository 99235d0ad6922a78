// Reads the figures of all queues of other programs. All callers share this list, and `queue-view.ts` cuts it down for each.
import { countDeadByQueue, countRetriesByQueue } from '../../../desk/store/counts-by-queue.ts';
import { learnVirtualHosts } from '../../../desk/store/origins.ts';
import { readRetryControls } from '../../../desk/store/retry-controls.ts';
import type { Ownership } from '../../../desk/teams/ownership.ts';
import { namesOfForeign } from '../../../messages/message-kind.ts';
import { retriesIn } from '../../../messages/retry-rules.ts';
import type { Hazard } from '../../../rabbitmq/hazards/hazard.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { groupedBy, sumOf } from '../by-kind.ts';
import type { WebPart } from '../plugin.ts';
import type { Services } from '../services.ts';
import type { Health } from '../status/facts.ts';
import { isBrokerDown } from '../status/outage.ts';
import { withoutCounts } from './describe.ts';
import type { Queue } from './queue-schema.ts';

/** How far back the outcomes of retries are counted, in milliseconds. */
const RETRY_WINDOW = 86_400_000;

export interface ListedQueue {
  figures: Omit<Queue, 'hazards' | 'teams' | 'retry_state' | 'retry_control' | 'unread'>;
  teams: readonly string[];
  /** Whether the config gives it retries. */
  hasRetries: boolean;
  /** The hazards of sending letters back to it. */
  hazards: readonly Hazard[];
}

/** A queue that we read, or should read. */
export interface DeadLetterQueue {
  name: string;
  source: string;
  hazards: readonly Hazard[];
  /** How many letters are ready in it. Null if we cannot count them. */
  backlog: number | null;
  /** The queues that feed it, and those in which its letters have died. If there are none, it is the queue itself. */
  fedBy: readonly string[];
}

export interface QueueSurvey {
  asOf: string;
  queues: readonly ListedQueue[];
  deadLetterQueues: ReadonlyMap<string, DeadLetterQueue>;
}

type Read = Omit<DeadLetterQueue, 'fedBy'>;

function withFeeders(read: readonly Read[], queues: readonly ListedQueue[], { places }: Ownership) {
  const ways = queues.flatMap(({ figures }) => figures.dead_letter_queues.map((name) => ({ name, ...figures })));
  const feeders = new Map(groupedBy(ways, ({ name }) => name));
  const placesOf = new Map(groupedBy(places, ({ source }) => source));
  return read.map((one): DeadLetterQueue => {
    const fedBy = [...(feeders.get(one.name) ?? []), ...(placesOf.get(one.source) ?? [])].map(({ queue }) => queue);
    return { ...one, fedBy: fedBy.length > 0 ? [...new Set(fedBy)] : [one.name] };
  });
}

/** The returned function rejects if the database is unavailable. */
export function createQueueLister(
  { kinds, deskPool: pool, guard, env }: Services,
  parts: readonly WebPart[],
  readFacts: Health['readFacts'],
): () => Promise<QueueSurvey> {
  const describe = env && parts.map((part) => part.describeQueues?.(kinds, env)).find(Boolean);

  async function read(): Promise<QueueSurvey> {
    await learnVirtualHosts(pool, kinds);
    const [dead, retries, { lanes, balance, unknownFates = [] }] = await Promise.all([
      countDeadByQueue(pool),
      countRetriesByQueue(pool, namesOfForeign(kinds), RETRY_WINDOW),
      readFacts(),
    ]);
    const [controls, ownership] = await Promise.all([readRetryControls(pool), guard.readOwnership()]);
    const read = (balance?.sources ?? []).flatMap(({ source, received }) =>
      (received?.queues ?? []).flatMap(({ name, hazards = [], backlog, sends_back }) =>
        sends_back ? { name, source, hazards, backlog } : [],
      ),
    );
    const deadIn = new Map(groupedBy(dead, ({ queue }) => queue));
    const retriesOf = new Map(retries.map((one) => [one.queue, one]));
    // A queue stays in the list while its retries are paused, even if it has been deleted, so that an operator can resume them.
    const stored = [...new Set([...deadIn.keys(), ...retriesOf.keys(), ...controls.map(({ queue }) => queue)])];
    const facts =
      (await describe?.(
        read.map(({ name }) => name),
        stored,
      )) ?? [];
    const isDown = isBrokerDown({ lanes, balance });
    const factsOf = new Map(facts.map((one) => [one.queue, isDown ? withoutCounts(one) : one]));
    const queues = [...new Set([...stored, ...factsOf.keys()])].map((queue): ListedQueue => {
      const { consumers = null, backlog = null, deadLetterQueues = [], hazards = [] } = factsOf.get(queue) ?? {};
      const { retrying = 0, succeeded = 0, failed = 0 } = retriesOf.get(queue) ?? {};
      const deaths = (deadIn.get(queue) ?? []).toSorted((a, b) => b.letters - a.letters);
      const times = deaths.flatMap((one) => [one.firstDiedAt.toISOString(), one.lastDiedAt.toISOString()]).sort();
      const unknown = unknownFates.find((one) => one.queue === queue);
      const known = sumOf(deaths, 'known');
      const figures = {
        ...{ queue, dead_letter_queues: deadLetterQueues, consumers, backlog, retrying },
        dead: sumOf(deaths, 'letters'),
        ...(known > 0 && { known }),
        ...(unknown && { unknown_fates: unknown.letters }),
        deaths: deaths.map(({ death, letters }) => ({ death, count: letters })),
        first_died_at: times[0] ?? null,
        last_died_at: times.at(-1) ?? null,
        retries: { succeeded, failed },
      };
      const hasRetries = ownership.locate(queue).some((one) => retriesIn(kinds.get(one.kind)?.sendsBack?.retries, one));
      return { figures, teams: ownership.teamsOf(queue), hasRetries, hazards };
    });
    const deadLetterQueues = new Map(withFeeders(read, queues, ownership).map((one) => [one.name, one]));
    return { asOf: new Date().toISOString(), queues, deadLetterQueues };
  }
  // The counts take longer with many letters, so they may use only a fifth of the time.
  return shareReading(read, (took) => 4 * took);
}
