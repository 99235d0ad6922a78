// Gathers the evidence about the queues of a virtual host. Consumers store it, and other processes only read it.
import { readGivenBackQueues } from '../store/given-back-queues.ts';
import { countDeadBySource, type DeadFromSource } from '../store/counts-by-queue.ts';
import {
  keepOnlyListed,
  noteOtherProtocols,
  noteReaders,
  noteUse,
  readOtherProtocols,
  readSeenQueues,
  type SeenQueue,
} from '../store/seen-queues.ts';
import { readReceivingSources } from '../../db/destination/totals.ts';
import type { Pool } from '../../db/pool.ts';
import { claimsIn, isOfDesk, wasClaimed } from '../../rabbitmq/claims.ts';
import type { Counts } from '../../rabbitmq/count-queues.ts';
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';
import { shareReading } from '../../runtime/abort.ts';
import { hashOfQueue, type Place, sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { candidatesIn } from './candidates.ts';
import { type Evidence, type Polls, weigh } from './evidence.ts';
import type { Selection } from './matches.ts';
import type { EvidenceOf } from './verdict.ts';

/** After we have announced a read, RabbitMQ may count us as a consumer of the queue for this many milliseconds. */
export const OWN_READING_LASTS = 30_000;
/** How often to store that a candidate still has its reader, and how often to forget deleted queues, in milliseconds. */
const REFRESH_INTERVAL = 30_000;
const CLEANUP_INTERVAL = 3_600_000;

const NO_EVIDENCE: Evidence = {
  ...{ readerSeenAgo: undefined, wasUsed: false, mayBePolled: false, canCountReaders: false },
  ...{ hasUnknownConsumer: false, usesOtherProtocol: false },
  ...{ isTaken: false, givenBack: undefined, dead: 0, neverDied: 0, ready: undefined },
};

interface Options extends Pick<Selection, 'desk' | 'patterns'> {
  place: Place;
  /** The pool is undefined if there is no database. All evidence then comes from the broker. */
  pool: Pool | undefined;
  stores: boolean;
}

/** Counts these queues over AMQP. The result omits those that the broker refuses to count. */
export type Count = (queues: readonly string[]) => Promise<ReadonlyMap<string, Counts>>;

const deadByPool = new WeakMap<Pool, () => Promise<Map<string, DeadFromSource>>>();

/** Counts the dead letters of each source. The observers of all virtual hosts share one query. */
function readDead(pool: Pool): Promise<Map<string, DeadFromSource>> {
  const read =
    deadByPool.get(pool) ??
    shareReading(
      () => countDeadBySource(pool),
      (took) => 200 * took,
    );
  deadByPool.set(pool, read);
  return read();
}

export function createObserver({ desk, patterns, place, pool, stores }: Options) {
  const idOf = (name: string) => hashOfQueue(place, name);
  let polls = new Map<string, Polls>();
  let countedAt = new Map<string, number>();
  let cleanedAt = -Infinity;

  /**
   * Chooses the queues to count over AMQP. With statistics, we only count each feeder once, because they may not show a new one yet.
   * Without them, we count all feeders and candidates each time.
   */
  function chooseToCount(survey: Survey, hasReader: (name: string) => boolean): string[] {
    const candidates = candidatesIn(survey, patterns);
    const feeders = candidates.flatMap(({ from }) => from).filter((name) => !hasReader(name));
    const wanted = survey.hasStatistics ? feeders : [...feeders, ...candidates.map(({ queue }) => queue.name)];
    const due = [...new Set(wanted)].filter((name) => {
      // Counting renews a queue's `x-expires`, which must not keep an unused queue alive.
      const interval = survey.hasStatistics ? Infinity : 2 * (survey.queues.get(name)?.expires ?? 0);
      const last = countedAt.get(name);
      return last === undefined || survey.takenAt - last >= interval;
    });
    countedAt = new Map([...countedAt].filter(([name]) => survey.queues.has(name)));
    for (const name of due) countedAt.set(name, survey.takenAt);
    return due;
  }

  async function store(survey: Survey, evidence: Map<string, Evidence>, storedOf: StoredOf, database: Pool) {
    const candidates = new Set(candidatesIn(survey, patterns).map(({ queue }) => queue.name));
    // We store nothing about temporary queues, because programs declare them by the thousand.
    const lasting = [...evidence].filter(([name]) => candidates.has(name) || !isTemporary(survey.queues.get(name)));
    const withReader = lasting.filter(([name, { readerSeenAgo }]) => {
      const storedAgo = storedOf(name)?.readerSeenAgo ?? undefined;
      return readerSeenAgo === 0 && (storedAgo === undefined || (candidates.has(name) && storedAgo > REFRESH_INTERVAL));
    });
    const used = lasting.filter(([name, { wasUsed }]) => wasUsed && !storedOf(name)?.wasUsed);
    const idsOf = (entries: typeof lasting) => entries.map(([name]) => idOf(name));
    await noteReaders(database, idsOf(withReader));
    await noteUse(database, idsOf(used));
    if (survey.takenAt - cleanedAt < CLEANUP_INTERVAL) return;
    await keepOnlyListed(database, idsOf(lasting));
    cleanedAt = survey.takenAt;
  }

  /**
   * Stores which services use AMQP 1.0 or MQTT, because the survey only shows that while they are connected. We skip queues that do not
   * dead-letter.
   */
  async function storeProtocols(survey: Survey, stored: ReadonlySet<string>, database: Pool): Promise<void> {
    const idsWhere = (uses: boolean) =>
      [...survey.queues.values()]
        .filter((queue) => queue.deadLettering && queue.usesOtherProtocol === uses)
        .map(({ name }) => idOf(name))
        .filter((id) => stored.has(id) !== uses);
    await noteOtherProtocols(database, idsWhere(true), idsWhere(false));
  }

  /** Call this once for each survey. Rejects if a server is unavailable. */
  return async (survey: Survey, count: Count): Promise<EvidenceOf> => {
    const ids = new Map([...survey.queues.keys()].map((name) => [name, idOf(name)]));
    const readStored = async (): Promise<StoredOf> => {
      const rows = pool && (await readSeenQueues(pool, [...ids.values()]));
      return (name) => rows?.get(ids.get(name) ?? '');
    };
    let storedOf = await readStored();
    const hasReader = (name: string) =>
      typeof storedOf(name)?.readerSeenAgo === 'number' || Boolean(survey.queues.get(name)?.consumers?.length);
    const toCount = chooseToCount(survey, hasReader);
    const counts = toCount.length > 0 ? await count(toCount) : new Map<string, Counts>();
    // Our readers announce themselves in these rows before they subscribe. We read the rows again, so that they explain any consumer of
    // ours in the counts.
    if (counts.size > 0) storedOf = await readStored();
    const sources = new Set(pool && (await readReceivingSources(pool)));
    const deadBySource = pool && (await readDead(pool));
    const givenBackBySource = pool && (await readGivenBackQueues(pool));
    const otherProtocols = new Set(pool && (await readOtherProtocols(pool)));

    const [evidence, nextPolls] = [new Map<string, Evidence>(), new Map<string, Polls>()];
    for (const [name, queue] of survey.queues) {
      const source = sourceOfQueue(name, place);
      const claims = claimsIn(survey).get(name) ?? [];
      const wasTaken = sources.has(source) || claims.some((one) => isOfDesk(one, desk));
      const givenBack = givenBackBySource?.get(source);
      const isTaken = wasTaken && !givenBack;
      const known = {
        ...{ isTaken, givenBack, stored: storedOf(name), counted: counts.get(name) },
        ...(deadBySource?.get(source) ?? { dead: 0, neverDied: 0 }),
        wasReadByDesk: wasTaken || wasClaimed(survey, name),
        hasRival: claims.some((one) => !isOfDesk(one, desk)),
        usedOtherProtocol: otherProtocols.has(ids.get(name) ?? ''),
      };
      const weighed = weigh(queue, known, survey.takenAt, polls.get(name));
      evidence.set(name, weighed.evidence);
      nextPolls.set(name, weighed.polls);
    }
    if (pool && stores) await store(survey, evidence, storedOf, pool);
    if (pool && stores) await storeProtocols(survey, otherProtocols, pool);
    polls = nextPolls;
    return (name) => evidence.get(name) ?? NO_EVIDENCE;
  };
}

type StoredOf = (queue: string) => SeenQueue | undefined;

const isTemporary = (queue: SurveyedQueue | undefined): boolean =>
  !queue?.deadLettering && (queue?.isExclusive === true || queue?.isAutoDelete === true);
