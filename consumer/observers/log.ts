import { type AttemptOutcome } from '../../messages/attempt-record.ts';
import { fieldsOf, parsedOf } from '../../messages/body.ts';
import type { Failure } from '../../messages/failure.ts';
import { type Mask, maskOf, maskUnknown } from '../../messages/hide.ts';
import type { Message } from '../../messages/message.ts';
import { outcomeOf } from '../../messages/record.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Listener } from '../../messages/listener.ts';

/** Milliseconds between two summaries. */
const SUMMARY_INTERVAL = 1_000;
const nothing = (): Record<AttemptOutcome, number> => ({ succeeded: 0, advanced: 0, retrying: 0, dead: 0 });

/** Logs a warning for each dead letter, a debug line for each other attempt, and a summary every second. */
export function createAttemptsLog(logger: Logger) {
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
        if (outcome.state !== 'dead' && !isDetailed) continue;
        const { messageId: message_id, kind, source, cycle, attempt } = message;
        const { kind: error_kind, message: error, stack } = outcome.error ? withoutValues(outcome.error, message) : {};
        const fields = { message_id, kind, source, cycle, attempt: attempt + 1, error_kind, error, stack };
        if (outcome.state === 'dead') logger.warn({ ...fields, reason: outcome.reason }, 'dead-lettered');
        else if (outcome.state === 'waiting' && outcome.error)
          logger.debug({ ...fields, due_in: outcome.delay }, 'the attempt failed and will be retried');
        else logger.debug(fields, result === 'succeeded' ? 'stored' : 'step completed');
      }
      if (attempts.length > 0) timer ??= setTimeout(summarize, SUMMARY_INTERVAL);
    },
    /** Logs the last summary. */
    close: summarize,
  } satisfies Listener & { close: () => void };
}

/** A log cannot be erased, so it does not get the values of a message that its error quotes. The desk shows the whole error. */
function withoutValues({ kind, message, stack }: Failure, { asciiBody, body, progress }: Message): Failure {
  const parsed = parsedOf(asciiBody ?? body() ?? '');
  const content = [{ ...fieldsOf(parsed), message_id: null, origin: null, schema_version: null }, progress?.results];
  const mask = parsed === undefined ? maskUnknown : maskOf(['content'], { content });
  return { kind, message: mask(message), ...(stack !== undefined && { stack: framesOf(stack, mask) }) };
}

/** Keeps the frames and the type of each error. The message of the failure has their texts. */
const framesOf = (stack: string, mask: Mask): string =>
  stack
    .split('\n')
    .flatMap((line, n) => {
      if (/^ +at /.test(line)) return line;
      return n === 0 || line.startsWith('Caused by: ') ? mask(/^(?:Caused by: )?[^:]*/.exec(line)?.[0] ?? '') : [];
    })
    .join('\n');
