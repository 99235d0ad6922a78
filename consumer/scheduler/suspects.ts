// A suspect stays leased while it is in the quarantine, so it keeps its position and its group waits. The lane renews the lease until the
// quarantine's worker has ended. The worker renews it too, to learn whether it is still valid, and releases it.
import type { Lease } from '../../db/destination/scheduler/poll.ts';
import type { Needs } from '../context.ts';
import { isSuspect, type Suspects } from '../quarantine/suspicion.ts';
import { type StartWorker, watchQuarantine, type WatchContext } from '../quarantine/watch.ts';
import { createLeases, type Held, type Leases } from './leases.ts';

/** A child process gets its leases in an environment variable, whose size is limited. */
const LEASES_PER_WORKER = 300;

export interface HandedOver {
  leases: Lease[];
  mayHaveCrashed: boolean;
}

export interface HandOverContext extends WatchContext {
  workerFor: (suspects: HandedOver, cutOff: AbortSignal) => StartWorker;
  cutOff: AbortSignal;
}

/** The lane's side. When a worker ends, its leases go to `giveBack`. Those that it has not released then return with the next poll. */
export function createHandOver(context: HandOverContext, giveBack: (lease: Held) => void) {
  const waiting: Held[] = [];
  let hasCrashed = false;
  const quarantine = watchQuarantine(context, ({ onProgress, onEnd }) => {
    const some = waiting.splice(0, LEASES_PER_WORKER);
    if (some.length === 0) return undefined;
    // If a message was already a suspect before its last expiry, it may have crashed a worker inside an application.
    const mayHaveCrashed = hasCrashed || some.some(({ expiries }) => isSuspect(expiries - 1));
    const leases = some.map(({ messageId, number }) => ({ messageId, number }));
    const startWorker = context.workerFor({ leases, mayHaveCrashed }, context.cutOff);
    return startWorker({
      onProgress,
      onEnd(end) {
        hasCrashed = end.how === 'crashed';
        some.forEach(giveBack);
        onEnd(end);
        quarantine.start();
      },
    });
  });
  return {
    close: quarantine.close,
    add(suspects: readonly Held[]): void {
      // Use a separate signal, so that the release of a suspect's lease does not interrupt other handlers from the same poll.
      const lost = new AbortController();
      for (const lease of suspects) lease.lost = lost;
      waiting.push(...suspects);
      quarantine.onMoved(suspects.length);
    },
  };
}

type WorkerContext = Pick<WatchContext, 'lane'> & Needs<'pool' | 'hold' | 'wakeUps' | 'keeper'>;

export function createSuspectLeases({ lane, keeper, ...context }: WorkerContext & Needs<'cutOff'>): Leases {
  const leases: Leases = createLeases({
    ...context,
    lane: lane.name,
    // Only the lane reclaims expired leases.
    keeper: {
      ...keeper,
      endedIn: () => ({ release: [], giveBack: [], unused: [] }),
      expiryRules: () => ({ takesBack: false }),
    },
    // Errors are safe to ignore: if renewals keep failing, the handler is interrupted.
    onDue: () => void leases.poll(0).catch(() => undefined),
  });
  return leases;
}

/** The worker's side. It skips messages whose leases were lost. */
export function* leasedSuspects(
  { leases: all, mayHaveCrashed }: HandedOver,
  { lane, leases, hold, wakeUps, stop }: WorkerContext & { leases: Leases; stop: AbortSignal },
): Generator<Suspects> {
  const batches = [all];
  for (const batch of batches) {
    if (stop.aborted) return;
    yield {
      mayHaveCrashed,
      async read() {
        leases.takeOver(batch);
        await hold(() => leases.poll(0));
        return leases.all().map(({ messageId }) => ({ messageId, hasLease: true }));
      },
      isLost: ({ messageId }) => leases.isLost(messageId),
      async done(rest) {
        for (const lease of leases.all()) {
          await lease.overrun;
          if (lease.lost.signal.aborted) leases.giveBack(lease);
          else if (!rest.some(({ messageId }) => messageId === lease.messageId)) leases.release(lease);
          else if (leases.forget(lease)) batches.push([lease]);
        }
        if (leases.needsPoll()) await hold(() => leases.poll(0));
        wakeUps.wakeUp(lane.name);
      },
    };
  }
}
