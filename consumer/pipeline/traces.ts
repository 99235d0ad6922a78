// Records a span for each attempt, from the start of its handler to its commit. The span is active while the kind's functions run.
import { stepOf, type Subject, type Wrap } from '../../messages/around.ts';
import { traceparentOf } from '../../messages/body.ts';
import { failureOf } from '../../messages/failure.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { outcomeOf } from '../../messages/record.ts';
import { activeTraceparent } from '../../runtime/active-span.ts';
import { rememberingLast } from '../../runtime/remembering.ts';
import { idsOf, type Span, type SpanOptions, type Tracing } from '../../runtime/tracing.ts';
import type { Extension } from './extension.ts';

/** Traces the attempts of one lane or quarantine. `describe` returns the attributes that all spans of a kind share. */
export function createTraces(tracing: Tracing, describe: (kind: string) => NonNullable<SpanOptions['attributes']>) {
  const open = new Map<string, Span>();
  const attributesOf = rememberingLast(describe);

  function spanOf(message: Message, startedAt?: number): Span {
    const { messageId, kind } = message;
    const known = open.get(messageId);
    if (known) return known;
    const span = tracing.start(`process ${kind}`, {
      kind: 'CONSUMER',
      startedAt,
      attributes: attributesOf(kind),
      ...placeOf(message),
    });
    open.set(messageId, span);
    span.set({
      'messaging.message.id': messageId,
      'ingestion.source': message.source,
      'ingestion.step': stepOf(message),
      // Omit cycle 0, because each attribute adds overhead and most messages are never redriven.
      'ingestion.cycle': message.cycle || undefined,
      'ingestion.attempt': message.attempt + 1,
    });
    return span;
  }

  function finish({ message, endedAt, durationMs = 0, outcome }: Attempt): void {
    const span = spanOf(message, endedAt.getTime() - durationMs);
    open.delete(message.messageId);
    const { error } = outcome;
    span.set({ 'ingestion.outcome': outcomeOf(outcome), 'ingestion.handler_ms': durationMs });
    span.end(error && { type: error.kind, message: error.message });
  }

  /** Ends the span of an attempt that does not count. */
  function abandon(messageId: string, type = 'interrupted'): void {
    const span = open.get(messageId);
    open.delete(messageId);
    // If the span's ID was derived from the message, the repeat has the same one, and becomes the parent of this span's children.
    if (span && span.traceparent !== traceparentOf(messageId)) span.end({ type });
  }

  /** A span has only one parent, so a batch gets a trace of its own, which links to its attempts. */
  async function inBatchSpan(kind: string, subjects: readonly Subject[], work: () => unknown): Promise<unknown> {
    const span = tracing.start(`storeMany ${kind}`, {
      kind: 'INTERNAL',
      links: subjects.map(({ message }) => spanOf(message).traceparent),
      attributes: { 'ingestion.kind': kind, 'messaging.batch.message_count': subjects.length },
    });
    try {
      const result = await runIn(span, work);
      span.end();
      return result;
    } catch (error) {
      // The text is omitted, because it may quote hidden fields.
      span.end({ type: failureOf(error).kind });
      throw error;
    }
  }

  const inSpan: Wrap = (hook, subjects, work) => {
    const [{ message }] = subjects;
    if (hook === 'handle' || hook === 'onDelete') abandon(message.messageId);
    return subjects.length > 1 ? inBatchSpan(message.kind, subjects, work) : runIn(spanOf(message), work);
  };
  const extension: Extension = {
    afterInterruption: ({ messageId }, end) => abandon(messageId, end && 'unavailable'),
    afterSettling(settled, unsettled) {
      settled.forEach(finish);
      for (const messageId of unsettled) abandon(messageId);
      return undefined;
    },
    close() {
      for (const messageId of open.keys()) abandon(messageId);
    },
  };
  return {
    inSpan,
    extension,
    /** Returns the active span if it belongs to the attempt's trace, and otherwise the attempt's. */
    parentOfFollowUp: (message: Message): string => {
      const own = spanOf(message).traceparent;
      const active = activeTraceparent() ?? own;
      return idsOf(active).traceId === idsOf(own).traceId ? active : own;
    },
  };
}
export type Traces = ReturnType<typeof createTraces>;

/** A query builder only starts its statement when it is awaited, so that has to happen inside the span, too. */
const runIn = (span: Span, work: () => unknown): unknown =>
  span.run(() => {
    const result = work();
    return typeof (result as Partial<Promise<unknown>> | undefined)?.then === 'function'
      ? Promise.resolve(result)
      : result;
  });

/**
 * Chooses the parent and the link of an attempt's span. Until a failure or redrive, attempts are children of the sender's span. After that,
 * each attempt starts a new trace that only links to it. If the sender isn't traced, the first attempt takes its IDs from
 * `traceparentOf`, so that links and dead-letter headers point to that attempt.
 */
function placeOf(message: Message): Pick<SpanOptions, 'parent' | 'links' | 'ids'> {
  const { messageId, traceparent, cycle, attempt, error } = message;
  if (cycle > 0 || error) return { links: [traceparent ?? traceparentOf(messageId)] };
  // Was the traceparent derived from the message ID, rather than set by a traced sender? Compare a prefix first, because that is cheaper.
  const isDerived =
    !traceparent || (traceparent.startsWith(messageId.slice(0, 8), 3) && traceparent === traceparentOf(messageId));
  if (!isDerived) return { parent: traceparent, links: [traceparent] };
  const { traceId, spanId } = idsOf(traceparentOf(messageId));
  return { ids: { traceId, spanId: attempt === 0 ? spanId : undefined } };
}
