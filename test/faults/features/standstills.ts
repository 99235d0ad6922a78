/** Holds one rule throughout a run: if due work stands still for 60 seconds, `status` is not ok. Pauses and outages restart that time. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { readRuns } from './reports.ts';
import type { Stage } from './stage.ts';
import type { Lane } from '../../../cli/api-client/lanes.ts';

const LIMIT = 60_000;
const INTERVAL = 2_000;

/** The run plans these, so they would satisfy the rule at all times. */
const PLANNED = ['dead_letters', 'failing', 'crashing'];

/** The lanes with due messages, and the last time that any of their messages has changed. An expired lease is a step toward isolating a crash. */
const DUE = `
  select k.lane, array_agg(distinct kind) as kinds,
         concat_ws(' ', max(changed_at), (select nullif(sum(lapses), 0) from ingestion.line where lane = k.lane collate "C")) as progress
    from ingestion.messages m join ingestion.kinds k on k.name = m.kind group by k.lane having bool_or(due_at < now())`;

type Judged = { problems: { code: string }[] };

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

export function watchStandstills({ pools, desk, reports }: Stage) {
  let seen = new Map<string, { progress: string; since: number }>();
  /** The lanes that have stood still, with the problems that were listed at each check. */
  const standstills: { lane: string; codes: string[]; since: Date; sightings: object[] }[] = [];

  /** Resolves with the unplanned problems of the system, and those of some or all kinds. */
  async function readProblems(kinds?: string[]): Promise<string[]> {
    const overview = await desk<Judged & { kinds: (Judged & { kind: string })[] }>('GET', '/v0/overview');
    return [overview, ...overview.kinds.filter(({ kind }) => kinds?.includes(kind) ?? true)]
      .flatMap(({ problems }) => problems.map(({ code }) => code))
      .filter((code) => !PLANNED.includes(code));
  }

  async function check(): Promise<void> {
    const before = seen;
    seen = new Map();
    const { rows } = await pools.destination.query<{ lane: string; kinds: string[]; progress: string }>(DUE);
    const { lanes } = await desk<{ lanes: Lane[] }>('GET', '/v0/lanes');
    for (const { lane, kinds, progress } of rows) {
      if (lanes.some(({ name, paused_at, ready }) => name === lane && (paused_at !== null || ready === null))) continue;
      const known = before.get(lane);
      const since = known?.progress === progress ? known.since : Date.now();
      seen.set(lane, { progress, since });
      if (Date.now() - since < LIMIT) continue;
      const isWorking = readRuns(reports).some(
        (run) => run.lane === lane && (run.end === undefined ? isAlive(run.pid) : run.end > Date.now() - LIMIT),
      );
      if (isWorking) continue;
      const { rows: sightings } = await pools.destination.query<object>('table ingestion.waiting_work');
      standstills.push({ lane, codes: await readProblems(kinds), since: new Date(since), sightings });
    }
  }

  const stop = new AbortController();
  const watching = (async () => {
    // While a server or the web process is down, status is not ok either, but nobody can begin to time a standstill.
    while (!stop.signal.aborted) await Promise.all([check().catch(() => undefined), sleep(INTERVAL)]);
  })();
  onTestFinished(() => {
    stop.abort();
    return watching;
  });

  return {
    readProblems,
    hasSeen: (lane: string, after: Date): boolean => standstills.some((one) => one.lane === lane && one.since >= after),
    expectReported: () =>
      expect(
        standstills.filter(({ codes }) => codes.length === 0),
        'standstills that status has missed',
      ).toEqual([]),
  };
}
