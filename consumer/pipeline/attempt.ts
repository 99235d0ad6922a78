import { readMessages } from '../../db/destination/messages/messages.ts';
import { type Attempt, type KeptMessage, type Message, messageAfter } from '../../messages/message.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import { joinsScheduler } from '../../messages/waiting.ts';
import type { Claims } from '../claims.ts';
import type { Needs } from '../context.ts';
import type { Events } from '../observers/events.ts';
import type { Strays } from '../tables/late-attempts.ts';
import type { Tables } from '../tables/tables.ts';
import { finishMessages, type PublishContext, recordAttempts } from './after-settling.ts';
import type { Extension, RunHandler } from './extension.ts';
import type { Rows } from './feed.ts';
import { createHandlers, type End, type HandlerOptions, type Refusal } from './handlers.ts';
import type { Named } from './in-flight.ts';
import { judge, probablyHasRow, type Verdicts } from './judge.ts';
import { LARGEST_READ_AHEAD } from './large-bodies.ts';
import type { SettleContext } from './settle.ts';
import type { Traces } from './traces.ts';
import type { Sampler } from '../sampler.ts';

export interface AttemptsContext
  extends PublishContext, HandlerOptions, Omit<SettleContext, 'kinds'>, Needs<'metrics' | 'ttl'> {
  lane: { name: string };
  tables: Tables;
  events: Events;
  claims?: Claims;
  sampler?: Sampler;
  strays?: Strays;
  traces?: Traces | undefined;
}

/** What only some messages need. */
interface Features extends Pick<HandlerOptions, 'onStart' | 'jobOf' | 'onTimeout'> {
  extensions: readonly Extension[];
  isForScheduler: (message: Message) => boolean;
  /** Hands messages to the scheduler. Resolves with the IDs of any messages that must be judged again. */
  accept: (messages: readonly Message[]) => Promise<string[]>;
  countSteadyJobs: () => number;
  overrunOf: (message: Message) => Promise<void> | undefined;
}

/** Runs a commit callback and tracks it. If earlier commits are still in progress, the callback gets a promise that resolves when they finish. */
export type InTurn = (commit: (earlier?: Promise<unknown>) => Promise<Attempt[]>) => Promise<Attempt[]>;

interface Concluded {
  /** IDs of the messages that this process settled. Their deliveries can be acknowledged. */
  settled: string[];
  /** IDs of the messages that must be judged again, for example because another process updated them first. */
  others: string[];
  /** The messages whose `store` has thrown `Unavailable`. They are in neither list. */
  refused: Map<Message, Refusal>;
}

/**
 * Implements the steps of every attempt: `examine`, `run`, `conclude`. The pipeline and the quarantine share these steps, and differ only
 * in timing and batch size.
 */
export function createAttempts(context: AttemptsContext, features: Features) {
  const { pool, hold, tables, events, claims } = context;
  const { extensions } = features;
  const runHandler = extensions.reduce<RunHandler>(
    (next, extension) => extension.aroundHandler?.(next) ?? next,
    createHandlers({ ...context, ...features }),
  );

  const report = <T>(message: Message, end: End, onEnd: (message: Message, end: End) => T): T => {
    if (end !== undefined && !('unavailable' in end)) events.ended(end);
    else for (const extension of extensions) extension.afterInterruption?.(message, end);
    return onEnd(message, end);
  };

  function readRows(messages: readonly Named[]): Promise<Rows> {
    const messageIds = messages.map(({ messageId }) => messageId);
    return readMessages(pool, messageIds, messages.filter(probablyHasRow).length, LARGEST_READ_AHEAD);
  }

  function settle(attempts: readonly Attempt[], refused: Concluded['refused'], earlier?: Promise<unknown>) {
    const onRefusal = ({ message }: Attempt, refusal: Refusal) => {
      refused.set(message, refusal);
      for (const extension of extensions) extension.afterInterruption?.(message, refusal);
    };
    const preparing = extensions.flatMap((extension) => extension.beforeSettling?.(attempts) ?? []);
    const commit = () => tables.settle(attempts, { ...context, onRefusal }, earlier);
    return preparing.length === 0 ? commit() : Promise.all(preparing).then(commit);
  }

  function afterLosing(attempts: readonly Attempt[], messageIds: ReadonlySet<string>): Promise<void>[] {
    const lost = attempts.filter((attempt) => messageIds.has(idOf(attempt)));
    return extensions.flatMap((extension) => extension.afterLosing?.(lost) ?? []);
  }

  /** Hands the messages that have begun to wait to the scheduler. As with a ticket, their attempts have to be recorded first. */
  function scheduleAfter(recording: Promise<void>, messages: readonly Message[]): Promise<unknown> {
    // A message of another consumer's kind is left to the sweeper.
    const waiters = messages.filter((message) => joinsScheduler(message) && context.kinds.get(message.kind));
    return waiters.length === 0 ? recording : recording.then(() => features.accept(waiters));
  }

  return {
    ...features,

    /** Decides what to do with each message. Loads their rows, unless they came with leases, which also make claims irrelevant. */
    async examine(messages: readonly Named[], leased?: Rows): Promise<Verdicts> {
      const isClaimed = claims && !leased ? await hold(() => claims.read()) : undefined;
      const rows = leased ?? (await hold(() => readRows(messages)));
      for (const extension of extensions) await extension.beforeJudging?.(messages, rows);
      const verdicts = judge(messages, rows, features.isForScheduler, isClaimed);
      // After a crash, the row may hold the only trace of the last attempt. Record that attempt before the next attempt overwrites it.
      if (verdicts.unrecorded.length > 0) await recordLastAttempts(verdicts.unrecorded, context);
      for (const extension of extensions) await extension.beforeRunning?.(verdicts, messages);
      return verdicts;
    },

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
    async conclude(
      attempts: readonly Attempt[],
      inTurn: InTurn = (commit) => commit(),
      onSettled?: (messageIds: string[], refused: Concluded['refused']) => void,
    ): Promise<Concluded> {
      const refused: Concluded['refused'] = new Map();
      const moved = await inTurn((earlier) => settle(attempts, refused, earlier));
      events.settled(moved);
      const settled = moved.map(idOf);
      const unsettled = moved.length === attempts.length ? [] : without(attempts.map(idOf), new Set(settled));
      const others = without(unsettled, new Set([...refused.keys()].map(({ messageId }) => messageId)));
      const following = extensions.flatMap((extension) => extension.afterSettling?.(moved, unsettled) ?? []);
      if (others.length > 0) following.push(...afterLosing(attempts, new Set(others)));
      onSettled?.(settled, refused);
      await Promise.all(following);
      const waiters = moved.filter(({ outcome }) => outcome.wait).map(messageAfter);
      return after(scheduleAfter(recordAttempts(moved, context), waiters), { settled, others, refused });
    },

    /** Repeats what follows a commit, for messages whose previous consumer may have crashed. */
    finish: (messages: readonly KeptMessage[]): Promise<unknown> =>
      scheduleAfter(finishMessages(messages, context), messages),

    /** Call this after the last call to `conclude`. */
    close: (): void => extensions.forEach((extension) => extension.close?.()),
  };
}
export type Attempts = ReturnType<typeof createAttempts>;

/** An `await` or a closure in `conclude` would keep the attempts in memory while we wait for the attempt log and the broker. */
const after = (recording: Promise<unknown>, concluded: Concluded) => recording.then(() => concluded);

const idOf = ({ message }: Attempt): string => message.messageId;
const without = (messageIds: readonly string[], excluded: ReadonlySet<string>): string[] =>
  messageIds.filter((id) => !excluded.has(id));
