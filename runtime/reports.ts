// A process reports why it is not ready, so that the reason appears in the list of problems. A healthy process reports nothing.
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import Type, { type Static } from 'typebox';
import { inTime, unlessAborted } from './abort.ts';
import type { Task } from './tasks.ts';

const LONGEST_REASON = 2_000;

export const ProcessReport = Type.Object({
  id: Type.String({ format: 'uuid' }),
  process: Type.String({ pattern: '^[\\w .:-]{1,200}$', description: 'Its role, host and process ID.' }),
  reason: Type.Optional(Type.String({ maxLength: LONGEST_REASON, description: 'Missing once the problem is over.' })),
  since: Type.String({ format: 'date-time' }),
});
export type ProcessReport = Static<typeof ProcessReport>;

export type SendReport = (report: ProcessReport) => Promise<unknown>;

/** In milliseconds. A report expires after `REPORT_TTL`, because its process may have been killed. */
const INTERVAL = 2_000;
const CLOSE_TIMEOUT = 500;
export const REPORT_TTL = 20_000;
/** How many checks in a row must fail before a process reports, so that neither a reconnect nor a normal start counts as a problem. */
const CHECKS = { running: 3, starting: 20 };

interface Options {
  role: string;
  /** Its first reason should only say that the process is starting. */
  notReady: () => string | undefined | Promise<string | undefined>;
  /** The first route that works is used. A process needs several, because a server that makes it fail cannot take its report. */
  routes: readonly SendReport[];
}

export const processName = (role: string): string =>
  `${role} on ${hostname()}:${process.pid}`.replaceAll(/[^\w .:-]/g, '_').slice(0, 200);

export function createReporter({ role, notReady, routes }: Options) {
  const identity = { id: randomUUID(), process: processName(role) };
  const used = new Set<SendReport>();
  const busy = new Set<SendReport>();
  let failing: { since: string; checks: number; whileStarting: string | undefined } | undefined;
  let isFirst = true;
  let current: ProcessReport | undefined;

  /** Skips a route that still hangs, so that reports cannot use up a pool. */
  async function isSent(send: SendReport, report: ProcessReport): Promise<boolean> {
    if (busy.has(send)) return false;
    busy.add(send);
    const sending = send(report).then(
      () => true,
      () => false,
    );
    void sending.then(() => busy.delete(send));
    return (await inTime(sending, INTERVAL)) ?? false;
  }

  async function withdraw(): Promise<void> {
    [failing, current] = [undefined, undefined];
    await Promise.all([...used].map((send) => isSent(send, { ...identity, since: new Date().toISOString() })));
    used.clear();
  }

  async function check(): Promise<void> {
    const reason = await notReady();
    const whileStarting = isFirst ? reason : undefined;
    isFirst = false;
    if (reason === undefined) return withdraw();
    failing ??= { since: new Date().toISOString(), checks: 0, whileStarting };
    failing.checks += 1;
    if (failing.checks < (reason === failing.whileStarting ? CHECKS.starting : CHECKS.running)) return;
    const report = { ...identity, reason: reason.slice(0, LONGEST_REASON).toWellFormed(), since: failing.since };
    current = report;
    for (const send of routes) {
      used.add(send);
      if (await isSent(send, report)) return;
    }
  }

  const task: Task = {
    name: 'report',
    interval: INTERVAL,
    runOnce: (stop) => unlessAborted(check(), stop),
    close: () => inTime(withdraw(), CLOSE_TIMEOUT),
  };
  return { task, current: () => current };
}
