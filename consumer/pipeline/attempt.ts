import { readMessages } from '../../db/destination/messages/messages.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import { type PublishContext, recordAttempts } from './after-settling.ts';
import type { Extension, RunHandler } from './extension.ts';
import { LARGEST_READ_AHEAD, readLargeBodies } from './large-bodies.ts';
import { replaceCanceledMessages } from '../scheduler/canceled.ts';
import type { Claims } from '../claims.ts';
import { createHandlers, type End, type HandlerOptions } from './handlers.ts';
import type { Named } from './in-flight.ts';
import { judge, probablyHasRow, type Verdicts } from './judge.ts';
import { repeatAfterLateAttempts, type Strays } from '../tables/late-attempts.ts';
import { type AcceptContext, createAccept, isForScheduler } from '../scheduler/accept.ts';
import { createJobs, type JobsContext } from '../scheduler/jobs.ts';
import { holdGroups, type Leases } from '../scheduler/leases.ts';
import type { Events } from '../observers/events.ts';
import { createOtherKinds, passOnOtherKinds } from '../other-kinds.ts';
import { createOverruns } from '../scheduler/overruns.ts';
import { countCrashesOfLongJobs } from '../quarantine/long-jobs.ts';
import type { SettleContext } from './settle.ts';
import { recordReplacedVersions } from '../tables/supersede.ts';
import type { Tables } from '../tables/tables.ts';
import type { Traces } from './traces.ts';

export interface AttemptsContext
  extends PublishContext, HandlerOptions, AcceptContext, JobsContext, Omit<SettleContext, 'kinds'> {
  tables: Tables;
  events: Events;
  claims?: Claims;
  strays?: Strays;
  traces?: Traces | undefined;
  /** How long the attempt log keeps a record, in milliseconds. */
  ttl: number;
}

/** Runs a commit callback and tracks it. If earlier commits are still in progress, the callback gets a promise that resolves when they finish. */
export type InTurn = (commit: (earlier?: Promise<unknown>) => Promise<Attempt[]>) => Promise<Attempt[]>;

interface Concluded {
  /** IDs of the messages that this process settled. Their deliveries can be acknowledged. */
  settled: string[];
  /** IDs of the messages that must be judged again, for example because another process updated them first. */
  others: string[];
}

/**
 * Implements the steps of every attempt: `examine`, `run`, `conclude`. The pipeline and the quarantine share these steps, and differ only
 * in timing and batch size. `leases` manages the leases for messages that come from the scheduler.
 */
