/** Turns the drawn options into kinds. The data of each message says how its handler behaves. */
import { createHash, randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  defineKind,
  InvalidMessageError,
  type JobContext,
  RetryLater,
  sleepFor,
  type StoreContext,
  type StoreDeadContext,
  type StoreEntry,
  Unavailable,
  waitFor,
} from 'order-ingestion';
import { github } from 'order-ingestion/webhooks';
import { z } from 'zod';
import type { Limits } from '../checker/history.ts';
import type { Continuation } from '../checker/waits.ts';
import { type KindPlan, TIMES } from './options.ts';
import { isAllowed, isFirstTime, reportContinuation, reporting, reportStep } from './reports.ts';
import { hiddenIn, type Role, roleOf, rulesIn, stepsOf, type Version } from './versions.ts';

export interface Job {
  name: string;
  group: string;
  /** Titles and errors quote it, so that `hide` and erasures have something to remove. */
  secret: string;
  /** The number of attempts that fail before one succeeds. */
  failures: number;
  /** Milliseconds that the handler takes. */
  takes: number;
  /** The message behaves like this until the test allows it to succeed, or edits it. */
  untilAllowed?: 'waits' | 'crashes' | 'fails' | 'is invalid' | 'is invalid in store';
  /** Its first run reports an unavailable service, or holds its group for a day. */
  holds?: 'briefly' | 'for a day';
  /** Its handler succeeds as soon as its signal aborts, which must commit nothing. */
  awaitsAbort?: boolean;
  failsInStoreDead?: boolean;
  /** By default, it has a unique key. */
  debounceKey?: string | null;
  uniqueKey?: string;
  priority?: number;
  isEdited?: boolean;
  needsNewSchema?: boolean;
  /** Its key is its secret instead of its name. Only `sendIn` supports that. */
  hasSecretKey?: boolean | undefined;
  /** Schedules a webhook or a message from a queue. */
  at?: string;
  /** Every run sends it, before it fails or succeeds. */
  followUp?: Outgoing;
  sentBy?: string;
  /** The children that its first step sends and waits for, and the events. `timeout` is in milliseconds. */
  wait?: {
    entries: (Outgoing | ({ kind: string } & Keyed))[];
    timeout: number;
    onDead?: 'pass' | undefined;
    sleeps?: boolean;
  };
}

type Keyed = Pick<Job, 'name' | 'hasSecretKey'>;

/** A message that a handler sends. Its sender must not contain a value that only this message hides or erases. */
interface Outgoing {
  kind: string;
  job: Omit<Job, 'secret'> & { secret: undefined };
  options: { key?: string; delay?: string };
}

export const outgoingOf = (
  { kind, job, delay }: { kind: string; job: Job; delay?: number },
  hasKey = false,
): Outgoing => ({
  kind,
  job: { ...job, secret: undefined },
  options: { ...(hasKey && { key: job.name }), ...(delay !== undefined && { delay: `${delay}ms` }) },
});

export const RETRIES = { attempts: 4, backoff: { first: '100ms', max: '250ms' } };
export const KEEP = { stored: `${TIMES.keep}ms`, discarded: `${TIMES.keep}ms` };
export const PROGRESS = 0.5;
export const WEBHOOK_SECRET = 'the secret of the webhooks';
const COLUMNS = ['name', 'attempt', 'content', 'run', 'sent_by'] as const;

export const secretOf = (name: string): string => `zq${createHash('sha256').update(name).digest('hex').slice(0, 14)}`;
/** No message has this in its data. A step looks it up, and passes it on in its result. */
export const addressOf = (name: string): string => secretOf(`the address of ${name}`);
export const keyOf = ({ name, hasSecretKey }: Keyed): string => (hasSecretKey ? secretOf(name) : name);
export const contentOf = ({ secret, isEdited }: Job): string => (isEdited ? `${secret}, edited` : secret);
export const queueOf = (kind: string): string => `theirs.${kind}`;

