import { hash } from 'node:crypto';
import { outcomeOf } from '../../messages/record.ts';
import { traceparentOf } from '../../messages/body.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { nextStep } from '../../messages/steps.ts';
import { idsOf, type SpanOptions, type Tracing } from '../../runtime/tracing.ts';
import type { Listener } from '../../messages/listener.ts';

/** Records a span for each attempt, from handler start to commit. `queueOf` maps a kind to its queue. No-op if tracing is off. */
export const createTraces = (tracing: Tracing | undefined, queueOf: (kind: string) => string): Listener =>
  tracing ? { settled: (attempts) => attempts.forEach((attempt) => recordSpan(attempt, tracing, queueOf)) } : {};

/**
 * Returns a function that computes a running attempt's traceparent, for use by follow-ups. The real span is only recorded after the commit,
 * so we get the sampling decision by starting a throwaway span with the same IDs and never ending it.
 */
export const spanOfAttempt =
  (tracing: Tracing) =>
  (message: Message): string =>
    tracing.start(`process ${message.kind}`, { kind: 'CONSUMER', ...fixedPlaceOf(message) }).traceparent;

function recordSpan(
  { message, endedAt, durationMs = 0, outcome }: Attempt,
  tracing: Tracing,
  queueOf: (kind: string) => string,
): void {
  const { kind, cycle } = message;
  const step = stepOf(message);
  const span = tracing.start(step === undefined ? `process ${kind}` : `process ${kind} ${step}`, {
    kind: 'CONSUMER',
    startedAt: endedAt.getTime() - durationMs,
    ...(outcome.followUps ? fixedPlaceOf(message) : placeOf(message)),
  });
  if (!span.isRecorded) return;
  const { error } = outcome;
  span.set({
    'messaging.system': 'rabbitmq',
    'messaging.operation.type': 'process',
    'messaging.operation.name': 'process',
    'messaging.destination.name': queueOf(kind),
    'messaging.message.id': message.messageId,
    'ingestion.kind': kind,
    'ingestion.source': message.source,
    'ingestion.step': step,
    // Omit cycle 0, because each attribute adds overhead and most messages are never redriven.
    'ingestion.cycle': cycle || undefined,
    'ingestion.attempt': message.attempt + 1,
    'ingestion.outcome': outcomeOf(outcome),
    'ingestion.handler_ms': durationMs,
  });
  span.end(error && { type: error.kind, message: error.message });
}

/** The step that the attempt ran. Undefined for a kind without steps. */
const stepOf = ({ content, progress }: Message): string | undefined =>
  content && 'kind' in content && content.kind.steps
    ? nextStep(content.kind.steps, progress?.results ?? {})
    : undefined;

/**
 * Chooses the parent or link for an attempt's span. Until a failure or redrive, attempts are children of the sender's span. After that,
 * each attempt starts a new trace that links to the sender's span. If the sender isn't traced, the first attempt takes its IDs from
 * `traceparentOf`, so that links and dead-letter headers point to that attempt.
 */
function placeOf(message: Message): Pick<SpanOptions, 'parent' | 'link' | 'ids'> {
  const { messageId, traceparent, cycle, attempt, error } = message;
  if (cycle > 0 || error) return { link: traceparent ?? traceparentOf(messageId) };
  // Was the traceparent derived from the message ID, rather than set by a traced sender? Compare a prefix first, because that is cheaper.
  const isDerived =
    !traceparent || (traceparent.startsWith(messageId.slice(0, 8), 3) && traceparent === traceparentOf(messageId));
  if (!isDerived) return { parent: traceparent };
  const { traceId, spanId } = idsOf(traceparentOf(messageId));
  return { ids: { traceId, spanId: attempt === 0 ? spanId : undefined } };
}

/** Returns an attempt's position in its trace, with deterministic IDs, so that follow-ups can refer to the attempt's span before it is recorded. */
function fixedPlaceOf(message: Message): ReturnType<typeof placeOf> {
  const place = placeOf(message);
  const derived = hash('sha256', `${message.messageId} ${message.cycle} ${message.attempt}`, 'hex');
  const { traceId = derived.slice(0, 32), spanId = derived.slice(32, 48) } = place.ids ?? {};
  return { ...place, ids: { traceId, spanId } };
}
