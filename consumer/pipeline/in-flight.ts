import type { Message } from '../../messages/message.ts';
import type { Feed, Member, Work } from './feed.ts';

/** A message, with one `Member` for each time it appears in a delivery. */
export interface Named {
  messageId: string;
  members: Member[];
  redelivered: boolean;
}

/** An open delivery or lease. Holds no references to its messages, so that one slow message doesn't keep the rest in memory. */
interface Open {
  raw: unknown;
  /** The number of unfinished messages in this delivery. */
  left: number;
}

interface Entry extends Named {
  feed: Feed;
  /** The delivery that each member came from. */
  deliveries: Open[];
  /** The sequence number of the `take` call that created this entry. */
  turn: number;
  /** Duplicates that arrived while this message was in progress. They are judged once it is done. */
  next: Entry | undefined;
  /** True if the message also has a waiting row in the destination. */
  hasRow: boolean;
  /** Set when the handler starts, and cleared when the attempt is settled. */
  running: Message | undefined;
}

/**
 * Tracks in-progress messages and the deliveries that reference them. A feed is told once all messages of a delivery are done. If a
 * duplicate arrives while a message is in progress, the duplicate is judged after that message finishes.
 */
export function createInFlight() {
  const inProgress = new Map<string, Entry>();
  let turn = 0;
  let size = 0;
  const noteRunning = (messageId: string, message: Message | undefined): void => {
    const entry = inProgress.get(messageId);
    if (entry) entry.running = message;
  };

  return {
    /** Starts tracking these deliveries, and returns their messages for judging, except those that are already in progress. */
    take(deliveries: readonly Work[], feed: Feed): Named[] {
      const taken: Named[] = [];
      turn += 1;
      for (const { raw, members, redelivered } of deliveries) {
        const open = { raw, left: members.length };
        size += members.length;
        for (const member of members) {
          const { messageId } = member;
          const current = inProgress.get(messageId);
          let last = current;
          while (last?.next) last = last.next;
          if (last?.feed === feed && (last !== current || last.turn === turn)) {
            last.members.push(member);
            last.deliveries.push(open);
            last.redelivered ||= redelivered;
            continue;
          }
          const entry = {
            messageId,
            feed,
            members: [member],
            redelivered,
            deliveries: [open],
            turn,
            next: undefined,
            hasRow: false,
            running: undefined,
          };
          if (last) last.next = entry;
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
    running: (): Message[] => [...inProgress.values()].flatMap((one) => one.running ?? []),
    feedOf: ({ messageId }: Message): Feed | undefined => inProgress.get(messageId)?.feed,
    /** A message that its feed has taken back must not start, because another consumer may have received it. */
    isReturned: (messageId: string): boolean => {
      const entry = inProgress.get(messageId);
      return entry?.deliveries.every(({ raw }) => entry.feed.isReturned(raw)) === true;
    },
    isRedelivered: ({ messageId }: Message): boolean => inProgress.get(messageId)?.redelivered === true,
    /** Marks an in-progress message as having a waiting row in the destination. */
    noteRow: (messageId: string): void => {
      const entry = inProgress.get(messageId);
      if (entry) entry.hasRow = true;
    },
    /** Counts each delivery's unfinished messages that have no waiting row in the destination. A message in several deliveries counts in the first. */
    countWithoutRows: (): Map<unknown, number> => {
      const counts = new Map<unknown, number>();
      for (const { deliveries, next, hasRow } of inProgress.values())
        for (const [index, { raw }] of [...deliveries, ...(next?.deliveries ?? [])].entries())
          counts.set(raw, (counts.get(raw) ?? 0) + Number(index === 0 && !hasRow));
      return counts;
    },
    /** The number of unfinished messages, including duplicates. */
    size: (): number => size,
    /** Marks messages as done. Returns any deferred duplicates, which must now be judged. */
    done(messageIds: Iterable<string>): Named[] {
      const finished = new Map<Feed, unknown[]>();
      const again: Named[] = [];
      for (const messageId of messageIds) {
        const entry = inProgress.get(messageId);
        if (!entry) continue;
        size -= entry.deliveries.length;
        for (const open of entry.deliveries) {
          open.left -= 1;
          if (open.left > 0) continue;
          const ofFeed = finished.get(entry.feed) ?? [];
          if (ofFeed.push(open.raw) === 1) finished.set(entry.feed, ofFeed);
        }
        // Empty the arrays explicitly, because a resized `Map` keeps deleted entries alive in its old hash table until the next full GC.
        entry.members.length = 0;
        entry.deliveries.length = 0;
        if (entry.next) {
          inProgress.set(messageId, entry.next);
          again.push(entry.next);
        } else inProgress.delete(messageId);
      }
      for (const [feed, raw] of finished) feed.done(raw);
      return again;
    },
  };
}
export type InFlight = ReturnType<typeof createInFlight>;

const withoutLease = (member: Member): Member => (member.hasLease ? { messageId: member.messageId } : member);
