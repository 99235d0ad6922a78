import type { Message } from '../../messages/message.ts';
import type { Task } from '../../runtime/tasks.ts';

/** A process remembers at least this many of the latest cancels. */
const KEPT_CANCELS = 50_000;

/** A task that gets no wake-up still runs at this interval, in milliseconds. */
export const LONGEST_REST = 60_000;

export const noticeOf = ({ messageId, cycle, attempt }: Message): string => `${messageId} ${cycle} ${attempt}`;

/** Lets any code in the process ask a lane to poll. Wake-ups are only an optimization, since consumers also check for work every second. */
export function createWakeUps() {
  const listeners = new Map<string, () => void>();
  let [cancels, older] = [new Set<string>(), new Set<string>()];
  return {
    /** Whether the destination's notifications reach this process. */
    isListening: false,
    /** Each lane adds a function that lists its messages that have not started. */
    prefetched: new Set<() => readonly Message[]>(),
    /** Takes the ID and position of a message that `cancelIn` has discarded, and that this process may have prefetched. */
    noteCancel: (notice: string): void => {
      if (cancels.add(notice).size >= KEPT_CANCELS) [cancels, older] = [new Set(), cancels];
    },
    /** Returns true once for each cancel. The message must then be judged again before it starts. */
    takeCancel(message: Message): boolean {
      if (message.state === 'new' || cancels.size + older.size === 0) return false;
      const notice = noticeOf(message);
      return cancels.delete(notice) || older.delete(notice);
    },
    /** No-op if this process does not serve the lane. */
    wakeUp: (lane: string): void => listeners.get(lane)?.(),
    /** Sets the lane's listener, replacing any previous one. Returns an unsubscribe function. */
    listen(lane: string, onWakeUp: () => void): () => void {
      listeners.set(lane, onWakeUp);
      return () => void listeners.delete(lane);
    },
    /** Makes a task skip its runs until it gets this wake-up, unless its own `isIdle` returns false. */
    resting(name: string, task: Task): Task {
      let isWoken = false;
      listeners.set(name, () => (isWoken = true));
      return {
        ...task,
        idleInterval: LONGEST_REST,
        isIdle: () => !isWoken && task.isIdle?.() !== false,
        runOnce(stop) {
          isWoken = false;
          return task.runOnce(stop);
        },
      };
    },
  };
}
export type WakeUps = ReturnType<typeof createWakeUps>;
