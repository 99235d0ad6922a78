/** Lets any code in the process ask a lane to poll. Wake-ups are only an optimization, since consumers also check for work every second. */
export function createWakeUps() {
  const listeners = new Map<string, () => void>();
  return {
    /** No-op if this process does not serve the lane. */
    wakeUp: (lane: string): void => listeners.get(lane)?.(),
    /** Sets the lane's listener, replacing any previous one. Returns an unsubscribe function. */
    listen(lane: string, onWakeUp: () => void): () => void {
      listeners.set(lane, onWakeUp);
      return () => void listeners.delete(lane);
    },
  };
}
export type WakeUps = ReturnType<typeof createWakeUps>;
