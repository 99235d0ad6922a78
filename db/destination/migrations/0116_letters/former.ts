// Reads everything that earlier releases have stored about a batch of letters. Times are epoch milliseconds.
import type pg from 'pg';
import { fieldsOf } from '../../../../messages/body.ts';
import type { SendOrigin, SendState } from '../../../../messages/letter-facts.ts';
import { rowsOf } from '../../../pool.ts';
import { type Envelope, type Hashes, openEnvelope } from './envelope.ts';

/** The row of a letter as it is now, or as it was before an operation acted on it. */
export interface Snapshot {
  cycle: number;
  attempt: number;
  reason: string | null;
  error: string | null;
  stack?: string | null;
  diedAt: number | null;
}

type Time = 'dueAt' | 'startedAt' | 'sentAt' | 'deliveredAt' | 'expiresAt' | 'watchUntil' | 'endedAt';

/** The names of the queues are URL-encoded, and empty if there is no such queue. */
export interface Send extends Partial<Record<Time, number | undefined>> {
  cycle: number;
  origin: SendOrigin;
  state: SendState;
  kind: string;
  queue: string;
  deadLetterQueue: string;
  operation?: string | undefined;
  deliveryHash?: string | undefined;
  canaryDetour?: number | undefined;
  why?: string | undefined;
  repeats?: number;
  route?: Buffer | undefined;
}

/** A line of `messages.failures`, or a row of `unrecorded`. Its error may be shortened. */
export interface Failure {
  cycle: number;
  endedAt: number;
  error: string;
  /** A death that has led to a retry has the cycle of that retry. */
  isRetried: boolean;
  /** Set if our own handler has failed, and not the service. */
  isOurs: boolean;
}

/** The row of `sent_letters`. Its `cycle` is that of the last send that has started, or 0. */
interface LastSend {
  cycle: number;
  hashes: Hashes;
  route: Buffer;
  queue: string;
  /** Has a cycle once for each time that its send was repeated. */
  repeated: number[];
}

interface Row extends Snapshot {
  messageId: string;
  kind: string;
  source: string;
  state: string;
  operation: string | null;
  isCanary: boolean;
  isErased: boolean;
  dueAt: number | null;
  firstSeenAt: number;
  changedAt: number;
  diedIn: string | null;
  diedOf: string | null;
  notRetried: string | null;
}

export interface FormerLetter extends Row {
  hasBody: boolean;
  envelope: Envelope | undefined;
  /** The saved result of the step `send`. Release 1.7.0 has `following` until the queue has delivered the letter. */
  saved: { cycle?: number; queue: string; following?: { dropsAt?: number } } | undefined;
  failures: Failure[];
  /** Oldest first. An act that sends a stored letter `again` has no error of the service. */
  acts: (Snapshot & { operation: string; again: boolean; at: number })[];
  sends: Send[];
  lastSend: LastSend | undefined;
}

const ms = (time: string) => `floor(extract(epoch from ${time}) * 1000)::float8`;

const LETTERS = `
  select m.message_id as "messageId", m.kind, m.source, m.state, m.cycle, m.attempt, m.reason, m.error_message as error, m.error_stack as stack,
         m.operation, m.died_in as "diedIn", m.died_of as "diedOf", m.not_retried as "notRetried", m.failures,
         (m.erased_cycle is not null or m.reason = 'erased') is true as "isErased",
         exists (select from ingestion.operations where id = m.operation and max_dead_share is not null) as "isCanary",
         ${ms('m.died_at')} as "diedAt", ${ms('m.due_at')} as "dueAt", ${ms('m.first_seen_at')} as "firstSeenAt", ${ms('m.changed_at')} as "changedAt",
         b.body, b.progress::text, l.route,
         json_build_object('cycle', l.cycle, 'repeated', coalesce(l.repeated, '{}'),
                           'hashes', json_build_object('body', l.body_hash, 'id', l.id_hash, 'death', l.death_hash)) as sent,
         (select json_agg(json_build_object('cycle', cycle, 'endedAt', ${ms('ended_at')}, 'error', error_message, 'isRetried', true, 'isOurs', false))
            from ingestion.unrecorded where message_id = m.message_id and error_kind = 'transient') as unrecorded,
         (select json_agg(json_build_object(
                   'operation', a.operation, 'again', o.again is true, 'at', ${ms('a.at')}, 'cycle', a.cycle, 'attempt', a.attempt,
                   'reason', a.reason, 'error', a.error_message, 'diedAt', ${ms('a.died_at')}) order by a.at)
            from ingestion.acts a left join lateral (select again from ingestion.operations where id = a.operation limit 1) o on true
           where a.message_id = m.message_id) as acts,
         (select json_strip_nulls(json_agg(json_build_object(
                   'cycle', cycle, 'origin', origin, 'state', state, 'kind', kind, 'queue', queue, 'deadLetterQueue', dead_letter_queue,
                   'operation', operation, 'deliveryHash', delivery_hash, 'canaryDetour', canary_detour,
                   'why', why, 'dueAt', ${ms('retry_due_at')}, 'startedAt', ${ms('started_at')}, 'sentAt', ${ms('sent_at')},
                   'deliveredAt', ${ms('delivered_at')}, 'expiresAt', ${ms('expires_at')}, 'watchUntil', ${ms('watch_until')},
                   'endedAt', ${ms('ended_at')})))
            from ingestion.former_letter_sends where message_id = m.message_id) as sends
    from unnest($1::uuid[]) as i (id)
   cross join lateral (select * from ingestion.messages where message_id = i.id limit 1 for update) m
    left join lateral (select body, progress from ingestion.message_bodies where message_id = i.id limit 1) b on true
    left join lateral (select * from ingestion.sent_letters where message_id = i.id limit 1) l on true`;

