import pLimit from 'p-limit';
import { readMessages, withLargeBody } from '../db/destination/messages/messages.ts';
import { contentOf, mayNeedOtherKind } from '../messages/content.ts';
import type { Attempt, KeptMessage, Message } from '../messages/message.ts';
import { recordLastAttempts } from '../messages/record.ts';
import { type PublishContext, recordAttempts } from './after-settling.ts';
import { replaceIfNewer } from './scheduler/canceled.ts';
import type { Claims } from './claims.ts';
import { createHandlers, type End, type HandlerOptions } from './handlers.ts';
import type { Named } from './in-flight.ts';
import { isOfCopy, judge, type Verdicts } from './judge.ts';
import { checkRedeliveries, checkUnsettled, isMirrored, noteStart } from './late-attempts.ts';
import { type AcceptContext, createAccept, isForScheduler } from './scheduler/accept.ts';
import type { Leases } from './scheduler/leases.ts';
import type { Events } from './observers/events.ts';
import { createOtherKinds } from './other-kinds.ts';
import type { SettleContext } from './settle.ts';
import { recordBeforeNewCycle } from './supersede.ts';
import type { Tables } from './tables.ts';

export interface AttemptsContext extends PublishContext, HandlerOptions, AcceptContext, Omit<SettleContext, 'kinds'> {
  tables: Tables;
  events: Events;
  claims?: Claims;
  /** How long the attempt log keeps a record, in milliseconds. */
  ttl: number;
}

/** Runs a commit in its turn. It passes a promise for the earlier commits that are still in progress, if there are any. */
export type InTurn = (commit: (earlier?: Promise<unknown>) => Promise<Attempt[]>) => Promise<Attempt[]>;

/** The IDs of the messages of some attempts. */
interface Concluded {
  /** This process has settled these, and their deliveries can be acknowledged. */
  settled: string[];
  /** These have to be judged again, for example because another process has moved them on. */
  others: string[];
}

/** In bytes. A lane has about a thousand messages in flight, so it reads larger bodies of received messages only when their handlers start. */
const LARGEST_READ_AHEAD = 32 * 1024;

/**
 * The sequence that every attempt follows: `examine`, `run`, `conclude`. The pipeline and the quarantine differ only in when they take
 * each step, and for how many messages at a time. `leases` are those under which messages of the line run.
 */
