import { isScheduled } from '../../messages/placement.ts';
import type { Arrived } from '../../messages/message.ts';
import type { Publication } from '../../rabbitmq/publisher.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';

/** Returns a wake-up for each lane in which one of these new messages is due. `user` is the consumer's RabbitMQ user. */
export function wakeUpsFor(messages: Iterable<Pick<Arrived, 'messageId' | 'placement'>>, user: string): Publication[] {
  const lastByLane = new Map<string, string>();
  for (const { messageId, placement } of messages)
    if (placement && !isScheduled(placement)) lastByLane.set(placement.lane, messageId);
  return ticketsNow(
    [...lastByLane].map(([lane, id]) => ({ id, cycle: 0, attempt: 0, lane })),
    user,
  );
}

/** Lets any part of a process ask for a poll of a lane. Nothing depends on a wake-up, because consumers also look for work every second. */
export function createWakeUps() {
  const listeners = new Map<string, () => void>();
  return {
    /** It does nothing if this process does not serve the lane. */
    wakeUp: (lane: string): void => listeners.get(lane)?.(),
    /** Replaces the listener of a lane, and returns a function that removes it. */
    listen(lane: string, onWakeUp: () => void): () => void {
      listeners.set(lane, onWakeUp);
      return () => void listeners.delete(lane);
    },
  };
}
export type WakeUps = ReturnType<typeof createWakeUps>;