interface Found extends Row {
  body: Buffer | null;
  progress: string | null;
  failures: string | null;
  route: Buffer | null;
  sent: Omit<LastSend, 'route' | 'queue'>;
  unrecorded: Failure[] | null;
  acts: FormerLetter['acts'] | null;
  sends: Send[] | null;
}

type Line = [
  cycle: number,
  attempt: number,
  endedAt: number,
  delay: number | null,
  durationMs: number | null,
  consumer: string,
  errorKind: string,
  error: string,
];

/** Each line begins with a line break, so the text before the first one is empty or cut off. */
const failuresIn = (history: string | null): Failure[] =>
  (history?.split('\n').slice(1) ?? []).map((line) => {
    const [cycle, , endedAt, delay, durationMs, , errorKind, error] = JSON.parse(line) as Line;
    // A death has no duration, because no handler has run.
    return {
      cycle,
      endedAt,
      error,
      isRetried: delay !== null,
      isOurs: durationMs !== null || errorKind !== 'transient',
    };
  });

function savedIn(progress: string | null): FormerLetter['saved'] {
  const { cycle, results } = fieldsOf(progress && JSON.parse(progress));
  const { send } = fieldsOf(results);
  return send ? ({ cycle, ...fieldsOf(send) } as FormerLetter['saved']) : undefined;
}

/** A route used to have the queue, too. */
function splitRoute(stored: Buffer): Pick<LastSend, 'queue' | 'route'> {
  const { queue, ...route } = fieldsOf(JSON.parse(stored.toString()));
  return { queue: String(queue), route: Buffer.from(JSON.stringify(route)) };
}

/** Locks the rows of the messages, in the order of `ids`. */
export async function readFormerLetters(client: pg.ClientBase, ids: readonly string[]): Promise<FormerLetter[]> {
  const rows = await rowsOf<Found>(client, LETTERS, [ids]);
  return rows.map(({ body, progress, failures, route, sent, unrecorded, acts, sends, ...row }) => ({
    ...row,
    hasBody: body !== null,
    envelope: body ? openEnvelope(body) : undefined,
    saved: savedIn(progress),
    failures: [...(unrecorded ?? []), ...failuresIn(failures)],
    acts: acts ?? [],
    sends: sends ?? [],
    lastSend: route ? { ...sent, ...splitRoute(route) } : undefined,
  }));
}

/** Whether the send of this cycle was an automatic retry. The first act of an operator ends the retries. */
export const isRetry = ({ operation, failures, envelope, sends }: FormerLetter, cycle: number): boolean =>
  operation === null ||
  envelope?.retry?.cycle === cycle ||
  failures.some((one) => one.cycle === cycle && one.isRetried && !one.isOurs) ||
  sends.some((send) => send.cycle === cycle && send.origin === 'retry');

/** Releases up to 1.7.0 have replaced the service's error with a refusal that begins like this. */
const NOT_SENT = 'it was not sent back: ';

/** Returns why a letter was not sent, if that is what the error says. */
export const refusalIn = (error: string | null): string | undefined =>
  error?.startsWith(NOT_SENT) ? error.slice(NOT_SENT.length) : undefined;
