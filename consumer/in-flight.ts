import type { ConsumeMessage } from 'amqplib';
import type { Message } from '../messages/message.ts';
import type { Delivery, Member } from './deliveries.ts';

/** One message, with its members from all deliveries that name it. */
export interface Named {
  messageId: string;
  members: Member[];
  redelivered: boolean;
}

/** An unacknowledged delivery. It does not refer to its messages, so a slow one does not keep the others in memory. */
interface Open<Raw> {
  raw: Raw;
  /** How many of its messages are not done. */
  left: number;
}

interface Entry<Raw> extends Named {
  /** One for each member that the entry has received. */
  deliveries: Open<Raw>[];
  /** Numbers the call of `take` that created the entry. */
  turn: number;
  /** Later deliveries, which are judged once the message is done. */
  next: Entry<Raw> | undefined;
  /** True if the message also waits in the destination. */
  hasRow: boolean;
  /** Set from the start of its handler until its attempt is settled. */
  running: Message | undefined;
}

/**
 * Tracks which messages are in progress, and which deliveries name them. A delivery is acknowledged when all of its messages are done. If a message is
 * delivered again while it is in progress, the second delivery waits and is judged afterwards.
 */
export function createInFlight<Raw = ConsumeMessage>(acknowledge: (deliveries: readonly Raw[]) => void) {
  const inProgress = new Map<string, Entry<Raw>>();
  let turn = 0;
  let size = 0;
  const noteRunning = (messageId: string, message: Message | undefined): void => {
    const entry = inProgress.get(messageId);
    if (entry) entry.running = message;
  };

  return {
    /** Returns the messages that can be judged now. */
    take(deliveries: readonly Delivery<Raw>[]): Named[] {
      const taken: Named[] = [];
      turn += 1;
      for (const { raw, members, redelivered } of deliveries) {
        const open = { raw, left: members.length };
        size += members.length;
        for (const member of members) {
          const { messageId } = member;
          const current = inProgress.get(messageId);
          const unjudged = current?.turn === turn ? current : current?.next;
          if (unjudged) {
            unjudged.members.push(member);
            unjudged.deliveries.push(open);
            unjudged.redelivered ||= redelivered;
            continue;
          }
          const entry = {
            messageId,
            members: [member],
            redelivered,
            deliveries: [open],
            turn,
            next: undefined,
            hasRow: false,
            running: undefined,
          };
          if (current) current.next = entry;
          else {
            inProgress.set(messageId, entry);
            taken.push(entry);
          }
        }
      }
      return taken;
    },
    /**
     * Returns messages to judge again. They count as redelivered, because the consumer that advanced them may have crashed. Their leases are dropped,
     * because a lease allows only one start.
     */
    again: (messageIds: readonly string[]): Named[] =>
      messageIds.flatMap((messageId) => {
        noteRunning(messageId, undefined);
        const members = inProgress.get(messageId)?.members.map(withoutLease);
        return members ? { messageId, members, redelivered: true } : [];
      }),
    /** Frees the memory of messages that are not done yet, but will not be judged again. */
    forget: (messageIds: readonly string[]): void => {
      for (const messageId of messageIds) {
        const entry = inProgress.get(messageId);
        if (!entry) continue;
        entry.members.length = 0;
        entry.running = undefined;
      }
    },
    noteRunning,
    running: (): Message[] => [...inProgress.values()].flatMap(({ running }) => running ?? []),
    /** Whether a message is in progress, and all of its current deliveries meet a condition. */
    isOnlyFor: (messageId: string, condition: (raw: Raw) => boolean): boolean =>
      inProgress.get(messageId)?.deliveries.every(({ raw }) => condition(raw)) === true,
    isRedelivered: (messageId: string): boolean => inProgress.get(messageId)?.redelivered === true,
    /** Notes that a message in progress also waits in the destination. */
    noteRow: (messageId: string): void => {
      const entry = inProgress.get(messageId);
      if (entry) entry.hasRow = true;
    },
    /** Counts the messages of each delivery that are not done and do not wait in the destination. A message counts only for its first delivery. */
    countWithoutRows: (): Map<Raw, number> => {
      const counts = new Map<Raw, number>();
      for (const { deliveries, next, hasRow } of inProgress.values())
        for (const [index, { raw }] of [...deliveries, ...(next?.deliveries ?? [])].entries())
          counts.set(raw, (counts.get(raw) ?? 0) + Number(index === 0 && !hasRow));
      return counts;
    },
    /** The number of messages that are not done, including duplicates. */
    size: (): number => size,
    /** Notes that messages are done, and returns those that have to be judged again. */
    done(messageIds: Iterable<string>): Named[] {
      const finished: Raw[] = [];
      const again: Named[] = [];
      for (const messageId of messageIds) {
        const entry = inProgress.get(messageId);
        if (!entry) continue;
        size -= entry.deliveries.length;
        for (const open of entry.deliveries) {
          open.left -= 1;
          if (open.left === 0) finished.push(open.raw);
        }
        // A `Map` that has grown leaves its old table behind, which keeps deleted entries alive until the next full garbage collection.
        entry.members.length = 0;
        entry.deliveries.length = 0;
        if (entry.next) {
          inProgress.set(messageId, entry.next);
          again.push(entry.next);
        } else inProgress.delete(messageId);
      }
      acknowledge(finished);
      return again;
    },
  };
}

const withoutLease = (member: Member): Member =>
  member.lease === undefined ? member : { ...member, lease: undefined };
