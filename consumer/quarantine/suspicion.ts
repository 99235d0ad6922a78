import { expectCrash, hasCrashCount, SUSPICIOUS_LOSSES, takeCrashBack } from '../../db/destination/messages/crashes.ts';
import { withLargeBody } from '../../db/destination/messages/messages.ts';
import { hasOutlivedCrashes } from '../../db/destination/status/crashes.ts';
import { contentOf } from '../../messages/content.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { pause } from '../../runtime/abort.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { Needs } from '../context.ts';
import type { Member } from '../pipeline/feed.ts';
import { attemptOf, type End, type HandlerOptions } from '../pipeline/handlers.ts';
import { afterFailedStore } from '../pipeline/stores.ts';

/** A message is dead-lettered once it has crashed the process this many times while running alone. */
export const CRASHES_ALLOWED = 3;

/**
 * Decides whether a message may be crashing its consumers. `losses` counts its redeliveries or expired leases. That is only a hint, because a
 * crash hits all work of a consumer. A long job is still running at each crash of the real culprit, so it is allowed that many more.
 */
export const isSuspect = (losses: number, isLongJob = false): boolean =>
  losses >= SUSPICIOUS_LOSSES + (isLongJob ? CRASHES_ALLOWED : 0);

/** A batch of suspects from either feed. */
export interface Suspects {
  /** True if the batch may have crashed a worker of the quarantine. */
  mayHaveCrashed: boolean;
  read(): Promise<Member[]>;
  /** Whether another consumer may have the message by now. */
  isLost?(member: Member): boolean;
  /** Sends a message back to its lane, unless `done` does that. */
  retryLater?(message: Message): Promise<void>;
  /** Ends the batch. Each message in `rest` comes back as a batch of its own. */
  done(rest: readonly Member[]): Promise<void>;
}

export type CrashContext = Pick<HandlerOptions, 'decide' | 'kinds' | 'cutOff'> & Needs<'pool' | 'hold' | 'logger'>;

/** In milliseconds. */
const CHECK_INTERVAL = 1_000;

/**
 * Delays a suspect's last run until this process has outlived the crashed ones. So the message survives if the crashes have another
 * cause. A child process does not need this, because its consumer would crash first.
 */
export async function ruleOutOtherCauses(messageId: string, context: CrashContext, stop: AbortSignal): Promise<void> {
  const { pool, hold, logger } = context;
  const mustWait = async () =>
    (await hasCrashCount(pool, messageId, CRASHES_ALLOWED - 1)) && !(await hasOutlivedCrashes(pool));
  for (let isFirst = true; !stop.aborted && (await hold(mustWait)); isFirst = false) {
    if (isFirst)
      logger.warn(
        { message_id: messageId },
        'delaying a suspected message, to see whether the process crashes without it',
      );
    await pause(CHECK_INTERVAL, stop);
  }
}

/**
 * Counts a crash in the message's row before it runs, and takes that back unless `run` yields an attempt, whose commit resets the count.
 * After too many crashes, `run` gets a function to call instead of the handler. Resolves with undefined if the row has changed.
 */
export async function countingCrash(
  message: Message,
  context: CrashContext,
  run: (instead?: () => Promise<Attempt>) => End | Promise<End>,
): Promise<End> {
  const { pool, hold, cutOff } = context;
  const crashes = await hold(() => expectCrash(pool, message));
  if (crashes === undefined) return undefined;
  let end: End;
  try {
    end = await run(crashes < CRASHES_ALLOWED ? undefined : () => crashed(message, crashes, context));
    return end;
  } finally {
    // During an outage, keep trying until shutdown.
    const how = { stop: cutOff, onFailure: () => undefined };
    if (!end || 'unavailable' in end) await retry(() => takeCrashBack(pool, message), how).catch(() => undefined);
  }
}

/** Ends a message without running its handler. Its `storeDead` gets one chance, because that function may be what crashes the process. */
async function crashed(given: Message, crashes: number, { decide, kinds, pool, hold }: CrashContext): Promise<Attempt> {
  const text = `the consumer crashed ${crashes} times while it was processing only this message`;
  const attempt = attemptOf(given, decide(given, { kind: 'consumer_crashed', message: text }));
  if (!kinds.get(given.kind)?.storeDead) return attempt;
  if (crashes > CRASHES_ALLOWED) return afterFailedStore(attempt, 'the consumer crashed again', decide);
  const message = await hold(() => withLargeBody(pool, given));
  return { ...attempt, message: { ...message, content: contentOf(message, kinds) } };
}
