// A watermark is the time up to which a queue has handed out all its messages. A queue that is never empty has one, too: it passes a time
// once as many messages have left as the queue held then. Everything here is pure, and times are in milliseconds.

/** The watermark passes `at` when the running total of the messages that have left reaches `needs`. */
export interface Checkpoint {
  at: number;
  needs: number;
}

export interface Progress {
  watermark: number;
  checkpoints: readonly Checkpoint[];
}

export const NO_PROGRESS: Progress = { watermark: -Infinity, checkpoints: [] };

/** A long backlog gets no further checkpoints until it passes one, so its watermark moves in larger steps. */
const MAX_CHECKPOINTS = 1_000;

/** `waiting` messages were in the queue at the time `at`, and `gone` is a running total of those that had left by then. */
export function advance(before: Progress, { at, waiting, gone }: Record<'at' | 'waiting' | 'gone', number>): Progress {
  const checkpoints = [...before.checkpoints.slice(0, MAX_CHECKPOINTS), { at, needs: gone + waiting }];
  const passed = checkpoints.findLastIndex(({ needs }) => needs <= gone);
  return {
    watermark: Math.max(before.watermark, checkpoints[passed]?.at ?? -Infinity),
    checkpoints: checkpoints.slice(passed + 1),
  };
}

/** A watermark of one reader, and the time by which all messages before it had been delivered, perhaps to other readers. */
export interface Candidate {
  watermark: number;
  reachedAt: number;
}

/** Returns the latest candidate that the other readers have caught up with, and those that still have to wait for them. */
export function confirm(candidates: readonly Candidate[], othersStoredUntil: number) {
  const last = candidates.findLastIndex(({ reachedAt }) => reachedAt <= othersStoredUntil);
  return { watermark: candidates[last]?.watermark ?? -Infinity, candidates: candidates.slice(last + 1) };
}
