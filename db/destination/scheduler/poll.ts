// A poll does all of a lane's scheduling in one statement. See contributing/scheduler.md.
import { escapeUnicode } from '../../../messages/failure.ts';
import type { GroupHold } from '../../../messages/group-hold.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { bulkOf } from '../../bulk.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { AT_BREAKPOINT } from '../messages/claims.ts';
import { writeOrEscape } from '../messages/encoding.ts';
import { MESSAGE_COLUMNS, messagesOfJson } from '../messages/messages.ts';
import type { LeasedAhead } from './ahead.ts';

/** The right to run a message. */
export interface Lease {
  messageId: string;
  /** Distinguishes successive leases on the same message. */
  number: number;
}

export interface GrantedLease extends Lease {
  /** True if a previous lease ended without being released, so the last attempt may not have been recorded. */
  redelivered: boolean;
  /** How many leases have expired since the last release. */
  expiries: number;
  /** Set if it was granted beyond `room`. */
  ahead?: LeasedAhead;
}

/** `hold` is the group hold requested by the handler, if any. */
export type ReleasedLease = Lease & { hold?: GroupHold | undefined };

export interface PollRequest {
  lane: string;
  /** The maximum number of leases to grant. Leases count against rate limits immediately, so request only as many as can start. */
  room: number;
  /** How many more leases to grant if `room` is used up. Only some messages allow that. */
  ahead?: number;
  /** The duration of new and renewed leases, in milliseconds. */
  leaseTime: number;
  renew?: readonly Lease[];
  /** Leases whose work is settled and recorded. The state of each message decides what happens next. */
  release?: readonly ReleasedLease[];
  /** Leases to return unfinished. The messages keep their queue positions and are redelivered. This does not count as an expiry. */
  giveBack?: readonly Lease[];
  /** Whether to reclaim expired leases (default: true). Pass false after an outage, until other consumers have had time to renew. */
  takesBack?: boolean;
  /** If the poll runs after this time (by the database clock), the database has stalled, so expired leases are not counted as consumer crashes. */
  countsExpiriesUntil?: Date | undefined;
}

interface Poll {
  granted: GrantedLease[];
  /** The rows of the leased messages. Undefined if they are too many or too large, or if an earlier attempt may still be running. */
  rows: Map<string, KeptMessage> | undefined;
  /** IDs of the messages whose leases were renewed. Any other lease that we asked to renew has been lost. */
  renewed: Set<string>;
  /** The database time when the poll ran. */
  moment: Date;
  /** Milliseconds until there may be more work to poll for, apart from wake-ups and releases. */
  wakeIn: number;
}

const LEASES = bulkOf<Lease>({ id: ['uuid', ({ messageId }) => messageId], lease: ['int8', ({ number }) => number] });
type Hold = GroupHold | undefined;
const HOLDS = bulkOf<Hold>({
  service: ['text', (hold) => hold?.service],
  delay: ['int8', (hold) => hold?.delay && Math.ceil(hold.delay)],
});
const escapeHolds = (holds: Hold[]) =>
  holds.map((one) => (one?.service ? { service: escapeUnicode(one.service) } : one));

// The driver reads one JSON value faster than thirty columns, or than arrays.
const pollOf = (early: string, writers: string) => `
  select json_build_array(coalesce(new_lease, ingestion.turn_number()), taken, taken_lapses, taken_again, renewed,
                          date_part('epoch', moment) * 1000, wake_in, early, ${writers}, (
           select json_agg(json_build_array(${MESSAGE_COLUMNS}))
             from ingestion.read_leased(taken || early) r, lateral (select (r.message).*) m,
                  lateral (select (r.content).*, octet_length((r.content).body) as size) b
            where cardinality(taken || early) <= 10 and (true = any (taken_again)) is not true)) as poll
    from ingestion.turn($1, $2, $3 * interval '1 ms', $4 and not ${AT_BREAKPOINT}, $5, $6, $7, $8, $9, $10, $11, $12, $13),
         lateral (select ${early} offset 0) a (early)`;
