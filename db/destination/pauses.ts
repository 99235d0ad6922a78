// A pause belongs to kinds, and a lane is paused for as long as a paused kind could run in it. Consumers and polls only read the result,
// `lanes.paused_at`. `recovery pause-copy` and SQL scripts also write that column, so a change there pauses or resumes the lane's kinds.
import { isDeepStrictEqual } from 'node:util';
import { isRunning, type KindSummary, overlap } from '../../messages/config-summary.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { type Database, hasRow, type Pool, type PoolClient, rowsOf } from '../pool.ts';
import { writeAudit } from './access/users.ts';
import { readConfigs, withConfigsLocked } from './configs.ts';
import { type LaneState, readLanes } from './lanes.ts';

interface Pause {
  names: string[];
  lanes: string[];
  paused_at: string;
  paused_by: string | null;
}

interface StoredLane extends Pick<Pause, 'paused_by'> {
  name: string;
  paused_at: string | null;
  /** A lane that is no longer used keeps its last kinds. `current` leaves out those that have moved on. */
  kinds: string[];
  current: string[];
}

interface State {
  pauses: Pause[];
  lanes: StoredLane[];
  /** The kinds of all running processes. */
  running: KindSummary[];
  now: string;
}

async function readState(database: Database): Promise<State> {
  const [stored] = await rowsOf<Omit<State, 'running'>>(
    database,
    `select to_json(array(select p from ingestion.pauses p)) as pauses, to_json(now()) as now,
            coalesce(json_agg(l order by name), '[]') as lanes
       from (select name, paused_at, paused_by, kinds,
                    array(select unnest(kinds) except select k.name from ingestion.kinds k where k.lane <> s.name and paused_at is not null) as current
               from ingestion.lanes s) l`,
  );
  if (!stored) throw new Error('the destination has not returned its pauses');
  return { ...stored, running: (await readConfigs(database)).filter(isRunning).flatMap(({ kinds }) => kinds) };
}

const sorted = (names: readonly string[]) => [...new Set(names)].sort();

/** The running configs know best which kinds a lane has, because the stored list may be from a deploy that was rolled back. */
function namesIn(lane: string, listed: readonly string[], { running }: State): string[] {
  const names = running.flatMap((kind) => (kind.lane === lane ? kind.names : []));
  return names.length > 0 ? names : [...listed];
}

/** Returns the stored pauses, after the changes that others have made directly to the lanes. */
function currentPauses(state: State): Pause[] {
  const open = state.lanes.flatMap(({ name, paused_at }) => (paused_at === null ? name : []));
  const held = state.pauses.flatMap(({ lanes }) => lanes);
  const added = state.lanes.flatMap(({ name, current, paused_at, paused_by }) =>
    paused_at === null || held.includes(name)
      ? []
      : namesIn(name, current, state).map((kind) => ({ names: [kind], lanes: [name], paused_at, paused_by })),
  );
  return [...state.pauses.filter(({ lanes }) => !overlap(lanes, open)), ...added];
}

/** Gives each pause all names of its kind, and the lanes in which that could run. */
async function follow(database: Database, pauses: readonly Pause[], state: State): Promise<Pause[]> {
  const followed: Pause[] = [];
  for (const pause of pauses) {
    const versions = state.running.filter((kind) => overlap(kind.names, pause.names));
    const names = sorted([pause, ...versions].flatMap((one) => one.names));
    const lanes = [
      ...state.running.flatMap((kind) => (overlap(kind.names, names) ? kind.lane : [])),
      ...state.lanes.flatMap(({ name, kinds }) => (overlap(namesIn(name, kinds, state), names) ? name : [])),
    ];
    for (const former of pause.lanes.filter((lane) => !lanes.includes(lane)))
      if (versions.length > 0 && (await waitsIn(database, former, names))) lanes.push(former);
    const same = followed.find((other) => overlap(other.names, names));
    if (same)
      Object.assign(same, { names: sorted([...same.names, ...names]), lanes: sorted([...same.lanes, ...lanes]) });
    else followed.push({ ...pause, names, lanes: sorted(lanes) });
  }
  return followed;
}

const waitsIn = (database: Database, lane: string, names: readonly string[]): Promise<boolean> =>
  hasRow(
    database,
    'select from ingestion.messages where due_at is not null and lane = $1 and kind = any ($2) limit 1',
    [lane, names],
  );

