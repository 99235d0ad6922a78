import { readdirSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { cpus, loadavg, platform, release, totalmem } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { outputOf, parseStat, treeOf } from '../local/services/process.ts';

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export async function describeSurroundings() {
  const git = ['--no-optional-locks', 'describe', '--always', '--exclude=*', '--dirty=+'];
  const commit = (await outputOf('git', git, { cwd: import.meta.dirname, timeout: 30_000 })).trim();
  return {
    date: new Date().toISOString(),
    /** Short hash, followed by `+` if there are uncommitted changes. Missing outside a checkout. */
    ...(commit !== '' && { commit }),
    cores: cpus().length,
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    memoryGigabytes: Math.round(totalmem() / 1e8) / 10,
    system: `${platform()} ${release()}`,
    node: process.versions.node,
    /** Load average of the previous minute. Above 1, other programs were running and the figures are too low. */
    loadBefore: Math.round((loadavg()[0] ?? 0) * 100) / 100,
  };
}
export type Surroundings = Awaited<ReturnType<typeof describeSurroundings>>;

type Watched = readonly { name: string; pid: number | undefined }[];

/** Microseconds of CPU used so far. `processes` includes their child processes. */
interface CpuReading {
  processes: Record<string, number>;
  machine: { busy: number; capacity: number };
}

/** Lists the CPU time of all processes, including their exited children. `listProcesses` reads so much more that it disturbs a measurement. */
function listCpuTimes(): { pid: number; parent: number; cpu: number }[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.flatMap((pid) => {
    try {
      return [{ pid, ...parseStat(readFileSync(`/proc/${pid}/stat`, 'utf8')) }];
    } catch {
      // The process has exited.
      return [];
    }
  });
}

/** Returns undefined without /proc. */
export async function readCpu(watched: Watched): Promise<CpuReading | undefined> {
  if (process.platform !== 'linux') return undefined;
  // A list misses the time of a child that has exited but is not yet counted for its parent. That is unlikely to happen twice.
  const lists = [listCpuTimes(), listCpuTimes()];
  const cpuOf = (pid?: number) => Math.max(...lists.map((all) => sum(treeOf(pid, all).map(({ cpu }) => cpu))));
  const used = watched.map(({ name, pid }) => [name, cpuOf(pid)] as const);
  const own = process.cpuUsage();
  const [line = ''] = (await readFile('/proc/stat', 'utf8')).split('\n', 1);
  // user nice system idle iowait irq softirq steal, in ticks of 10 ms. The guest columns after them are included in user.
  const ticks = line.split(/\s+/).slice(1, 9).map(Number);
  const [, , , idle = 0, iowait = 0] = ticks;
  const capacity = sum(ticks);
  return {
    processes: { ...Object.fromEntries(used), bench: own.user + own.system },
    machine: { busy: (capacity - idle - iowait) * 10_000, capacity: capacity * 10_000 },
  };
}

/** CPU used between two readings: microseconds per order for each process, and the share used by other programs. */
export function cpuBetween(before: CpuReading | undefined, after: CpuReading | undefined, orders: number) {
  if (before === undefined || after === undefined) return {};
  const used = Object.entries(after.processes).map(
    ([name, value]) => [name, value - (before.processes[name] ?? 0)] as const,
  );
  const capacity = Math.max(1, after.machine.capacity - before.machine.capacity);
  const foreign = after.machine.busy - before.machine.busy - sum(used.map(([, value]) => value));
  return {
    cpu: Object.fromEntries(used.map(([name, value]) => [name, Math.round((value / Math.max(orders, 1)) * 10) / 10])),
    foreignCpu: Math.round((Math.max(0, foreign) / capacity) * 100) / 100,
  };
}

/** Microseconds of CPU in all processes except this one. */
export const cpuOf = (cpu: Record<string, number> = {}): number => sum(Object.values(cpu)) - (cpu.bench ?? 0);

/** The largest resident size that each process has had, in MB (10^6 bytes). */
export async function readPeakMegabytes(watched: Watched): Promise<Record<string, number>> {
  const peaks: Record<string, number> = {};
  for (const { name, pid = NaN } of watched) {
    const [, kibibytes] = /^VmHWM:\s+(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'utf8')) ?? [];
    peaks[name] = Math.round((Number(kibibytes) * 1_024) / 1e6);
  }
  return peaks;
}

/** Waits up to 20 s until these processes use less than 15% of a core. They may still be cleaning up after the last scenario. */
export async function untilQuiet(watched: Watched): Promise<void> {
  const total = (reading?: CpuReading) => sum(watched.map(({ name }) => reading?.processes[name] ?? 0));
  let used = total(await readCpu(watched));
  for (let looks = 0; looks < 40; looks += 1) {
    await sleep(500);
    const before = used;
    used = total(await readCpu(watched));
    if (used - before < 75_000) return;
  }
}

/** Sums a metric over all its label sets, or over those with `label`, such as `outcome="dead"`. */
export function metricValue(text: string, name: string, label = ''): number {
  const isOf = (line: string) => line.startsWith(name) && /^[ {]/.test(line.slice(name.length)) && line.includes(label);
  const lines = text.split('\n').filter(isOf);
  return sum(lines.map((line) => Number(line.slice(line.lastIndexOf(' ') + 1))));
}
