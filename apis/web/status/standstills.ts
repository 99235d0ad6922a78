// Looks for work that does not move, whatever the reason. A single look cannot tell a standstill from a busy moment or a deploy, so a task
// records where work waits, together with a value that changes when it moves.
import { type Activity, readActivity } from '../../../db/destination/activity.ts';
import {
  type DueWork,
  noteSightings,
  readDueWork,
  type Sighting,
} from '../../../db/destination/status/waiting-work.ts';
import { readNextSends } from '../../../desk/store/next-sends.ts';
import type { Lanes } from '../../../messages/lanes.ts';
import { intakeQueue, laneQueue, realName } from '../../../rabbitmq/topology.ts';
import { sumOf } from '../by-kind.ts';
import type { ConsumedQueue } from '../queue-depths.ts';
import type { Services } from '../services.ts';

/** In milliseconds. It is longer than the sweeper and an expiring lease need by default, and short enough to report within a minute. */
const ALLOWED = 44_000;
/** A century. The depth of a queue is only recorded for autoscalers, and is never a standstill. */
const NEVER = 100 * 365 * 86_400_000;

export interface WorkReads extends DueWork {
  activity: readonly Activity[];
  /** Identifies the letters that each kind should send back next. */
  nextSends: ReadonlyMap<string, string>;
  /** Keyed by their names in the broker. */
  queues: ReadonlyMap<string, ConsumedQueue>;
  prefix: string;
}

/** Rejects if the destination or the broker does not respond. */
export async function lookForWork(
  { pool, queues, lanes }: Pick<Services, 'pool' | 'queues' | 'lanes'>,
  prefix: string,
) {
  const reads = {
    queues: await queues.readConsumed(),
    ...(await readDueWork(pool)),
    activity: await readActivity(pool),
    nextSends: await readNextSends(pool),
  };
  await noteSightings(pool, sightingsOf({ ...reads, prefix }, lanes));
}

const sighting = (place: Sighting['place'], name: string, progress: unknown = '', more: Partial<Sighting> = {}) => ({
  ...{ place, name, progress: JSON.stringify(progress), queued: 0, allowed: ALLOWED },
  ...more,
});

export function sightingsOf(reads: WorkReads, lanes: Lanes): Sighting[] {
  return [
    ...[...reads.queues].flatMap(([name, { ready, consumers }]) =>
      ready > 0 && consumers === 0 ? sighting('queue', name, '', { queued: ready }) : [],
    ),
    ...reads.kinds.map(({ kind, servedAt }) => sighting('kind', kind, servedAt)),
    ...reads.lanes.flatMap((lane) => inLane(lane, reads, lanes)),
    ...(reads.firstWaitChange ? [sighting('waits', 'ingestion.wait_changes', reads.firstWaitChange)] : []),
    ...reads.operations.map(({ id, progress }) => sighting('operation', id, progress)),
  ];
}

function inLane(lane: DueWork['lanes'][number], reads: WorkReads, lanes: Lanes): Sighting[] {
  const { name } = lane;
  const names = new Set([...lanes.namesIn(name), ...lanes.unknownAmong(lane.kinds)]);
  const kinds = reads.kinds.filter(({ kind }) => names.has(kind));
  const activity = reads.activity.filter(({ kind }) => names.has(kind));
  const [own, intake] = [laneQueue(name), intakeQueue(name)].map((queue) => reads.queues.get(realName(reads, queue)));
  const lastAttempt = Math.max(0, ...activity.map(({ activeAt }) => Number(activeAt)));
  const found: Sighting[] = [];
  if (intake?.consumers && intake.ready + intake.unacknowledged > 0) {
    const progress = [lastAttempt, sumOf(kinds, 'waiting'), intake.acknowledged];
    found.push(sighting('intake', realName(reads, intakeQueue(name)), progress, { queued: intake.ready }));
  }
  if (own?.ready) found.push(sighting('depth', name, '', { queued: own.ready, allowed: NEVER }));
  if (lane.mustWait) return found;

  for (const [kind, next] of reads.nextSends) if (lanes.of(kind) === name) found.push(sighting('letters', kind, next));
  const allowed = ALLOWED + (lanes.all.get(name)?.rate?.milliseconds ?? 0);
  const { ready = 0, unacknowledged = 0, acknowledged = 0 } = own?.consumers ? own : {};
  const inFlight = sumOf(activity, 'inFlight');
  const isRunning = lane.hasLeases || kinds.some((kind) => kind.isRunning) || (reads.hasClaims && inFlight > 0);
  const due = kinds.filter(({ firstDue }) => firstDue !== null);
  if (!isRunning && (lane.isRunnable || due.length + ready + unacknowledged + inFlight > 0)) {
    // Duplicates and messages for later move without an attempt. So do wake-ups, which prove nothing about the scheduler's messages.
    const oldest = Math.min(...activity.map(({ oldestAt }) => oldestAt?.getTime() ?? Infinity));
    const progress = [lastAttempt, lane.firstPending, oldest, due.length > 0 || lane.isRunnable || acknowledged];
    found.push(sighting('lane', name, progress, { queued: lane.isRunnable ? 0 : ready, allowed }));
  }
  // A message can be left behind while its lane works on others. Its ticket is not just queued if the queue is empty.
  if (ready === 0 && due.length > 0)
    found.push(sighting('overdue', name, due.map(({ firstDue }) => firstDue).sort()[0], { allowed }));
  return found;
}