export function createAttempts(context: AttemptsContext, leases: Pick<Leases, 'start' | 'holdGroup'>) {
  const { pool, hold, kinds, lanes, tables, events, claims, cutOff } = context;
  const otherKinds = createOtherKinds(context, context.lane.name);
  const runWithBody = createHandlers({ ...context, startLease: leases.start });
  /** Reading one large body at a time keeps the order, and leaves the pool to the commits. */
  const inOrder = pLimit(1);
  async function readAndRun(message: Message): Promise<End> {
    const whole = await inOrder(() => (cutOff.aborted ? message : hold(() => withLargeBody(pool, message))));
    return cutOff.aborted ? undefined : runWithBody(whole);
  }
  const runHandler = (message: Message) =>
    message.largeBytes === undefined ? runWithBody(message) : readAndRun(message);

  /** The messages whose attempts could turn out to be late, from the start of their handlers until they are settled or checked. */
  const mirrored = new Map<string, Message>();
  async function checkMirrored(messageIds: readonly string[]): Promise<void> {
    const unsettled = messageIds.flatMap((messageId) => mirrored.get(messageId) ?? []);
    if (unsettled.length > 0) await checkUnsettled(unsettled, context);
    for (const { messageId } of unsettled) mirrored.delete(messageId);
  }
  /** A handler may have had an effect before it found a service unavailable or lost its lease, and its message may return to the queue without being settled. */
  async function runMirrored(message: Message): Promise<End> {
    noteStart(message);
    mirrored.set(message.messageId, message);
    const running = runHandler(message);
    if (running instanceof Promise) context.strays?.track(message, running);
    const end = await running;
    if (end ? 'unavailable' in end : !cutOff.aborted) await checkMirrored([message.messageId]);
    return end;
  }

  const report = <T>(message: Message, end: End, onEnd: (message: Message, end: End) => T): T => {
    if (end !== undefined && !('unavailable' in end)) events.ended(end);
    else if (end?.holdsGroup) leases.holdGroup(message.messageId, { service: end.unavailable });
    return onEnd(message, end);
  };

  function settle(attempts: readonly Attempt[], earlier?: Promise<unknown>): Promise<Attempt[]> {
    const replaced: KeptMessage[] = [];
    for (const { message } of attempts) if (message.replaces) replaced.push(message.replaces);
    const commit = () => tables.settle(attempts, context, earlier);
    return replaced.length === 0 ? commit() : recordBeforeNewCycle(replaced, context).then(commit);
  }

  /** This is separate from `conclude`, so that the messages can be freed while the attempt log and the broker confirm. */
  async function settleAndRecord(attempts: readonly Attempt[], inTurn: InTurn, onSettled?: (ids: string[]) => void) {
    const moved = await inTurn((earlier) => settle(attempts, earlier));
    events.settled(moved);
    for (const { message, hold } of moved) if (hold) leases.holdGroup(message.messageId, hold);
    const settled = moved.map(idOf);
    const others = moved.length === attempts.length ? [] : without(attempts.map(idOf), new Set(settled));
    onSettled?.(settled);
    if (mirrored.size > 0) {
      for (const messageId of settled) mirrored.delete(messageId);
      await checkMirrored(others);
    }
    return withPublications(recordAttempts(moved, context), { settled, others });
  }

  /** Takes the messages out of `run` whose kinds only other consumers have, and resolves with those that are done here. */
  async function passOn(verdicts: Verdicts, messages: readonly Named[]): Promise<Message[]> {
    await otherKinds.refreshFor(verdicts.run);
    const passed: Message[] = [];
    for (const message of verdicts.run) {
      if (!otherKinds.has(message.kind)) continue;
      // Reading a row adds its kind if a pattern matches its table.
      const content = contentOf(await hold(() => withLargeBody(pool, message)), kinds);
      if (otherKinds.has(message.kind) && mayNeedOtherKind(content)) passed.push(message);
    }
    if (passed.length === 0) return [];
    verdicts.run = verdicts.run.filter((message) => !passed.includes(message));
    const named = new Map(messages.map((one) => [one.messageId, one]));
    const missed = await otherKinds.passOn(passed, ({ messageId }) => named.get(messageId)?.redelivered === true);
    verdicts.claimed.push(...missed.flatMap(({ messageId }) => named.get(messageId) ?? []));
    return passed.filter((message) => !missed.includes(message));
  }

  return {
    otherKinds,

    /**
     * Reads the rows of messages and judges them. A foreign ticket or a lapsed lease can arrive while a crashed consumer's attempt is known only to its row,
     * which the next attempt overwrites. So that attempt is recorded before this resolves.
     */
    async examine(messages: readonly Named[]): Promise<Omit<Verdicts, 'unrecorded'> & { passedOn: Message[] }> {
      const messageIds = messages.map(({ messageId }) => messageId);
      const expected = messages.filter(probablyHasRow).length;
      const isClaimed = claims && (await hold(() => claims.read()));
      const rows = await hold(() => readMessages(pool, messageIds, expected, LARGEST_READ_AHEAD));
      for (const { messageId, members } of messages)
        if (rows.get(messageId)?.reason === 'canceled') await replaceIfNewer(members, context, otherKinds);
      await checkRedeliveries(messages, rows, context);
      const verdicts = judge(messages, rows, (message) => isForScheduler(message, kinds, lanes), isClaimed);
      if (verdicts.unrecorded.length > 0) await recordLastAttempts(verdicts.unrecorded, context);
      const passedOn = await passOn(verdicts, messages);
      await hold(() => tables.prepare(verdicts.run));
      return { ...verdicts, passedOn };
    },

    /** Takes the verdict `accept`. Resolves with the IDs of the messages that have to be judged again. */
    accept: createAccept(context),

    /**
     * Runs the handler of a message, notifies the listeners, and calls `onEnd`. If the handler returns at once, so does this function,
     * without a promise. `handle` replaces the handler.
     */
    run<T>(
      message: Message,
      onEnd: (message: Message, end: End) => T,
      handle = isMirrored(message, kinds) ? runMirrored : runHandler,
    ): T | Promise<T> {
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

    /** Call this when no more attempts will be concluded. */
    close(): void {
      for (const message of mirrored.values()) context.strays?.add(message);
      mirrored.clear();
    },
  };
}
export type Attempts = ReturnType<typeof createAttempts>;

/** A closure in `settleAndRecord` would keep its attempts in memory. */
const withPublications = (recording: ReturnType<typeof recordAttempts>, concluded: Concluded) =>
  recording.then((publications) => ({ publications, concluded }));

/** Tickets name messages that exist, and so do most changes of copies that arrive in large numbers. */
function probablyHasRow({ members }: Named): boolean {
  const message = members[0]?.message;
  return message === undefined || (message.version?.isWalk === false && isOfCopy(message));
}

const idOf = ({ message }: Attempt): string => message.messageId;
const without = (messageIds: readonly string[], excluded: ReadonlySet<string>): string[] =>
  messageIds.filter((id) => !excluded.has(id));
