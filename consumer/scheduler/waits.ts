// The consumer's part of `waitFor` and `sleepFor`.
import pLimit from 'p-limit';
import { extendWaits, finishWait, reviewWaits, WAITS_WAKE_UP } from '../../db/destination/waits/waits.ts';
import { failureOf, InvalidResultError } from '../../messages/failure.ts';
import type { Message } from '../../messages/message.ts';
import type { Progress } from '../../messages/steps.ts';
import { NO_MESSAGES, SLEEP, waitIdOf, type WaitResult, waitResultOf } from '../../messages/wait.ts';
import { currentWaitOf, deadlockError } from '../../messages/waiting.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import type { Extension, RunHandler } from '../pipeline/extension.ts';
import { attemptOf, type End } from '../pipeline/handlers.ts';
import { postponeRuns, SHORTEST_DELAY } from './postpone.ts';
import type { ShortRun } from '../until-idle/run.ts';
import { MAX_TIMER } from '../../runtime/abort.ts';
import type { Verdicts } from '../pipeline/judge.ts';

/** The pause after a review, by its result, in milliseconds. */
const PAUSES = { more: 0, done: 50, quiet: 250, unused: 250 };

/** Wakes the messages whose waits have ended. Any consumer can do that for any kind. */
export function waitsTask({ pool, wakeUps }: Needs<'pool' | 'wakeUps'>): Task {
  let isUnused = false;
  return wakeUps.resting(WAITS_WAKE_UP, {
    name: 'waits',
    interval: PAUSES.quiet,
    maxBackoff: 1_000,
    warning: 'cannot check the waits of steps, so their messages continue late',
    isIdle: () => isUnused,
    async runOnce() {
      const review = await reviewWaits(pool);
      isUnused = review === 'unused';
      return { nextIn: PAUSES[review] };
    },
  });
}

/** Keeps a wait open beyond its deadline while an event that came in time has not been handled. The parent frees its slot for that event. */
export function awaitTimelyEvents(context: Needs<'pool' | 'hold'> & { shortRun?: ShortRun | undefined }): Extension {
  const { pool, hold, shortRun } = context;
  const openedAt = performance.now();

  // A new consumer gives missing events a few seconds to arrive. A short run may never get that old, so it waits until its lanes are idle.
  async function extend(verdicts: Verdicts, ids: string[]): Promise<void> {
    const uptime = () => (shortRun?.hasDrained ? MAX_TIMER : performance.now() - openedAt);
    const extended = await hold(() => extendWaits(pool, ids, uptime()));
    if (!shortRun || shortRun.hasDrained || extended.length === 0) return postponeRuns(context, verdicts, extended);
    await postponeRuns(
      context,
      verdicts,
      extended.map(({ id }) => ({ id, age: 0 })),
    );
    shortRun.waitsDueAt = performance.now() + SHORTEST_DELAY * 1_000;
  }

  return {
    beforeRunning(verdicts) {
      const ids = verdicts.run
        .filter(({ progress, placement }) => progress && placement)
        .flatMap((message) => currentWaitOf(message) ?? [])
        .filter((id) => id !== SLEEP);
      return ids.length === 0 ? undefined : extend(verdicts, ids);
    },
  };
}

/** Gives a step the results of earlier waits. They can be large, so they are only read when it starts. */
export function readWaitResults(context: Needs<'pool' | 'hold' | 'kinds' | 'decide' | 'cutOff'>): Extension {
  const { pool, hold, kinds, decide, cutOff } = context;
  // One read at a time keeps the pool's connections free for commits.
  const inOrder = pLimit(1);

  async function readAndRun(message: Message, progress: Progress, next: RunHandler): Promise<End> {
    const fail = (error: Error) => attemptOf(message, decide(message, failureOf(error)));
    const waited: Record<string, WaitResult> = {};
    for (const [step, saved] of Object.entries(progress.results)) {
      const id = waitIdOf(saved);
      if (id === SLEEP || id === NO_MESSAGES) waited[step] = waitResultOf(id === SLEEP);
      else if (id !== undefined) {
        const wait = await inOrder(() =>
          cutOff.aborted ? undefined : hold(() => finishWait(pool, message, id, kinds)),
        );
        if (cutOff.aborted) return undefined;
        if (!wait)
          return fail(
            new InvalidResultError(`the wait of step ${step} is missing in the destination. Send the message again`),
          );
        if (wait.deadlockedBy) return fail(deadlockError(step, wait.deadlockedBy));
        waited[step] = wait.result;
      }
    }
    return next({ ...message, progress: { ...progress, waited } });
  }

  return {
    aroundHandler: (next) => (message) =>
      message.progress && Object.values(message.progress.results).some(waitIdOf)
        ? readAndRun(message, message.progress, next)
        : next(message),
  };
}