export function kindOf(plan: KindPlan, broker = true, version: Version = 'old') {
  const { name } = plan;
  const inlet = plan.inlet === 'queue' && !broker ? undefined : plan.inlet;
  const { onDead, total, perGroup } = rulesIn(version, plan);
  const { handle, roles, store } = handlersOf(plan);
  const hide = hiddenIn(version, plan);
  /** If a message fails, the writes and follow-ups of those before it have to be rolled back, too. */
  const storeMany = async (batch: StoreEntry<unknown>[]) => {
    for (const { result, context } of batch) await store(result, context);
  };
  const kept = plan.keep ? KEEP.stored : '1d';
  const sinks = { store: { store }, storeMany: { storeMany }, table: { table: 'effects', columns: COLUMNS } };
  return defineKind({
    name,
    data: z.custom<Job>((job) => version === 'new' || !(job as Job).needsNewSchema),
    title: (job) => `${job.name} ${job.secret}`,
    retries: RETRIES,
    migrations: new URL('migrations/', import.meta.url),
    lane: {
      name: plan.lane,
      ...(plan.slots && { concurrency: plan.slots }),
      // With a rate, the old version leases nothing ahead.
      ...(plan.slots && version === 'old' && { rate: '1000/s' }),
      ...(total && { total: limitOf(total) }),
      ...(perGroup && { perGroup: limitOf(perGroup) }),
    },
    ...(plan.order !== 'none' && { group: (job: Job) => job.group }),
    ...(onDead ? { ordered: true as const, onDead } : timingOf(plan)),
    ...(plan.steps ? stepsIn(version, plan, roles) : { handle }),
    ...sinks[plan.sink],
    keep: { ...(plan.keep && KEEP), ...(plan.keepsResult && { data: kept, result: kept }) },
    ...(plan.timeout && { timeout: `${TIMES.timeout}ms` }),
    ...(plan.storeDead && { storeDead }),
    ...(hide.length > 0 && { hide }),
    ...(inlet === 'http' && { http: { path: `/${name}`, role: 'anyone' } }),
    ...(inlet === 'webhook' && { http: { path: `/${name}`, webhook: github({ secret: WEBHOOK_SECRET }) } }),
    ...(inlet === 'queue' && { from: { queue: queueOf(name) } }),
    ...(inlet && inlet !== 'http' && { later: ({ at }: Job) => (at === undefined ? undefined : { at }) }),
  });
}

const timingOf = ({ priority, debounce, unique }: KindPlan) => ({
  ...(unique && { unique: (job: Job) => job.uniqueKey ?? null }),
  ...(priority && { priority: (job: Job) => job.priority ?? 0 }),
  ...(debounce !== 'none' && {
    debounce: { key: ({ name, debounceKey = name }: Job) => debounceKey, wait: debounce, maxWait: '1s' },
  }),
});

async function storeDead(job: Job, { client, messageId }: StoreDeadContext): Promise<void> {
  await client.query('insert into cleanups values ($1)', [messageId]);
  if (job.failsInStoreDead) throw new Error(`storeDead refuses ${job.secret}`);
}

export const limitOf = ({ concurrency, perSecond }: Limits) => ({
  ...(concurrency !== undefined && { concurrency }),
  ...(perSecond !== undefined && { rate: `${perSecond}/s` }),
});

/** Gets the saved results by role. */
type RunStep = (job: Job, context: JobContext, run: string, saved: Record<string, unknown>) => unknown;

/** Each step reports what it was given. Except for a wait, its result names the run that has produced it. */
function stepsIn(version: Version, plan: KindPlan, roles: Record<Role, RunStep>) {
  const { steps, formerSteps } = stepsOf(plan, version);
  const stepNamed = (step: string) => (job: Job, context: JobContext) =>
    reporting({ ...job, lane: plan.lane, messageId: context.messageId }, (run) => {
      const saved = Object.entries(context.results).map(
        ([name, result]) => [roleOf(name), result as { run?: string }] as const,
      );
      const given = Object.fromEntries(saved.map(([role, result]) => [role, result.run ?? null]));
      reportStep({ name: job.name, run, version, step, steps, declared: Object.keys(formerSteps), given });
      return roles[roleOf(step)](job, context, run, Object.fromEntries(saved));
    });
  return { steps: Object.fromEntries(steps.map((step) => [step, stepNamed(step)])), formerSteps };
}