export function createAttempts(context: AttemptsContext, leases: Pick<Leases, 'start' | 'get' | 'holdGroup'>) {
  const { pool, hold, kinds, lanes, tables, events, claims } = context;
  const otherKinds = createOtherKinds(context, context.lane.name);
  const jobs = createJobs(context, leases);
  const overruns = createOverruns(context, leases);
  const extensions: Extension[] = [
    context.traces?.extension ?? {},
    jobs.extension,
    readLargeBodies(context),
    countCrashesOfLongJobs(context, leases),
    replaceCanceledMessages(context, otherKinds),
    holdGroups(leases),
    repeatAfterLateAttempts(context),
    passOnOtherKinds(context, otherKinds),
    recordReplacedVersions(context),
    { beforeRunning: ({ run }) => hold(() => tables.prepare(run)) },
  ];
  const runHandler = extensions.reduce<RunHandler>(
    (next, extension) => extension.aroundHandler?.(next) ?? next,
    createHandlers({ ...context, startLease: leases.start, jobOf: jobs.get, onTimeout: overruns.add }),
  );

  const report = <T>(message: Message, end: End, onEnd: (message: Message, end: End) => T): T => {
    if (end !== undefined && !('unavailable' in end)) events.ended(end);
    else for (const extension of extensions) extension.afterInterruption?.(message, end);
    return onEnd(message, end);
  };

  function settle(attempts: readonly Attempt[], earlier?: Promise<unknown>): Promise<Attempt[]> {
    const preparing = extensions.flatMap((extension) => extension.beforeSettling?.(attempts) ?? []);
    const commit = () => tables.settle(attempts, context, earlier);
    return preparing.length === 0 ? commit() : Promise.all(preparing).then(commit);
  }

  /** Split from `conclude` so that the messages can be garbage collected while we wait for the attempt log and the broker to confirm. */
  async function settleAndRecord(attempts: readonly Attempt[], inTurn: InTurn, onSettled?: (ids: string[]) => void) {
    const moved = await inTurn((earlier) => settle(attempts, earlier));
    events.settled(moved);
    const settled = moved.map(idOf);
    const others = moved.length === attempts.length ? [] : without(attempts.map(idOf), new Set(settled));
    const following = extensions.flatMap((extension) => extension.afterSettling?.(moved, others) ?? []);
    onSettled?.(settled);
    await Promise.all(following);
    return withPublications(recordAttempts(moved, context), { settled, others });
  }

  return {
    otherKinds,
    countSteadyJobs: jobs.countSteady,
    overrunOf: overruns.of,

    /** Loads the messages' rows and decides what to do with each message. */
    async examine(messages: readonly Named[]): Promise<Verdicts> {
      const messageIds = messages.map(({ messageId }) => messageId);
      const expected = messages.filter(probablyHasRow).length;
      const isClaimed = claims && (await hold(() => claims.read()));
      const rows = await hold(() => readMessages(pool, messageIds, expected, LARGEST_READ_AHEAD));
      for (const extension of extensions) await extension.beforeJudging?.(messages, rows);
      const verdicts = judge(messages, rows, (message) => isForScheduler(message, kinds, lanes), isClaimed);
      // After a crash, the row may hold the only trace of the last attempt. Record that attempt before the next attempt overwrites it.
      if (verdicts.unrecorded.length > 0) await recordLastAttempts(verdicts.unrecorded, context);
      for (const extension of extensions) await extension.beforeRunning?.(verdicts, messages);
      return verdicts;
    },

    /** Hands messages with an `accept` verdict to the scheduler. Resolves with the IDs of any messages that must be judged again. */
    accept: createAccept(context),

    /**
     * Runs a message's handler, notifies the listeners, and calls `onEnd`. Returns synchronously if the handler is synchronous. Pass
     * `handle` to override the handler.
     */
    run<T>(message: Message, onEnd: (message: Message, end: End) => T, handle = runHandler): T | Promise<T> {
      events.started(message);
      const end = handle(message);
      return end instanceof Promise ? end.then((late) => report(message, late, onEnd)) : report(message, end, onEnd);
    },

    /**
     * Settles attempts in the destination, notifies the listeners, records the attempts, and then publishes their tickets and dead letters.
     * `onSettled` is called right after the commit.
     */
    conclude: (
      attempts: readonly Attempt[],
      inTurn: InTurn = (commit) => commit(),
      onSettled?: (messageIds: string[]) => void,
    ): Promise<Concluded> =>
      settleAndRecord(attempts, inTurn, onSettled).then(async ({ publications, concluded }) => {
        await context.publish(publications);
        return concluded;
      }),

    /** Call this after the last call to `conclude`. */
    close: (): void => extensions.forEach((extension) => extension.close?.()),
  };
}
export type Attempts = ReturnType<typeof createAttempts>;

/** Kept separate because a closure inside `settleAndRecord` would keep the attempts in memory. */
const withPublications = (recording: ReturnType<typeof recordAttempts>, concluded: Concluded) =>
  recording.then((publications) => ({ publications, concluded }));

const idOf = ({ message }: Attempt): string => message.messageId;
const without = (messageIds: readonly string[], excluded: ReadonlySet<string>): string[] =>
  messageIds.filter((id) => !excluded.has(id));
