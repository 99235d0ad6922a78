// A kind with `onDelete` mirrors a table to an external service, which may not check versions. If a stale attempt reaches that service after the
// current attempt, the service ends up with stale data. Whenever a consumer can't rule out this race, it reruns the current content in a new cycle.
// This can't loop forever: an attempt with current content never triggers a rerun, and a redelivery triggers at most one.
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { beginRepeats, reportLateAttempts } from '../../db/destination/messages/repeats.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { KeptMessage, Message } from '../../messages/message.ts';
import { heartbeatIntervalOf, retentionOf } from '../../messages/retention.ts';
import { MAX_NAMED } from '../../rabbitmq/tickets.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import type { PublishContext } from '../pipeline/after-settling.ts';
import type { Extension, RunHandler } from '../pipeline/extension.ts';
import { idOf, type Member } from '../pipeline/feed.ts';
import type { Named } from '../pipeline/in-flight.ts';
import { announceNewCycles, recordBeforeNewCycle } from './supersede.ts';

type RepeatContext = PublishContext & Needs<'pool' | 'hold' | 'ttl' | 'logger'>;

/** Whether this is a table row whose kind mirrors it to an external service (it has `onDelete`). Only these are rerun after a stale attempt. */
const isMirrored = ({ kind, version }: Message, kinds: Kinds): boolean =>
  version !== undefined && kinds.get(kind)?.onDelete !== undefined;

const startedAt = new WeakMap<Message, number>();

/** Reruns a message if an attempt with outdated content may have overwritten newer data in an external service. Only for `onDelete` kinds. */
export function repeatAfterLateAttempts(
  context: RepeatContext & { strays?: Strays | undefined; cutOff: AbortSignal },
): Extension {
  const { kinds, strays, cutOff } = context;
  const watched = new Map<string, Message>();
  async function check(messageIds: readonly string[]): Promise<void> {
    const unsettled = messageIds.flatMap((messageId) => watched.get(messageId) ?? []);
    if (unsettled.length > 0) await checkUnsettled(unsettled, context);
    for (const { messageId } of unsettled) watched.delete(messageId);
  }
  async function watch(message: Message, next: RunHandler) {
    startedAt.set(message, Date.now());
    watched.set(message.messageId, message);
    const running = next(message);
    if (running instanceof Promise) strays?.track(message, running);
    const end = await running;
    // An attempt that finds its service unavailable or loses its lease is never settled. It may still have sent outdated data, so check for that now.
    if (end ? 'unavailable' in end : !cutOff.aborted) await check([message.messageId]);
    return end;
  }
  return {
    beforeJudging: (messages, rows) => checkRedeliveries(messages, rows, context),
    aroundHandler: (next) => (message) => (isMirrored(message, kinds) ? watch(message, next) : next(message)),
    afterSettling(settled, unsettled) {
      if (watched.size === 0) return undefined;
      for (const { message } of settled) watched.delete(message.messageId);
      return check(unsettled);
    },
    close() {
      for (const message of watched.values()) strays?.add(message);
      watched.clear();
    },
  };
}

/** Call this for attempts that ended without being settled. Reruns any message whose content has changed since it was read. */
async function checkUnsettled(attempted: readonly Message[], context: RepeatContext): Promise<void> {
  const { pool, hold, kinds } = context;
  // Skip attempts that started longer ago than the retention period. If the source row was deleted since, retention may have purged the
  // message that says so, and inserting our old content would resurrect the row.
  const isRecent = (one: Message) =>
    Date.now() - (startedAt.get(one) ?? Infinity) < retentionOf(kinds, kinds.get(one.kind)).stored;
  const fresh = new Map(
    attempted.filter((one) => one.state === 'new' && isRecent(one)).map((one) => [one.messageId, one]),
  );
  // Insert a waiting row for each message that has no row yet. If another version of the message is running its first attempt, this row
  // makes it fail to settle, so it runs again after our possibly stale attempt.
  if (fresh.size > 0) await hold(() => insertAllWaiting(pool, [...fresh.values()]));
  const rows = await read(attempted, context);
  const outdated = attempted.flatMap(({ messageId, version }) => {
    const row = rows.get(messageId);
    return row && row.version?.digest !== version?.digest ? row : [];
  });
  await repeat([...new Set(outdated)], context);
}

/**
 * If a redelivery is outdated, the previous consumer may have sent its stale content to the external service before crashing. Reruns such
 * messages with their current content to correct that. Returns undefined if there is nothing to rerun.
 */
