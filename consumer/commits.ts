import { CONNECTIONS } from '../db/pool.ts';
import type { Attempt } from '../messages/message.ts';
import type { Activities } from './activities.ts';
import type { InTurn } from './attempt.ts';

/** The limit on concurrent batches. A batch waits for the disk three times: in the destination database, the attempt log and the broker. */
const BATCHES_AT_ONCE = 5;
/** The limit on concurrent transactions. Lanes share a pool, and a single lane whose table is locked has to leave two connections to the others. */
const COMMITS_AT_ONCE = CONNECTIONS - 2;

/** Collects the finished attempts of a lane into batches, and decides when each batch is committed. */
export function createCommits(options: {
  /** Concludes a batch. It has to make its commit through `inTurn`. */
  conclude: (batch: readonly Attempt[], inTurn: InTurn) => Promise<void>;
  /** Returns the largest size of a batch. */
  limit: () => number;
  /** While this returns true, only one batch is in progress at a time. */
  isCareful: () => boolean;
  /** While this returns true, earlier batches may be waiting for the broker, and the next one is committed regardless. */
  isDisconnected: () => boolean;
  /** If true, commits never overlap. */
  isSerial: boolean;
  activities: Activities;
}) {
  const { conclude, limit, isCareful, isSerial, activities } = options;
  let finished: Attempt[] = [];
  let batches = 0;
  /** Not a `Set`: its outgrown tables refer to each other, which keeps deleted entries alive until the next full garbage collection. */
  let commits: readonly Promise<void>[] = [];
  let isDue = false;

  const mayCommit = () =>
    commits.length === 0 || (!isSerial && commits.length < COMMITS_AT_ONCE && finished.length >= limit());
  const mayBegin = () => {
    if (options.isDisconnected()) return commits.length === 0;
    return isCareful() ? batches === 0 : batches < BATCHES_AT_ONCE && mayCommit();
  };

  const inTurn: InTurn = async (commit) => {
    const committing = commit(commits.length > 0 ? Promise.all(commits) : undefined);
    const remove = () => void (commits = commits.filter((other) => other !== ended));
    const ended: Promise<void> = committing.then(remove, remove);
    commits = [...commits, ended];
    const settled = await committing;
    beginBatches();
    return settled;
  };

  function beginBatches(): void {
    while (finished.length > 0 && !activities.hasFailed() && mayBegin()) {
      const batch = finished.slice(0, limit());
      finished = finished.slice(batch.length);
      batches += 1;
      activities.run(
        conclude(batch, inTurn).finally(() => {
          batches -= 1;
          beginBatches();
        }),
      );
    }
  }

  function onDue(): void {
    isDue = false;
    beginBatches();
  }

  return {
    add: (attempt: Attempt): void => void finished.push(attempt),
    /** Begins the next batches after this turn of the event loop, so that handlers that end in the same turn are settled together. */
    schedule(): void {
      if (isDue) return;
      isDue = true;
      setImmediate(onDue);
    },
    /** True if no attempt waits and no batch is in progress. */
    isIdle: (): boolean => batches === 0 && finished.length === 0,
  };
}
