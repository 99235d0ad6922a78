/** Checks that a job does not start after a change that should have prevented that. */
import type { Violation } from './violation.ts';

/** Times are in epoch milliseconds. A run that a kill has cut off has no end. */
export interface SlotRun {
  messageId: string;
  lane: string;
  pid: number;
  start: number;
  end?: number | undefined;
}

export interface Change {
  messageId: string;
  what: string;
  /** When the change was answered or committed. */
  answeredAt: number;
}

interface Evidence {
  runs: readonly SlotRun[];
  changes: readonly Change[];
  /** The concurrency of each lane in one consumer. */
  slots: number;
}

/**
 * A change can always commit between a poll and the start of its job, and a stalled process can make that gap long. But a consumer only
 * decides to start a job while it has a free slot. So if all its slots were taken at some time after the answer, it must know of the change.
 */
export function* judgeChanges({ runs, changes, slots }: Evidence): Generator<Violation> {
  for (const { messageId, what, answeredAt } of changes)
    for (const late of runs.filter((run) => run.messageId === messageId && run.start > answeredAt)) {
      const others = runs.filter(({ pid, lane }) => pid === late.pid && lane === late.lane);
      const isFullAt = (time: number) =>
        others.filter(({ start, end = start }) => start < time && time < end).length >= slots;
      const times = [answeredAt, ...others.map(({ start }) => start)].map((time) => time + 1);
      if (times.some((time) => time > answeredAt && time < late.start && isFullAt(time)))
        yield { kind: 'change_ignored', about: messageId, detail: `${late.start - answeredAt} ms after ${what}` };
    }
}