function checkRedeliveries(
  messages: readonly Named[],
  rows: ReadonlyMap<string, KeptMessage>,
  context: RepeatContext,
): Promise<void> | undefined {
  const outdated: KeptMessage[] = [];
  for (const { messageId, members, redelivered } of messages) {
    const row = redelivered ? rows.get(messageId) : undefined;
    if (!row || !isMirrored(row, context.kinds)) continue;
    const behind = members.filter((member) => member.mayHaveRun && isBehind(member, row));
    for (const member of behind) member.mayHaveRun = false;
    if (behind.length > 0) outdated.push(row);
  }
  return outdated.length > 0 ? repeat(outdated, context) : undefined;
}

/**
 * Whether a delivery's version or cycle is older than the destination's. Equal content is no exception, because the delivery may have
 * triggered an attempt for a version in between.
 */
const isBehind = ({ message, cycle = Infinity }: Member, row: KeptMessage): boolean =>
  message ? (message.version?.number ?? Infinity) < (row.version?.number ?? 0) : cycle < row.cycle;

/** Reruns messages in a new cycle. Skips dead and discarded ones, because they only ever run again in a new cycle anyway. */
async function repeat(rows: readonly KeptMessage[], context: RepeatContext): Promise<void> {
  const { pool, hold, logger } = context;
  const open = rows.filter(({ state }) => state !== 'dead' && state !== 'discarded');
  if (open.length === 0) return;
  await recordBeforeNewCycle(open, context);
  const begun = await hold(() => beginRepeats(pool, open));
  const due = open.filter(({ messageId }) => begun.has(messageId));
  await announceNewCycles(due, context);
  if (due.length > 0) logger.info(someOf([...begun]), 'repeating messages after late attempts');

  const others = open.filter(({ messageId }) => !begun.has(messageId));
  const now = await read(others, context);
  const moved: KeptMessage[] = [];
  const bodiless: string[] = [];
  for (const { messageId, state, cycle, attempt } of others) {
    const row = now.get(messageId);
    // No rerun is needed if a new cycle has started in the meantime.
    if (row?.cycle !== cycle) continue;
    if (row.state === state && row.attempt === attempt) bodiless.push(messageId);
    else moved.push(row);
  }
  if (bodiless.length > 0)
    logger.warn(
      someOf(bodiless),
      'cannot repeat messages after late attempts, because they were erased, retired, or stored before their kind had onDelete. ' +
        'If their table is still published, run republish with --rerun',
    );
  await repeat(moved, context);
}

const read = (messages: readonly Message[], { pool, hold }: RepeatContext) =>
  hold(() => readMessages(pool, messages.map(idOf)));

const someOf = (messageIds: readonly string[]) => ({
  messages: messageIds.length,
  message_ids: messageIds.slice(0, 10),
});

/**
 * Collects attempts that are no longer tracked by a lane, because the handler ran past its timeout or the lane failed. There is one
 * instance per process, because a handler can outlive its session's connections.
 */
export function createStrays() {
  const ended: Message[] = [];
  const running = new Map<Promise<unknown>, { messageId: string; reportedAt: number }>();

  function track(message: Message, working: Promise<unknown>): void {
    running.set(working, { messageId: message.messageId, reportedAt: Date.now() });
    const forget = () => running.delete(working);
    working.then(forget, forget);
  }

  async function report({ pool, kinds }: Pick<RepeatContext, 'pool' | 'kinds'>): Promise<void> {
    if (running.size === 0) return;
    const [now, interval] = [Date.now(), heartbeatIntervalOf(kinds)];
    const due = [...running.values()].filter(({ reportedAt }) => now - reportedAt >= interval);
    if (due.length > 0) await reportLateAttempts(pool, due.map(idOf));
    for (const one of due) one.reportedAt = now;
  }

  return {
    /** Sends heartbeats to the destination until a long-running attempt ends. */
    track,
    add: (message: Message): void => void ended.push(message),
    /**
     * Once the handler ends, queues a check of whether it ran with outdated content. If the handler failed, the external service may still
     * be processing its aborted request, so the check is repeated after `timeout` ms.
     */
    watch(message: Message, working: Promise<unknown>, timeout: number): void {
      track(message, working);
      const add = () => void ended.push(message);
      working.then(add, () => {
        add();
        setTimeout(add, timeout).unref();
      });
    },
    task: (context: Omit<RepeatContext, 'hold'>): Task => ({
      name: 'late attempts',
      interval: 250,
      maxBackoff: 1_000,
      warning: 'the check for late attempts failed and will be repeated',
      async runOnce() {
        await report(context);
        const some = ended.slice(0, MAX_NAMED);
        if (some.length > 0) await checkUnsettled(some, { ...context, hold: (operation) => operation() });
        ended.splice(0, some.length);
        return ended.length > 0 ? { nextIn: 0 } : undefined;
      },
    }),
  };
}
export type Strays = ReturnType<typeof createStrays>;
