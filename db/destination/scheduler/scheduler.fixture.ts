import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import { type Attempt, newMessage, type Outcome, type Placement } from '../../../messages/message.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { insertAllWaiting } from '../messages/accept.ts';
import { readMessages } from '../messages/messages.ts';
import { settle } from '../messages/settle.ts';
import { readBelowCursor } from './cursors.fixture.ts';
import { lookAgain } from './pending.ts';
import { type GrantedLease, pollLane, type PollRequest } from './poll.ts';

/** No test waits for this long. Tests move the stored times instead. */
export const HOUR = 3_600_000;

type Options = Partial<Placement> & { kind?: string };

const CURSOR_TIMES = ['polled_at', 'rate_used_until', 'next_at', 'leases_from', 'ready_from', 'busy_from'];

const error = { kind: 'transient', message: 'why' } as const;
const OUTCOMES = {
  retry: { state: 'waiting', delay: HOUR, error },
  dead: { state: 'dead', reason: 'attempts_exhausted', error, title: undefined },
} satisfies Record<string, Outcome>;

/** Scripts the scheduler of a lane. Messages have names such as `a1`, whose letter is their group. Those that begin with `_` have none. */
export function scriptScheduler(pool: Pool, lane: string, ids = new Map<string, string>()) {
  const idOf = (name: string) => ids.get(name) ?? ids.set(name, randomUUID()).get(name) ?? '';
  const leases = new Map<string, GrantedLease>();
  const leaseOf = (name: string): GrantedLease =>
    leases.get(name) ?? { messageId: idOf(name), number: 0, redelivered: false, expiries: 0 };
  const change = (name: string, set: string) =>
    pool.query(`update ingestion.messages set ${set} where message_id = $1`, [idOf(name)]);

  function messageOf(name: string, { kind = lane, ...when }: Options = {}) {
    const messageId = idOf(name);
    const body = Buffer.from(JSON.stringify({ message_id: messageId, type: kind, data: { name } }));
    const placement = { lane, group: name.charAt(0).replace('_', ''), ...when };
    return newMessage({ messageId, kind, source: 'test', traceparent: undefined, body: () => body, placement });
  }

  /** Resolves with the names of the messages that got a lease. Fails if the poll leaves a row below its cursor. */
  async function poll(request: Partial<PollRequest> = {}): Promise<string[]> {
    const { granted } = await pollLane(pool, { lane, room: 100, leaseTime: HOUR, ...request });
    expect(await readBelowCursor(pool, lane), 'rows below the cursor').toEqual([]);
    const names = new Map([...ids].map(([name, id]) => [id, name]));
    const nameOf = ({ messageId }: GrantedLease) => names.get(messageId) ?? messageId;
    for (const lease of granted) leases.set(nameOf(lease), lease);
    return granted.map(nameOf).sort();
  }

  async function end(name: string, how: 'stored' | keyof typeof OUTCOMES): Promise<void> {
    if (how === 'stored') {
      await change(name, `state = 'stored', due_at = null`);
      return;
    }
    const [message] = (await readMessages(pool, [idOf(name)])).values();
    await settle(pool, [{ message, outcome: OUTCOMES[how], endedAt: new Date(), durationMs: 1 } as Attempt]);
  }

  return {
    ids,
    idOf,
    leaseOf,
    poll,
    messageOf,
    accept: (names: string[], options?: Options) =>
      insertAllWaiting(
        pool,
        names.map((name) => messageOf(name, options)),
      ),
    /** Ends the attempt of a message, and releases its lease in a poll. */
    async finish(name: string, how: Parameters<typeof end>[1] = 'stored', request: Partial<PollRequest> = {}) {
      await end(name, how);
      return poll({ release: [leaseOf(name)], ...request });
    },
    /** Changes a message as an operator does. */
    async operate(name: string, set: string): Promise<void> {
      await change(name, set);
      await lookAgain(pool, [idOf(name)]);
    },
    /** Lets time pass for this lane, by moving its stored times into the past. */
    async pass(milliseconds: number): Promise<void> {
      await rowsOf(
        pool,
        `with elapsed as (select $2 * interval '1 ms'),
              m as (update ingestion.messages set due_at = due_at - (table elapsed), changed_at = changed_at - (table elapsed) where lane = $1),
              a as (update ingestion.arrivals set at = at - (table elapsed), sent_at = sent_at - (table elapsed) where lane = $1),
              d as (update ingestion.debounced d set since = since - (table elapsed)
                      from ingestion.messages m where m.message_id = d.message_id and lane = $1),
              e as (update ingestion.line set until = until - (table elapsed) where lane = $1),
              g as (update ingestion.groups set ready_at = ready_at - (table elapsed), held_until = held_until - (table elapsed),
                           rate_used_until = rate_used_until - (table elapsed), stamp = stamp - (table elapsed) where lane = $1),
              c as (update ingestion.cursors set written_by = case when xmin = written_by::xid then pg_current_xact_id() end,
                           ${CURSOR_TIMES.map((time) => `${time} = ${time} - (table elapsed)`).join()} where lane = $1)
         update ingestion.lanes set intake_lags_until = intake_lags_until - (table elapsed) where name = $1`,
        [lane, milliseconds],
      );
    },
    /** Resolves with the number of rows that the scheduler still has for this lane. */
    async rows(): Promise<number> {
      const text = `select lane from ingestion.line where lane = $1 union all select lane from ingestion.groups where lane = $1
                    union all select lane from ingestion.arrivals where lane = $1
                    union all select lane from ingestion.debounced join ingestion.messages using (message_id) where lane = $1`;
      return (await rowsOf(pool, text, [lane])).length;
    },
  };
}