const POLL = { name: 'poll', text: pollOf('null::uuid[]', 'null') };
const POLL_AHEAD = {
  name: 'poll_ahead',
  text: pollOf(
    `case when coalesce(cardinality(taken), 0) = $2 then ingestion.grant_ahead($1, moment, $3 * interval '1 ms', $14) end`,
    // This statement's snapshot is older than any read of these rows, so a change in between counts, too.
    'array(select (select xmin::text from ingestion.messages where message_id = id) from unnest(early) id)',
  ),
};

type Answer = [
  lease: number,
  taken: string[] | null,
  expiries: number[] | null,
  redelivered: boolean[] | null,
  renewed: string[] | null,
  moment: number,
  wakeIn: number,
  early: string[] | null,
  writers: (string | null)[] | null,
  rows: unknown[][] | null,
];

/** The maximum PostgreSQL `integer`. */
const MAX_ROOM = 2 ** 31 - 1;

/** Polls a registered lane. A failed poll may still have taken effect, but is safe to retry: releases are idempotent, and any granted leases will expire. */
export async function pollLane(pool: Pool, request: PollRequest): Promise<Poll> {
  const { lane, room, ahead = 0, leaseTime, renew = [], release = [], giveBack = [], takesBack = true } = request;
  const valuesWith = (holds: readonly Hold[]) => [
    ...[lane, Math.min(room, MAX_ROOM), leaseTime, takesBack, request.countsExpiriesUntil],
    ...[...LEASES.values(renew), ...LEASES.values(release), ...HOLDS.values(holds), ...LEASES.values(giveBack)],
    ...(ahead > 0 ? [ahead] : []),
  ];
  const holds = release.some(({ hold }) => hold) ? release.map(({ hold }) => hold) : [];
  const [row] = await writeOrEscape([holds], escapeHolds, ([some = []]) =>
    rowsOf<{ poll: Answer }>(pool, { ...(ahead > 0 ? POLL_AHEAD : POLL), values: valuesWith(some) }),
  );
  if (!row) throw new TypeError('a poll has returned no row');
  const [number, taken, expiries, redelivered, renewed, moment, wakeIn, early, writers, rows] = row.poll;
  const firstAhead = taken?.length ?? 0;
  const granted = [...(taken ?? []), ...(early ?? [])].map((messageId, n) => ({
    messageId,
    number,
    redelivered: redelivered?.[n] ?? false,
    expiries: expiries?.[n] ?? 0,
    ...(n >= firstAhead && { ahead: { messageId, writer: writers?.[n - firstAhead] ?? null } }),
  }));
  return {
    granted,
    rows: rows?.length === granted.length ? messagesOfJson(rows) : undefined,
    renewed: new Set(renewed),
    moment: new Date(moment),
    wakeIn,
  };
}

/** Ends early leases whose jobs have not started. Unlike `giveBack`, it leaves no trace, so they can still be canceled or replaced. */
export async function returnUnused(pool: Pool, lane: string, leases: readonly Lease[]): Promise<void> {
  await pool.query('select ingestion.return_unused($1, $2, $3)', [lane, ...LEASES.values(leases)]);
}

/** Makes the consumers of these lanes poll, as `sendIn` does. A failure costs only a second, because they also check for work regularly. */
export async function notifyLanes(pool: Pool, lanes: Iterable<string>): Promise<void> {
  await pool.query(`select pg_notify('ingestion_sent', lane) from unnest($1::text[]) lane`, [[...new Set(lanes)]]);
}

/** Reads the database clock. Only needed before the first poll, because each poll returns the time. */
export async function readClock(pool: Pool): Promise<Date> {
  const [row] = await rowsOf<{ now: Date }>(pool, 'select clock_timestamp() as now');
  return row?.now ?? new Date();
}
