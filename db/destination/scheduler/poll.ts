// A turn does all the scheduling of a lane's line in one statement. Its steps are in migrations/0020_line.sql.
import { escapeUnicode } from '../../../messages/failure.ts';
import type { GroupHold } from '../../../messages/group-hold.ts';
import { bulkOf } from '../../bulk.ts';
import { lacksCharacter } from '../../errors.ts';
import { type Pool, rowsOf } from '../../pool.ts';

/** The right to run a message. */
export interface Lease {
  messageId: string;
  /** Distinguishes it from other leases on the same message. */
  number: number;
}

export interface GrantedLease extends Lease {
  /** An earlier lease has ended without a release, so the last attempt may lack a record. */
  redelivered: boolean;
  /** How many leases have lapsed since the last release. */
  lapses: number;
}

/** `hold` is what the handler has asked for the group of its message. */
export type ReleasedLease = Lease & { hold?: GroupHold | undefined };

export interface PollRequest {
  lane: string;
  /** The most leases to grant. They count toward the rates at once, so ask only for as many as can start. */
  room: number;
  /** In milliseconds, for new and renewed leases. */
  leaseTime: number;
  renew?: readonly Lease[];
  /** Their attempts are settled and recorded, or there was nothing to do. The row of each message decides what happens next. */
  release?: readonly ReleasedLease[];
  /** Their messages keep their places and are redelivered, without counting a lapse. */
  giveBack?: readonly Lease[];
  /** Set it to false after an outage, until other consumers have had time to renew their leases. The default is true. */
  takesBack?: boolean;
  /** A lease that is taken back counts as a lapse only if the turn runs before this time, by the clock of the database. */
  countsExpiriesUntil?: Date | undefined;
}

export interface Poll {
  granted: GrantedLease[];
  /** The IDs of the messages whose leases were renewed. The other leases of `renew` are lost. */
  renewed: Set<string>;
  /** The time of the turn, by the clock of the database. */
  moment: Date;
  /** Milliseconds after which another turn will find work. It is undefined if only a bell or a release can bring more. */
  wakeIn: number | undefined;
}

const LEASES = bulkOf<Lease>({ id: ['uuid', ({ messageId }) => messageId], lease: ['int8', ({ number }) => number] });

const TURN = `
  select new_lease::float8, taken::text[], taken_lapses, taken_again, renewed::text[], moment, wake_in
    from ingestion.turn($1, $2, $3 * interval '1 ms', $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)`;

interface PollRow {
  new_lease: number | null;
  taken: string[] | null;
  taken_lapses: number[] | null;
  taken_again: boolean[] | null;
  renewed: string[] | null;
  moment: Date;
  wake_in: number | null;
}

/** The largest value of type `integer`. */
const MAX_ROOM = 2 ** 31 - 1;

/**
 * Takes a turn of a lane that has been registered. If it rejects, the turn may have taken effect: repeating its releases does no harm, and
 * the leases that it has granted lapse.
 */
export function pollLane(pool: Pool, request: PollRequest): Promise<Poll> {
  return pollWith(pool, request, String).catch((error: unknown) => {
    if (!lacksCharacter(error)) throw error;
    return pollWith(pool, request, escapeUnicode);
  });
}

/** `textOf` converts the names of services, which handlers choose, so that the database can store them. */
async function pollWith(pool: Pool, request: PollRequest, textOf: (service: string) => string): Promise<Poll> {
  const holds = bulkOf<ReleasedLease>({
    service: ['text', ({ hold }) => hold?.service && textOf(hold.service)],
    delay: ['int8', ({ hold }) => hold?.delay && Math.ceil(hold.delay)],
  });
  const { lane, room, leaseTime, renew = [], release = [], giveBack = [], takesBack = true } = request;
  const [row] = await rowsOf<PollRow>(pool, {
    name: 'turn',
    text: TURN,
    values: [
      ...[lane, Math.min(room, MAX_ROOM), leaseTime, takesBack, request.countsExpiriesUntil],
      ...LEASES.values(renew),
      ...LEASES.values(release),
      ...holds.values(release.some(({ hold }) => hold) ? release : []),
      ...LEASES.values(giveBack),
    ],
  });
  if (!row) throw new TypeError('a turn has returned no row');
  return {
    granted: (row.taken ?? []).map((messageId, n) => ({
      messageId,
      number: row.new_lease ?? 0,
      redelivered: row.taken_again?.[n] ?? false,
      lapses: row.taken_lapses?.[n] ?? 0,
    })),
    renewed: new Set(row.renewed),
    moment: row.moment,
    wakeIn: row.wake_in ?? undefined,
  };
}

/** SQL that tells whether a turn of lane `l` would find an arrival that is due, a group that is ready, or a lease that has lapsed. */
export const HAS_WORK = `(
  (select at <= now() from ingestion.arrivals where lane = l.name collate "C" order by at limit 1)
  or l.paused_at is null and (select ready_at <= now() from ingestion.groups
                               where lane = l.name collate "C" and ready_at is not null order by ready_at limit 1)
  or (select true from ingestion.line where lane = l.name collate "C" and lease is not null and until < now() order by group_key limit 1)
) is true`;

/** The time of the database, until a turn has told it. */
export async function readClock(pool: Pool): Promise<Date> {
  const [row] = await rowsOf<{ now: Date }>(pool, 'select clock_timestamp() as now');
  return row?.now ?? new Date();
}
