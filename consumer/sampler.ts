// Samples the running handlers, and passes each sample to the claims and to table `running`.
import pLimit from 'p-limit';
import type { Message } from '../messages/message.ts';
import { inTime } from '../runtime/abort.ts';
import type { Task } from '../runtime/tasks.ts';
import { CLAIM_INTERVAL, type ClaimsContext, createClaims, type Sampled } from './claims.ts';
import { createRunningReport } from './observers/running.ts';

interface Handlers {
  /** Lists the messages with started but unsettled attempts. */
  list: () => readonly Message[];
  needsClaim: (message: Message) => boolean;
}

/** Call this once per process. */
export function createSampler(context: ClaimsContext) {
  const watched = new Set<Handlers>();
  let firstSeen = new WeakMap<Message, number>();
  const claims = createClaims(context, takeSample);
  const write = createRunningReport(context);
  const reporting = pLimit(1);
  const report = (sample: readonly Sampled[]) =>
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
    task: {
      name: 'sampler',
      interval: CLAIM_INTERVAL,
      // Neither write is awaited, so that a slow one can't delay the other, or the shutdown.
      runOnce() {
        const sample = takeSample();
        claims.update(sample);
        if (reporting.activeCount === 0) void report(sample);
      },
      close: () => inTime(Promise.all([claims.close(), report([])]), CLAIM_INTERVAL),
    } satisfies Task,
  };
  return { sampler, claims };
}
export type Sampler = ReturnType<typeof createSampler>['sampler'];
