import { execFile, type ExecFileOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { connect } from 'node:net';
import { basename, delimiter, join, sep } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { isError } from '../../runtime/errors.ts';

export interface Command {
  name: string;
  file: string;
  args: readonly string[];
  env?: NodeJS.ProcessEnv | undefined;
  cwd?: string;
  input?: string;
  stopSignal?: NodeJS.Signals;
  signal?: AbortSignal | undefined;
  onLine?: ((line: string, stream: 'stdout' | 'stderr') => unknown) | undefined;
}

export const SUCCESS = 'ended with exit code 0';

/** Thrown when a process fails or never becomes ready. `how` describes what happened, such as "ended with exit code 1". */
export class ProcessError extends Error {
  override readonly name = 'ProcessError';
  readonly process: string;
  readonly how: string;
  readonly output: string;
  /** Extra context for the error in `output`, such as the log of a failed build step. */
  readonly details: string;
  constructor(process: string, how: string, output: string, details = '') {
    super(`${process} ${how}:\n${output}`);
    [this.process, this.how, this.output, this.details] = [process, how, output, details];
  }
}

/** Maps a callback that kills a running child's process group to the ID of that group. All are invoked when this process exits. */
const running = new Map<() => void, number | undefined>();
process.on('exit', () => running.forEach((_, end) => end()));

const observers = new Set<() => void>();

/** Reports the process groups of all running children, now and after each change. Returns a function that stops the reports. */
export function observeGroups(report: (groups: number[]) => void): () => void {
  const observer = () => report([...running.values()].filter((group) => group !== undefined));
  observers.add(observer);
  observer();
  return () => void observers.delete(observer);
}

/** Spawns a child in its own process group, so that it does not receive Ctrl-C. When the child exits, the rest of its group is killed. */
export function startProcess(command: Command) {
  const { name, file, args, env = process.env, cwd, onLine } = command;
  const child = spawn(file, args, { detached: true, env, cwd });
  // Ignore write errors, because the child may exit without reading stdin.
  child.stdin.once('error', () => undefined);
  child.stdin.end(command.input);
  const lastLines: string[] = [];
  for (const stream of ['stdout', 'stderr'] as const)
    createInterface(child[stream]).on('line', (line) => {
      if (lastLines.push(line) > 40) lastLines.shift();
      onLine?.(line, stream);
    });

  const signalGroup = (signal: NodeJS.Signals) => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, signal);
    } catch {
      // The process group has already exited.
    }
  };
  const endGroup = () => signalGroup('SIGKILL');
  running.set(endGroup, child.pid);
  for (const observer of observers) observer();

  let hasExited = false;
  const exited = new Promise<string>((resolve) => {
    const end = (how: string) => {
      hasExited = true;
      // Kill the rest of the group immediately, before the system can reuse its ID.
      if (running.delete(endGroup)) endGroup();
      for (const observer of observers) observer();
      // Wait for the remaining output, but only briefly, because a descendant may be holding the pipes open.
      void Promise.race([once(child, 'close'), sleep(300, undefined, { ref: false })])
        .catch(() => undefined)
        .then(() => resolve(how));
    };
    child.once('error', (error) => end(`could not be started: ${error.message}`));
    child.once('exit', (code, signal) => end(signal ? `ended by ${signal}` : `ended with exit code ${code ?? '?'}`));
  });
  /** Kills the process and all its descendants. Resolves once they have exited. */
  const kill = async () => {
    if (!hasExited && child.pid !== undefined) {
      // Walk the process tree, because some children, such as PostgreSQL's, leave the process group.
      const tree = treeOf(child.pid, await listProcesses());
      endGroup();
      await endProcesses(tree);
    }
    await exited;
  };
  /** Requests a graceful stop. If the process is still running after `deadline` ms, kills it and its descendants. */
  const stop = async (deadline = 8_000, signal = command.stopSignal) => {
    if (!hasExited) {
      child.kill(signal);
      await Promise.race([exited, sleep(deadline, undefined, { ref: false })]);
    }
    await kill();
  };
  const interrupt = () => void stop(3_000, 'SIGINT');
  command.signal?.addEventListener('abort', interrupt, { once: true });
  void exited.then(() => command.signal?.removeEventListener('abort', interrupt));

  return {
    name,
    pid: child.pid,
    exited,
    hasExited: () => hasExited,
    lastLines: () => lastLines.join('\n'),
    signal: (signal: NodeJS.Signals) => child.kill(signal),
    /** Suspends the process group until `resume` is called, to simulate a hang. */
    pause: () => signalGroup('SIGSTOP'),
    resume: () => signalGroup('SIGCONT'),
    stop,
    kill,
  };
}
export type ServiceProcess = ReturnType<typeof startProcess>;

