import type { ConsumeMessage } from 'amqplib';
import type { Message } from '../../messages/message.ts';
import type { Delivery, Member } from '../broker/deliveries.ts';

/** A message, with one `Member` for each time it appears in a delivery. */
export interface Named {
  messageId: string;
  members: Member[];
  redelivered: boolean;
}

/** An unacknowledged delivery. Holds no references to its messages, so that one slow message doesn't keep the rest in memory. */
interface Open<Raw> {
  raw: Raw;
  /** The number of unfinished messages in this delivery. */
  left: number;
}

interface Entry<Raw> extends Named {
  /** The delivery that each member came from. */
  deliveries: Open<Raw>[];
  /** The sequence number of the `take` call that created this entry. */
  turn: number;
  /** Duplicates that arrived while this message was in progress. They are judged once it is done. */
  next: Entry<Raw> | undefined;
  /** True if the message also has a waiting row in the destination. */
  hasRow: boolean;
  /** Set when the handler starts, and cleared when the attempt is settled. */
  running: Message | undefined;
}

/**
 * Tracks in-progress messages and the deliveries that reference them. A delivery is acknowledged once all of its messages are done. If a
 * duplicate arrives while a message is in progress, the duplicate is judged after that message finishes.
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
    /** Starts tracking these deliveries, and returns their messages for judging, except those that are already in progress. */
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
     * Prepares messages to be judged again. Marks them as redelivered, because the consumer that updated them may have crashed. Also drops
     * their leases, because a lease allows only one start.
     */
    again: (messageIds: readonly string[]): Named[] =>
      messageIds.flatMap((messageId) => {
        noteRunning(messageId, undefined);
        const members = inProgress.get(messageId)?.members.map(withoutLease);
        return members ? { messageId, members, redelivered: true } : [];
      }),
    /** Frees memory held by unfinished messages that will not be judged again. */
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
    /** Marks an in-progress message as having a waiting row in the destination. */
    noteRow: (messageId: string): void => {
      const entry = inProgress.get(messageId);
      if (entry) entry.hasRow = true;
    },
    /** Counts each delivery's unfinished messages that have no waiting row in the destination. A message in several deliveries counts in the first. */
    countWithoutRows: (): Map<Raw, number> => {
      const counts = new Map<Raw, number>();
      for (const { deliveries, next, hasRow } of inProgress.values())
        for (const [index, { raw }] of [...deliveries, ...(next?.deliveries ?? [])].entries())
          counts.set(raw, (counts.get(raw) ?? 0) + Number(index === 0 && !hasRow));
      return counts;
    },
    /** The number of unfinished messages, including duplicates. */
    size: (): number => size,
    /** Marks messages as done. Returns any deferred duplicates, which must now be judged. */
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
        // Empty the arrays explicitly, because a resized `Map` keeps deleted entries alive in its old hash table until the next full GC.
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
