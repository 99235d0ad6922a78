import { type AttemptOutcome } from '../../messages/attempt-record.ts';
import { fieldsOf, parsedOfKept } from '../../messages/body.ts';
import { latestCauseOf } from '../../messages/cause.ts';
import type { Failure } from '../../messages/failure.ts';
import { jsonIn, type Mask, maskOfValues, maskUnknown, valuesOfText } from '../../messages/hide.ts';
import type { Listener } from '../../messages/listener.ts';
import type { Message } from '../../messages/message.ts';
import { receivedOf } from '../../messages/received.ts';
import { outcomeOf } from '../../messages/record.ts';
import { titleOfSource } from '../../messages/source-title.ts';
import { type Logger, ON_TERMINAL_VARIABLE } from '../../runtime/logger.ts';
import { rememberingLast } from '../../runtime/remembering.ts';

/** In milliseconds. */
const SUMMARY_INTERVAL = 1_000;
const nothing = (): Record<AttemptOutcome, number> => ({ succeeded: 0, advanced: 0, retrying: 0, dead: 0 });

/** Logs dead letters and the first failure of each cause as warnings, and all other attempts at debug level, plus a summary every second. */
export function createAttemptsLog(logger: Logger) {
  const isOnTerminal = Boolean(process.env[ON_TERMINAL_VARIABLE]);
  const isNewCause = trackCauses(logger);
  const titleOf = rememberingLast(titleOfSource);
  let summary = nothing();
  let timer: NodeJS.Timeout | undefined;
  const summarize = () => {
    clearTimeout(timer);
    if (timer !== undefined) logger.info(summary, 'attempts settled');
    timer = undefined;
    summary = nothing();
  };
  return {
    settled(attempts) {
      const isDetailed = logger.level === 'debug' || logger.level === 'trace';
      for (const { message, outcome } of attempts) {
        const result = outcomeOf(outcome);
        summary[result] += 1;
        const failure = outcome.state === 'waiting' ? outcome.error : undefined;
        const isFirst = failure !== undefined && isNewCause(message.kind, failure);
        if (outcome.state !== 'dead' && !isFirst && !isDetailed) continue;
        const { messageId: message_id, kind, source, cycle, attempt } = message;
        const { kind: error_kind, message: error, stack } = outcome.error ? withoutValues(outcome.error, message) : {};
        const fields = {
          message_id,
          kind,
          source: titleOf(source),
          cycle,
          attempt: attempt + 1,
          error_kind,
          error,
          stack,
          // The values of hidden fields were masked when the attempt failed.
          ...(isOnTerminal && outcome.error && { on_terminal: { error: outcome.error.message } }),
        };
        if (outcome.state === 'dead') logger.warn({ ...fields, reason: outcome.reason }, 'dead-lettered');
        else if (outcome.state === 'waiting' && outcome.error)
          logger[isFirst ? 'warn' : 'debug'](
            { ...fields, due_in: outcome.delay },
            'the attempt failed and will be retried',
          );
        else logger.debug(fields, result === 'succeeded' ? 'stored' : 'step completed');
      }
      if (attempts.length > 0) timer ??= setTimeout(summarize, SUMMARY_INTERVAL);
    },
    /** Flushes the final summary. */
    close: summarize,
  } satisfies Listener & { close: () => void };
}

/** A cause is logged once in each period of this many milliseconds. */
const CAUSE_PERIOD = 10 * 60_000;
/** The limit for each kind and period, in case every error has a different text. */
const MAX_CAUSES = 100;

/** Returns a function that tells whether a failure is the first of its kind and cause. The same error from another line is another cause. */
function trackCauses(logger: Logger) {
  const byKind = new Map<string, Set<string>>();
  let endsAt = 0;
  return (kind: string, { message, stack = '' }: Failure): boolean => {
    if (performance.now() >= endsAt) {
      byKind.clear();
      endsAt = performance.now() + CAUSE_PERIOD;
    }
    const causes = byKind.get(kind) ?? new Set();
    if (causes.size > MAX_CAUSES) return false;
    const cause = latestCauseOf(message) + (/\n +at .*/.exec(stack)?.[0] ?? '');
    if (causes.has(cause)) return false;
    byKind.set(kind, causes.add(cause));
    if (causes.size <= MAX_CAUSES) return true;
    logger.warn({ kind }, 'attempts fail for too many causes to log each of them. LOG_LEVEL=debug shows them all');
    return false;
  };
}

/** Redacts payload values from an error, because logs can't be erased later. The desk still shows the full error. */
function withoutValues({ kind, message, stack }: Failure, failed: Message): Failure {
  const mask = maskOfPayload(failed);
  return { kind, message: mask(message), ...(stack !== undefined && { stack: framesOf(stack, mask) }) };
}

/** Body fields that hold our own metadata and queue names. All other fields count as payload, because a kind may use a custom format. */
const ENVELOPE = new Set([
  'message_id',
  'schema_version',
  'origin',
  'received',
  'send_at',
  'deleted',
  'refused',
  'refused_by_source',
]);

function maskOfPayload({ messageId, asciiBody, body, content, progress }: Message): Mask {
  const parsed = parsedOfKept(messageId, asciiBody ?? body() ?? '');
  if (typeof parsed !== 'object') return maskUnknown;
  const fields = fieldsOf(parsed);
  const { bytes } = receivedOf(parsed) ?? {};
  const original =
    fields.data === undefined && typeof bytes === 'string' ? Buffer.from(bytes, 'base64').toString() : undefined;
  const text = original ?? fields.data;
  const read = content && 'message' in content ? fieldsOf(content.message) : undefined;
  const mask = maskOfValues([
    Object.keys(fields).map((name) => !ENVELOPE.has(name) && fields[name]),
    typeof text === 'string' && valuesOfText(text),
    // After a redrive, the kind may have decoded the original bytes, so redact the decoded values too.
    original !== undefined && read?.data,
    progress?.results,
    progress?.waited,
  ]);
  // If decoding failed, redact more aggressively, because the decoder's error may quote any part of the payload.
  return original !== undefined && !read && !jsonIn(original) ? (error) => mask(maskUnknown(error)) : mask;
}

/** Reduces a stack trace to its frames and error types. The error messages are logged separately. */
const framesOf = (stack: string, mask: Mask): string =>
  stack
    .split('\n')
    .flatMap((line, n) => {
      if (/^ +at /.test(line)) return line;
      return n === 0 || line.startsWith('Caused by: ') ? mask(/^(?:Caused by: )?[^:]*/.exec(line)?.[0] ?? '') : [];
    })
    .join('\n');
