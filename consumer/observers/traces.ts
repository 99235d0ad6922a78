import { hash } from 'node:crypto';
import { outcomeOf } from '../../messages/record.ts';
import { traceparentOf } from '../../messages/body.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { nextStep } from '../../messages/steps.ts';
import { idsOf, type SpanOptions, type Tracing } from '../../runtime/tracing.ts';
import type { Listener } from '../../messages/listener.ts';

/**
 * Records a span for each attempt, from the start of its handler until its outcome is committed. `queueOf` returns the queue of a kind. Does
 * nothing if tracing is off.
 */
export const createTraces = (tracing: Tracing | undefined, queueOf: (kind: string) => string): Listener =>
  tracing ? { settled: (attempts) => attempts.forEach((attempt) => recordSpan(attempt, tracing, queueOf)) } : {};

/**
 * Returns a function that names the span of a running attempt, which its follow-ups continue. That span is only recorded after the commit.
 * So this starts one with the same IDs to learn whether it will be sampled, and never ends it.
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
    // Each attribute takes time, and most messages are never redriven.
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
 * Chooses the parent or link of an attempt's span. As long as nothing has failed, attempts are children of the sender's span. After a failure and after
 * a redrive, each attempt starts a trace with a link to that span. If the sender records no spans, the first attempt is the span that `traceparentOf`
 * names, so the links and the header of a dead letter lead there.
 */
function placeOf(message: Message): Pick<SpanOptions, 'parent' | 'link' | 'ids'> {
  const { messageId, traceparent, cycle, attempt, error } = message;
  if (cycle > 0 || error) return { link: traceparent ?? traceparentOf(messageId) };
  // Most traceparents differ in the first characters, and comparing the rest would be slower.
  const isDerived =
    !traceparent || (traceparent.startsWith(messageId.slice(0, 8), 3) && traceparent === traceparentOf(messageId));
  if (!isDerived) return { parent: traceparent };
  const { traceId, spanId } = idsOf(traceparentOf(messageId));
  return { ids: { traceId, spanId: attempt === 0 ? spanId : undefined } };
}

/** Like `placeOf`, but IDs that would be random are derived from the position of the message. */
function fixedPlaceOf(message: Message): ReturnType<typeof placeOf> {
  const place = placeOf(message);
  const derived = hash('sha256', `${message.messageId} ${message.cycle} ${message.attempt}`, 'hex');
  const { traceId = derived.slice(0, 32), spanId = derived.slice(32, 48) } = place.ids ?? {};
  return { ...place, ids: { traceId, spanId } };
}