function handlersOf({ lane, followUps, sink, waits }: KindPlan) {
  const resultOf = (job: Job, attempt: number, run: string, address?: string) => {
    const row = { name: job.name, attempt, content: contentOf(job), run, sent_by: job.sentBy ?? null };
    return sink === 'table' ? row : { ...row, job, address };
  };
  const quote: RunStep = (job, _, run) => ({ run, quoted: job.secret });
  const roles: Record<Role, RunStep> = {
    wait: beginWait,
    note: quote,
    approve: quote,
    async work(job, context, run, saved) {
      if (waits) reportContinuation({ ...(saved.wait as Continuation), name: job.name, at: Date.now() });
      return { run, attempt: await work(job, context), quoted: job.secret, address: addressOf(job.name) };
    },
    finish(job, context, run, saved) {
      if (followUps === 'handler') sendFollowUp(job, run, context);
      const { attempt, address } = saved.work as { attempt: number; address: string };
      return resultOf(job, attempt, run, address);
    },
  };
  return {
    roles,
    handle: (job: Job, context: JobContext) =>
      reporting({ ...job, lane, messageId: context.messageId }, async (run) => {
        if (followUps === 'handler') sendFollowUp(job, run, context);
        return resultOf(job, await work(job, context), run);
      }),
    /** Fails after its insert if the message is meant to, so the insert has to be rolled back. */
    store: async (result: unknown, context: StoreContext) => {
      const { job, ...row } = result as ReturnType<typeof resultOf> & { job: Job };
      if (followUps === 'store') {
        row.run = randomUUID();
        sendFollowUp(job, row.run, context);
      }
      const values = COLUMNS.map((column) => row[column]);
      await context.client.query(`insert into effects (${COLUMNS.join()}) values ($1, $2, $3, $4, $5)`, values);
      if (still(job, 'is invalid in store')) throw new InvalidMessageError(`store refuses ${job.secret}`);
    },
  };
}

const still = (job: Job, behavior: Job['untilAllowed']) =>
  job.untilAllowed === behavior && !job.isEdited && !isAllowed(job.name);

/** Resolves with the number of the attempt. */
async function work(job: Job, { attempt, signal, log, progress }: JobContext): Promise<number> {
  progress(PROGRESS);
  if (still(job, 'crashes')) process.kill(process.pid, 'SIGKILL');
  if (job.awaitsAbort) return sleep(TIMES.timeout, attempt, { signal }).catch(() => attempt);
  // A handler that ignored its signal could outlive its lease, and would count against the limits.
  await sleep(job.takes, undefined, { signal });
  while (still(job, 'waits')) await sleep(100, undefined, { signal });
  if (job.holds === 'briefly' && isFirstTime(job.name)) throw new Unavailable('a service', { scope: 'group' });
  if (job.holds === 'for a day' && attempt === 1) throw new RetryLater('1d', { scope: 'group' });
  if (attempt <= job.failures || still(job, 'fails')) throw new Error(`a planned failure of ${job.secret}`);
  if (!still(job, 'is invalid')) return attempt;
  log.info({ secret: job.secret }, 'a planned dead letter');
  throw new InvalidMessageError(`the handler refuses ${job.secret}`);
}

function beginWait({ wait = { entries: [], timeout: TIMES.timeout } }: Job, context: JobContext, run: string) {
  const timeout = `${wait.timeout}ms`;
  const awaited = wait.entries.map((entry) =>
    'job' in entry ? sendOutgoing(entry, run, context) : { kind: entry.kind, key: keyOf(entry) },
  );
  return wait.sleeps ? sleepFor(timeout) : waitFor(awaited, { timeout, onDead: wait.onDead });
}

const sendOutgoing = ({ kind, job, options }: Outgoing, sentBy: string, { send }: Pick<StoreContext, 'send'>) =>
  send(kind, { ...job, secret: secretOf(job.name), sentBy }, options);

function sendFollowUp({ followUp }: Job, sentBy: string, context: Pick<StoreContext, 'send'>): void {
  if (followUp) sendOutgoing(followUp, sentBy, context);
}
