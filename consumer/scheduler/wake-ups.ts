import { isScheduled } from '../../messages/placement.ts';
import type { Arrived } from '../../messages/message.ts';
import type { Publication } from '../../rabbitmq/publisher.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';

/** Returns one wake-up per lane, ignoring messages that are not due yet. `user` is the consumer's RabbitMQ user. */
export function wakeUpsFor(messages: Iterable<Pick<Arrived, 'messageId' | 'placement'>>, user: string): Publication[] {
  const lastByLane = new Map<string, string>();
  for (const { messageId, placement } of messages)
    if (placement && !isScheduled(placement)) lastByLane.set(placement.lane, messageId);
  return ticketsNow(
    [...lastByLane].map(([lane, id]) => ({ id, cycle: 0, attempt: 0, lane })),
    user,
  );
}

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
