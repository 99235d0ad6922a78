// Reports this consumer's per-kind activity to the destination, for the overview. Reports are written in the background and skipped while idle. The
// message totals can't provide this data, because they miss both messages awaiting their first attempt and updates to stored rows.
import type { ConsumeMessage } from 'amqplib';
import { type Activity, pruneActivity, reportActivity } from '../../db/destination/activity.ts';
import type { Pool } from '../../db/pool.ts';
import type { AttemptOutcome } from '../../messages/attempt-record.ts';
import type { Listener } from '../../messages/listener.ts';
import { type Kinds, primaryKindOf } from '../../messages/message-kind.ts';
import { outcomeOf } from '../../messages/record.ts';
import { TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';

/** In milliseconds. Reports are sent every `INTERVAL`. Rates cover the last `RATE_PERIOD`, and counts cover the last `COUNTED_PERIOD`. */
const INTERVAL = 2_000;
const RATE_PERIOD = 10_000;
const COUNTED_PERIOD = 60_000;
/** Ignore message timestamps older than this many milliseconds, because third-party publishers can set arbitrary values. */
const OLDEST_PLAUSIBLE = 365 * 86_400_000;

type Outcomes = Record<AttemptOutcome, number>;
/** Per-kind counts of the attempts settled between `from` (a monotonic timestamp) and the start of the next period. */
interface Period {
  from: number;
  kinds: Map<string, Outcomes>;
}

/** An unacknowledged delivery, with the number of its messages that are unfinished and not yet stored as waiting in the destination. */
export interface Held {
  delivery: Pick<ConsumeMessage, 'properties'>;
  messages: number;
}

export function createActivity(kinds: Kinds, clock = () => performance.now()) {
  let current: Period = { from: clock(), kinds: new Map() };
  let periods: Period[] = [];
  const activeAt = new Map<string, Date>();
  const firstSeen = new WeakMap<object, number>();

  const listener: Listener = {
    settled(attempts) {
      for (const { message, outcome, endedAt } of attempts) {
        let outcomes = current.kinds.get(message.kind);
        if (!outcomes) {
          // Skip unknown kinds. Their names come from messages, so the map could grow without bound.
          if (!kinds.get(message.kind)) continue;
          outcomes = { succeeded: 0, advanced: 0, retrying: 0, dead: 0 };
          current.kinds.set(message.kind, outcomes);
        }
        outcomes[outcomeOf(outcome)] += 1;
        activeAt.set(message.kind, endedAt);
      }
    },
  };

  function publishedAt(delivery: Held['delivery']): number {
    const seen = firstSeen.get(delivery) ?? Date.now();
    firstSeen.set(delivery, seen);
    const stamped = Number(delivery.properties.timestamp) * 1_000;
    return stamped < seen && stamped > seen - OLDEST_PLAUSIBLE ? stamped : seen;
  }

  /** Ends the current period and returns each kind's activity. Aliases are counted separately. */
  function take(held: readonly Held[]): Activity[] {
    const now = clock();
    periods = [...periods.filter(({ from }) => from > now - COUNTED_PERIOD), current];
    const recent = periods.filter((period) => period === current || period.from >= now - RATE_PERIOD);
    const seconds = Math.max(INTERVAL, now - (recent[0]?.from ?? now)) / 1_000;
    current = { from: now, kinds: new Map() };

    const inFlight = new Map<string, { messages: number; oldest: number }>();
    for (const { delivery, messages } of held) {
      const type: unknown = delivery.properties.type;
      // Skip tickets, because their messages already have rows that record the due time.
      if (type === TICKET_TYPE || messages === 0) continue;
      const name = (typeof type === 'string' && type !== '' ? kinds.get(type) : primaryKindOf(kinds))?.name;
      if (name === undefined) continue;
      const others = inFlight.get(name) ?? { messages: 0, oldest: Infinity };
      inFlight.set(name, {
        messages: others.messages + messages,
        oldest: Math.min(others.oldest, publishedAt(delivery)),
      });
    }

    const configured = [...kinds.values()].flatMap(({ name, standsFor }) => (standsFor ? [] : name));
    return [...new Set([...configured, ...activeAt.keys()])].map((kind) => {
      const count = (outcome: AttemptOutcome, some = periods) =>
        some.reduce((sum, period) => sum + (period.kinds.get(kind)?.[outcome] ?? 0), 0);
      const own = inFlight.get(kind);
      return {
        kind,
        rate: count('succeeded', recent) / seconds,
        succeeded: count('succeeded'),
        retrying: count('retrying'),
        dead: count('dead'),
        activeAt: activeAt.get(kind) ?? null,
        inFlight: own?.messages ?? 0,
        oldestAt: own ? new Date(own.oldest) : null,
      };
    });
  }

  return { listener, take };
}
export type ConsumerActivity = ReturnType<typeof createActivity>;

/** Reports the activity to the destination. `readHeld` lists the unacknowledged deliveries of all lanes. */
export function activityTask(
  { activity, consumerId, pool }: { activity: ConsumerActivity; consumerId: string; pool: Pool },
  readHeld: () => Held[],
): Task {
  const reported = new Map<string, string>();
  let isFirst = true;
  const isDue = (one: Activity): boolean =>
    one.succeeded + one.retrying + one.dead + one.inFlight > 0 || reported.get(one.kind) !== JSON.stringify(one);
  const report = async (held: readonly Held[]): Promise<void> => {
    const due = activity.take(held).filter(isDue);
    if (due.length > 0) await reportActivity(pool, consumerId, due);
    for (const one of due) reported.set(one.kind, JSON.stringify(one));
  };
  return {
    name: 'activity',
    interval: INTERVAL,
    async runOnce() {
      if (isFirst) await pruneActivity(pool).finally(() => (isFirst = false));
      await report(readHeld());
    },
    // Best effort: if this fails, the last report expires on its own.
    close: () => inTime(report([]), INTERVAL / 2),
  };
}
