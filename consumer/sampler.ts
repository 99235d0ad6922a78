// Samples the running handlers, and passes each sample to the claims and to table `running`.
import pLimit from 'p-limit';
import type { Running } from '../db/destination/running.ts';
import type { Message } from '../messages/message.ts';
import { inTime } from '../runtime/abort.ts';
import type { Task } from '../runtime/tasks.ts';
import { CLAIM_INTERVAL, type ClaimsContext, createClaims, type Sampled } from './claims.ts';
import { createRunningReport, type Reported } from './observers/running.ts';

interface Handlers {
  /** Lists the messages with started but unsettled attempts. */
  list: () => readonly Message[];
  needsClaim: (message: Message) => boolean;
}

/** Call this once per process. */
export function createSampler(context: ClaimsContext) {
  const watched = new Set<Handlers>();
  let firstSeen = new WeakMap<Message, number>();
  let latest: readonly Reported[] = [];
  const claims = createClaims(context, takeSample);
  const write = createRunningReport(context);
  const reporting = pLimit(1);
  const report = (sample: readonly Reported[]) =>
    reporting(write, sample).catch((err: unknown) => context.logger.debug({ err }, 'handlers could not be reported'));

  function takeSample(): Sampled[] {
    const [now, before] = [performance.now(), firstSeen];
    firstSeen = new WeakMap();
    return [...watched].flatMap(({ list, needsClaim }) =>
      list().map((message) => {
        const since = before.get(message) ?? now;
        firstSeen.set(message, since);
        return { message, elapsed: now - since, needsClaim: needsClaim(message) };
      }),
    );
  }

  const sampler = {
    /** Returns a function that removes these handlers from the samples again. */
    add(handlers: Handlers): () => void {
      watched.add(handlers);
      return () => void watched.delete(handlers);
    },
    /** Adds handlers to the latest sample, and writes it at once. A new sample would make fast attempts look slow. Never rejects. */
    show(handlers: readonly Running[]): Promise<void> {
      const shown = new Map(handlers.map((one) => [one.message, { ...one, hasProgress: true } as const]));
      latest = [...latest.filter(({ message }) => !shown.has(message)), ...shown.values()];
      return report(latest);
    },
    task: {
      name: 'sampler',
      interval: CLAIM_INTERVAL,
      // Neither write is awaited, so that a slow one can't delay the other, or the shutdown.
      runOnce() {
        const sample = takeSample();
        latest = sample;
        claims.update(sample);
        if (reporting.activeCount === 0) void report(sample);
      },
      close: () => inTime(Promise.all([claims.close(), report([])]), CLAIM_INTERVAL),
    } satisfies Task,
  };
  return { sampler, claims };
}
export type Sampler = ReturnType<typeof createSampler>['sampler'];