const NO_ANSWER = 'it did not answer';

/** Polls until `isReady` resolves with true, retrying on errors. Throws if the service exits or is not ready within `deadline` ms. */
export async function untilReady(
  service: ServiceProcess,
  isReady: () => Promise<boolean>,
  deadline: number,
  onReason?: (reason: string) => void,
): Promise<void> {
  const giveUpAt = Date.now() + deadline;
  for (let reason = NO_ANSWER; ;) {
    if (service.hasExited()) throw new ProcessError(service.name, await service.exited, service.lastLines());
    try {
      if (await isReady()) return;
      reason = NO_ANSWER;
    } catch (error) {
      reason = isError(error) ? error.message : String(error);
      onReason?.(reason);
    }
    if (Date.now() > giveUpAt) {
      await service.kill();
      throw new ProcessError(service.name, `was not ready after ${deadline / 1000} s (${reason})`, service.lastLines());
    }
    await Promise.race([sleep(100), service.exited]);
  }
}

/** Runs a command to completion. On failure, throws an error that includes the last lines of output. */
export async function runToEnd(command: Command): Promise<void> {
  const child = startProcess(command);
  const how = await child.exited;
  if (how !== SUCCESS) throw new ProcessError(command.name, how, child.lastLines());
}

/** Resolves with true if 127.0.0.1 accepts a TCP connection on this port, and rejects otherwise. */
export async function connects(port: number): Promise<boolean> {
  const socket = connect({ port, host: '127.0.0.1', timeout: 2_000 });
  socket.once('timeout', () => socket.destroy(new Error('the connection timed out')));
  try {
    await once(socket, 'connect');
    return true;
  } finally {
    socket.destroy();
  }
}

export function findOnPath(program: string, path = process.env.PATH ?? ''): string | undefined {
  const folders = path.split(delimiter).filter((folder) => folder !== '');
  return folders.map((folder) => join(folder, program)).find((file) => existsSync(file));
}

/** Returns a command's stdout, or an empty string if the command is missing, fails or times out (after 3 s by default). */
export const outputOf = (file: string, args: readonly string[], options: ExecFileOptions = {}): Promise<string> =>
  promisify(execFile)(file, args, { timeout: 3_000, killSignal: 'SIGKILL', ...options }).then(
    ({ stdout }) => stdout.toString(),
    () => '',
  );

/** A process on this machine. Fields are empty if the current user lacks permission to read them. */
interface RunningProcess {
  pid: number;
  parent: number;
  /** The process's start time, which distinguishes it from a later process that reuses its PID. */
  started: string;
  args: string[];
  environment: string[];
  folder: string | undefined;
  /** CPU time in microseconds, including children that have exited. Linux only. */
  cpu?: number;
}

export async function listProcesses(): Promise<RunningProcess[]> {
  if (process.platform !== 'linux') return listByPs();
  const pids = (await readdir('/proc')).filter((entry) => /^\d+$/.test(entry)).map(Number);
  return (await Promise.all(pids.map(readProc))).filter((found) => found !== undefined);
}

export async function findProcess(pid: number): Promise<RunningProcess | undefined> {
  if (process.platform === 'linux') return readProc(pid);
  return (await listByPs()).find((candidate) => candidate.pid === pid);
}

export async function stillRuns(known: { pid: number; started: string }): Promise<boolean> {
  return (await findProcess(known.pid))?.started === known.started;
}

export function treeOf<T extends { pid: number; parent: number }>(pid: number | undefined, all: readonly T[]): T[] {
  const tree = all.filter((candidate) => candidate.pid === pid);
  for (const member of tree) tree.push(...all.filter((candidate) => candidate.parent === member.pid));
  return tree;
}

/** Signals each process, then waits up to `deadline` ms for all of them to exit. PostgreSQL gets SIGINT in place of SIGTERM. */
export async function endProcesses(
  processes: readonly RunningProcess[],
  signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL',
  deadline = 5_000,
): Promise<void> {
  for (const known of processes) {
    // Send SIGINT to PostgreSQL so that it disconnects its clients. On SIGTERM, it would wait for them.
    const isAsked = signal === 'SIGTERM' && programOf(known) === 'postgres';
    try {
      if (await stillRuns(known)) process.kill(known.pid, isAsked ? 'SIGINT' : signal);
    } catch {
      // The process exited in the meantime.
    }
  }
  const giveUpAt = Date.now() + deadline;
  for (const known of processes) while (Date.now() < giveUpAt && (await stillRuns(known))) await sleep(20);
}