/** Replaces the pauses, and resumes the lanes that only the previous ones needed. */
async function save(client: PoolClient, wanted: readonly Pause[], state: State): Promise<void> {
  const pauses = await follow(client, wanted, state);
  if (!isDeepStrictEqual(pauses, state.pauses)) {
    await client.query('delete from ingestion.pauses');
    const text = 'insert into ingestion.pauses select * from json_populate_recordset(null::ingestion.pauses, $1)';
    await client.query(text, [JSON.stringify(pauses)]);
  }
  for (const name of sorted([...state.pauses, ...currentPauses(state), ...pauses].flatMap(({ lanes }) => lanes))) {
    const pause = pauses.find(({ lanes }) => lanes.includes(name));
    const wasPaused = state.lanes.some((lane) => lane.name === name && lane.paused_at !== null);
    if (wasPaused !== (pause !== undefined)) await setPaused(client, name, pause);
  }
}

const setPaused = (client: PoolClient, lane: string, pause?: Pick<Pause, 'paused_at' | 'paused_by'>) =>
  client.query(
    `insert into ingestion.lanes as l (name, paused_at, paused_by) values ($1, $2, $3)
     on conflict (name) do update set paused_at = $2, paused_by = $3 where (l.paused_at is null) <> (excluded.paused_at is null)`,
    [lane, pause?.paused_at, pause?.paused_by],
  );

/** Lets the pauses follow their kinds. Call it inside `withConfigsLocked`. */
export async function applyPauses(client: PoolClient): Promise<void> {
  const state = await readState(client);
  await save(client, currentPauses(state), state);
}

/** Like `applyPauses`, but takes the lock itself, and only if there is something to change. */
export async function refreshPauses(pool: Pool): Promise<void> {
  const state = await readState(pool);
  if (!isDeepStrictEqual(await follow(pool, currentPauses(state), state), state.pauses))
    await withConfigsLocked(pool, applyPauses);
}

/** A name means one of our kinds, else a lane that is in use, else a kind of another config, else a lane that is no longer used. */
async function findLane(client: PoolClient, name: string, lanes: Lanes | undefined, state: State) {
  const isOurKind = lanes?.unknownAmong([name]).length === 0;
  const isInUse = state.running.some(({ lane }) => lane === name);
  const ofOthers = state.running.find(({ names }) => names.includes(name))?.lane;
  const [found] = await rowsOf<{ name: string }>(
    client,
    'select name from ingestion.lanes where name = any ($1::text[]) order by array_position($1, name) limit 1',
    [isInUse && !isOurKind ? [name] : [lanes?.find(name), ofOthers, name]],
  );
  return state.lanes.find((lane) => lane.name === found?.name);
}

/** Pauses or resumes all kinds of a lane, given its name or that of one of them. Resolves with undefined if there is no such lane. */
export const pauseLane = (
  pool: Pool,
  name: string,
  { isPaused, actor, lanes }: { isPaused: boolean; actor: string; lanes?: Lanes },
): Promise<LaneState | undefined> =>
  withConfigsLocked(pool, async (client) => {
    await applyPauses(client);
    const state = await readState(client);
    const lane = await findLane(client, name, lanes, state);
    if (!lane) return undefined;
    const own = lanes?.namesIn(lane.name) ?? [];
    const names = own.length > 0 ? own : namesIn(lane.name, lane.current, state);
    const stamp = { paused_at: state.now, paused_by: actor };
    const wanted = isPaused
      ? [...state.pauses, ...names.map((kind) => ({ names: [kind], lanes: [], ...stamp }))]
      : state.pauses.filter((pause) => !overlap(pause.names, names) && !pause.lanes.includes(name));
    await save(client, wanted, state);
    // A lane without kinds can be paused, too.
    if (isPaused) await setPaused(client, lane.name, stamp);
    else if (state.lanes.some((row) => row.name === name)) await setPaused(client, name);
    const after = await readState(client);
    if (!isDeepStrictEqual([state.pauses, state.lanes], [after.pauses, after.lanes]))
      await writeAudit(client, { actor, action: isPaused ? 'pause_lane' : 'resume_lane', detail: { lane: lane.name } });
    return (await readLanes(client)).find((one) => one.name === lane.name);
  });
