import type { Attempt } from '../../messages/message.ts';
import type { Activities } from './activities.ts';
import type { InTurn } from './attempt.ts';

/** Maximum number of concurrent batches. Each batch waits on disk I/O three times: in the destination, the attempt log and the broker. */
const BATCHES_AT_ONCE = 5;
/** Maximum concurrent transactions per lane. Its share of the connections may allow fewer. */
const COMMITS_AT_ONCE = 3;

/** A batch ends once it has this many follow-ups and awaited messages, so that its transaction stays short. */
const RELATIVES_AT_ONCE = 10_000;

function sizeOfBatch(finished: readonly Attempt[], limit: number): number {
  let relatives = 0;
  const last = finished.findIndex(({ outcome: { followUps, wait } }, n) => {
    relatives += (followUps?.length ?? 0) + (wait?.entries.length ?? 0);
    return relatives >= RELATIVES_AT_ONCE || n + 1 >= limit;
  });
  return last < 0 ? finished.length : last + 1;
}

/** Batches a lane's finished attempts, and decides when to commit each batch. */
export function createCommits(options: {
  /** Settles a batch and publishes its records, tickets and dead letters. Must commit through `inTurn`. */
  conclude: (batch: readonly Attempt[], inTurn: InTurn) => Promise<void>;
  /** Returns the maximum batch size. */
  limit: () => number;
  /** While this returns true, only one batch is in progress at a time. */
  isCareful: () => boolean;
  /** While this returns true, new batches are committed even if earlier batches are still waiting for the broker. */
  isDisconnected: () => boolean;
  /** If true, commits never overlap. */
  isSerial: boolean;
  activities: Activities;
}) {
  const { conclude, limit, isCareful, isSerial, activities } = options;
  let finished: Attempt[] = [];
  let batches = 0;
  /** The running commits. Not a `Set`, because V8 can keep a resized set's deleted entries in memory until the next full garbage collection. */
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
      const batch = finished.slice(0, sizeOfBatch(finished, limit()));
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
    /** Defers batching to the end of this event loop iteration, so that handlers that finish together are settled together. */
    schedule(): void {
      if (isDue) return;
      isDue = true;
      setImmediate(onDue);
    },
    /** True if no attempts are queued and no batch is in progress. */
    isIdle: (): boolean => batches === 0 && finished.length === 0,
  };
}