/** The environment variable that tags each child process with its data folder. */
export const DATA_FOLDER_VARIABLE = 'ORDER_INGESTION_DATA_FOLDER';

/** Finds a data folder's leftover processes, such as those orphaned by a killed launcher. */
export async function findLeftovers(dataFolder: string): Promise<RunningProcess[]> {
  return (await listProcesses()).filter((found) => found.pid !== process.pid && belongsTo(dataFolder, found));
}

/** Whether a process belongs to a data folder. PostgreSQL and Redis overwrite their environment, so match them by data directory. */
export function belongsTo(dataFolder: string, running: RunningProcess): boolean {
  if (running.environment.includes(`${DATA_FOLDER_VARIABLE}=${dataFolder}`)) return true;
  const data = programOf(running) === 'redis-server' ? running.folder : clusterOf(running);
  return data?.startsWith(dataFolder + sep) ?? false;
}

const clusterOf = (running: RunningProcess): string | undefined =>
  programOf(running) === 'postgres' ? running.args[running.args.indexOf('-D') + 1] : undefined;

/** Returns the program name, stripping the address that Redis appends to argv[0]: `redis-server 127.0.0.1:6379`. */
export const programOf = ({ args }: RunningProcess): string => basename(args[0]?.split(' ', 1)[0] ?? '');

/** Stops leftover Node processes, then leftover databases and brokers. Each group gets 8 s before SIGKILL. Returns whether there were any. */
export async function stopLeftovers(dataFolder: string, say?: (text: string) => void): Promise<boolean> {
  const leftovers = await findLeftovers(dataFolder);
  if (leftovers.length > 0) say?.(`Stopping ${leftovers.length} processes left behind by an earlier start ...`);
  const isOurs = (running: RunningProcess) => programOf(running) === 'node';
  for (const group of [leftovers.filter(isOurs), leftovers.filter((running) => !isOurs(running))]) {
    await endProcesses(group, 'SIGTERM', 8_000);
    await endProcesses(group);
  }
  return leftovers.length > 0;
}

/** Parses `/proc/<pid>/stat`. */
export function parseStat(stat: string) {
  // The second field is the program's name in parentheses. The name may itself contain parentheses and spaces.
  const [state, parent, ...rest] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // Sum utime, stime, cutime and cstime, which are in 10 ms ticks.
  const cpu = rest.slice(9, 13).reduce((sum, ticks) => sum + Number(ticks) * 10_000, 0);
  return { state, parent: Number(parent), startTicks: rest[17] ?? '', cpu };
}

async function readProc(pid: number): Promise<RunningProcess | undefined> {
  try {
    const { state, parent, startTicks, cpu } = parseStat(await readFile(`/proc/${pid}/stat`, 'utf8'));
    // Treat zombies as exited. They are only waiting to be reaped.
    if (state === 'Z' || state === 'X') return undefined;
    return {
      pid,
      parent,
      started: `${startTicks}@${(await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim()}`,
      args: splitAtNul(await readFile(`/proc/${pid}/cmdline`, 'utf8')),
      environment: splitAtNul(await readFile(`/proc/${pid}/environ`, 'utf8').catch(() => '')),
      folder: await readlink(`/proc/${pid}/cwd`).catch(() => undefined),
      cpu,
    };
  } catch {
    return undefined;
  }
}

const splitAtNul = (text: string) => text.split('\0').filter((part) => part !== '');

/** Used on macOS, which does not have /proc. With -E, `ps` appends the environment to the arguments. */
async function listByPs(): Promise<RunningProcess[]> {
  const options = ['-A', '-E', '-ww', '-o', 'pid=,ppid=,state=,lstart=,command='];
  const { stdout } = await promisify(execFile)('ps', options, { maxBuffer: 64 * 2 ** 20, env: { LC_ALL: 'C' } });
  return stdout.split('\n').flatMap((line) => {
    const match = /^\s*(\d+)\s+(\d+)\s+(\S+)\s+(\S+\s+\S+\s+\d+\s+[\d:]+\s+\d+)\s+(.*)$/.exec(line);
    if (!match || match[3]?.startsWith('Z')) return [];
    const words = (match[5] ?? '').split(' ');
    const process = { pid: Number(match[1]), parent: Number(match[2]), started: match[4] ?? '' };
    return [{ ...process, args: words, environment: words, folder: undefined }];
  });
}
