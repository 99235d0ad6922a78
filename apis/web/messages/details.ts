import type { FastifyReply, FastifyRequest } from 'fastify';
import Type, { type Static, type TProperties, type TSchema } from 'typebox';
import type { AttemptLog } from '../../../db/attempt-log/attempt-log.ts';
import { type FailedAttempt, readTrail, type Trail } from '../../../db/destination/messages/failures.ts';
import { type Found, readFound } from '../../../db/destination/messages/found.ts';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import { AttemptOutcome, StepRecord, stepRecordOf, type AttemptRecord } from '../../../messages/attempt-record.ts';
import {
  isRecorded,
  outcomeOf,
  recordedOf,
  recordsOnlyFailures,
  wasCanceledWaiting,
} from '../../../messages/record.ts';
import { parsedOf } from '../../../messages/body.ts';
import { diedReading, ownAttemptsOf, titleOf } from '../../../messages/content.ts';
import { openSendOf } from '../../../messages/letter-facts.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { retentionHint, shortestRetentionOf } from '../../../messages/retention.ts';
import { inTime } from '../../../runtime/abort.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { titleOfRecord } from '../released/fields.ts';
import type { Services } from '../services.ts';
import { sourceOf } from '../feed/attempts.ts';
import { onDestination } from '../requests.ts';
import { Failure, MessageParams, named, nullable, Time } from '../schemas.ts';
import { readShownQueuePosition, QueuePosition } from '../scheduler/queue-position.ts';
import { createContentReader, ReceivedField, sizedOf } from './content.ts';
import { withDeliveries } from './deliveries.ts';
import { actionsOf, JobDetails, jobOf, readJobContents } from './job.ts';
import { readRelatives, Relatives } from './relatives.ts';
import { type LetterSend, readShownSends, Sends } from './sends.ts';
import { OpenWait, readShownWait } from './wait.ts';

export const TimelineAttempt = named('TimelineAttempt', {
  cycle: Type.Integer(),
  attempt: Type.Integer(),
  record: Type.Enum(['recorded', 'kept', 'expired', 'not_yet', 'unavailable', 'omitted'], {
    description:
      'recorded: read from the attempt log. kept: a failed attempt that is not in the log, read from the destination. ' +
      'expired: deleted from the log after ATTEMPT_LOG_TTL. not_yet: not written to the ' +
      'log yet. unavailable: the log does not respond. omitted: its kind only records failures and the attempts that follow them. ' +
      'Without a record, only the data in the destination is returned.',
  }),
  outcome: nullable(AttemptOutcome, 'advanced: a step is finished and another one follows. Null if unknown.'),
  ...StepRecord.properties,
  at: nullable(Time('When the attempt ended'), 'Null if unknown.'),
  duration_ms: nullable(Type.Number(), 'Time spent in the handler. Null if unknown.'),
  info: nullable(Type.String(), 'The description in the log.'),
  error: nullable(Failure, 'The error, if the attempt failed.'),
  next_attempt_at: nullable(Type.String(), 'When the next attempt was due.'),
  consumer: nullable(Type.String(), 'host:pid of the consumer.'),
  delivery: Type.Optional(
    Type.Integer({
      description:
        "For the automatic retries of another program's message, the delivery that was sent or has failed. The first one is 1.",
    }),
  ),
  repeated: Type.Optional(
    Type.Literal(true, {
      description: 'A crash or an outage may have made us send the letter to its queue twice in this cycle.',
    }),
  ),
  version: Type.Optional(
    Type.Integer({
      description:
        'The version of the source row: when it was read, in microseconds since 1970. Only for rows that may change.',
    }),
  ),
});
export type TimelineAttempt = Static<typeof TimelineAttempt>;

export const Erased = Type.Optional(Type.Literal(true, { description: 'Only set if its content was erased.' }));

const Position = Type.Object({ cycle: Type.Integer(), attempt: Type.Integer() });

export const MessageDetails = named('MessageDetails', {
  message_id: Type.String(),
  state: Type.Enum(['stored', 'waiting', 'dead', 'discarded', 'deleted', 'unsettled'], {
    description:
      "stored: it succeeded, or another program's letter was sent back and not seen again. deleted: its row was deleted at the source, or a newer message has replaced it. unsettled: its first attempt is running, or the log has attempts of it, but the destination has no row.",
  }),
  source: nullable(Type.String(), 'Null if the message could not be parsed.'),
  kind: nullable(Type.String(), 'The kind of message. Null if only the log knows it.'),
  title: nullable(Type.String(), 'The display name of the message. Null if it could not be parsed.'),
  position: nullable(Position, 'The last settled attempt.'),
  settled_at: nullable(Type.String(), 'When that attempt was settled; ISO 8601, UTC.'),
  next_attempt_at: nullable(
    Type.String(),
    'When the next attempt is due. Only set in state waiting, and not while we watch a letter that we have sent back.',
  ),
  reason: nullable(Type.String(), 'Why the message was dead-lettered, or `canceled`, `erased` or `replaced`.'),
  error: nullable(Failure, 'The last error, unless the message is stored.'),
  stack: Type.Optional(
    Type.String({ description: 'The type, code and stack of that error and of its causes, if the handler threw it.' }),
  ),
  erased: Erased,
  line: Type.Optional(QueuePosition),
  max_attempts: Type.Integer(),
  history: Type.Enum(['complete', 'expired', 'unavailable', 'failures_only'], {
    description:
      'complete: the timeline has every attempt, or soon will. expired: some attempts were deleted from the log. ' +
      'unavailable: the attempt log does not respond. failures_only: its kind only records failures and the attempts that follow them. ' +
      'State and position are exact in any case.',
  }),
  timeline: Type.Array(TimelineAttempt, { description: 'Sorted by cycle and attempt.' }),
  sends: Sends,
  ...Relatives.properties,
});
export type MessageDetails = Static<typeof MessageDetails> & Static<typeof JobDetails> & { wait?: OpenWait };

export const detailsSchema = <Details extends TSchema>(details: Details) => ({
  tags: ['messages'],
  summary: 'Show the state of a message and all its attempts',
  description:
    'Works for every message that has reached the destination. State and position come from the destination database, the ' +
    'timeline from the attempt log, which deletes old records. Until a message succeeds, the destination keeps its latest failed attempts, too. ' +
    'If the log is unavailable, the rest is still returned. ' +
    'With `DESK_READING=login`, anonymous users only see stored messages that were never dead letters, and neither their parents nor their follow-ups.',
  params: MessageParams,
  response: {
    200: details,
    ...errorAnswers({
      401: 'This message is only shown after a login.',
      404: 'Neither the destination nor the attempt log has this message.',
    }),
  },
});

/** Fields that a plugin adds to the message details. `read` may also override existing fields. */
export interface AddedDetails {
  fields: TProperties;
  read(known: KnownMessage, pool: Services['pool']): Promise<object>;
}

/** Loads the requested message. If it does not exist, rejects with an `ApiError` whose code is `unknownCode`. */
export type ReadDetails = (
  request: FastifyRequest<{ Params: { message_id: string } }>,
  reply: FastifyReply,
  unknownCode: string,
  withJob?: boolean,
) => Promise<{ known: KnownMessage; details: MessageDetails }>;

export function registerMessageDetails(
  app: HttpServer,
  services: Pick<
    Services,
    'kinds' | 'pool' | 'attemptLog' | 'attemptLogTtl' | 'maxAttempts' | 'logger' | 'guard' | 'lanes'
  >,
  additions: readonly AddedDetails[],
): ReadDetails {
  const { kinds, pool, attemptLog, attemptLogTtl: ttl, maxAttempts, logger, guard } = services;

  const read: ReadDetails = async (request, reply, unknownCode, withJob) => {
    const messageId = request.params.message_id.toLowerCase();
    // The view comes first, so that a job that has ended never lacks its result.
    const [found] = withJob ? await onDestination(() => readFound(pool, [messageId])) : [];
    const [[messages, trail], records] = await Promise.all([
      onDestination(async () => [await readMessages(pool, [messageId]), await readTrail(pool, messageId)] as const),
      readHistory(attemptLog, messageId, logger),
    ]);
    const message = messages.get(messageId);
    // Dead letters require read access. Only a message stored in its first cycle is certain not to involve one, so only such messages are public.
    if (message?.state !== 'stored' || message.cycle > 0) await guard.reading.call(app, request, reply);
    const sends = await onDestination(() => readShownSends(services, message));
    const known = { kinds, messageId, message, found, trail, sends, records, maxAttempts, ttl, now: new Date() };
    const details = messageDetails(known);
    if (details !== undefined) {
      // Require read access for related messages. Knowing one ID must not reveal other IDs, which may belong to someone else.
      if (message && (await guard.mayRead(request)))
        Object.assign(details, await onDestination(() => readRelatives(pool, message)));
      // The scheduler only has a fallback for a letter that we are watching.
      if (!openSendOf(message, sends)) Object.assign(details, await readShownQueuePosition(message, request, services));
      for (const addition of additions) Object.assign(details, await onDestination(() => addition.read(known, pool)));
      return { known, details };
    }
    if (records !== undefined) {
      const why = `There is no message ${messageId}, or its first attempt has not ended yet. Check the ID, or try again later.${retentionHint(kinds)}`;
      throw new ApiError(404, unknownCode, why);
    }
    const why = 'The destination has no such message, and the attempt log does not respond. Try again later.';
    throw new ApiError(503, 'ATTEMPT_LOG_UNAVAILABLE', why);
  };

  const added: object = additions.reduce<TProperties>((all, { fields }) => ({ ...all, ...fields }), {});
  const schema = {
    ...detailsSchema(
      named('MessageDetails', {
        ...MessageDetails.properties,
        ...JobDetails.properties,
        wait: Type.Optional(OpenWait),
        received: ReceivedField,
        ...added,
      }),
    ),
    querystring: Type.Object({
      received: Type.Optional(Type.Boolean({ description: 'Adds the field `received`. Always requires a login.' })),
      content: Type.Optional(
        Type.Boolean({ description: 'Adds the fields `data` and `result`. Always requires a login.' }),
      ),
    }),
  };
  const readContent = createContentReader(pool, kinds);
  app.get('/v0/messages/:message_id', { schema }, async (request, reply) => {
    const { received, content } = request.query;
    if (received || content) await guard.requireRole('viewer').call(app, request, reply);
    const { known, details } = await read(request, reply, 'MESSAGE_UNKNOWN', true);
    const { message, found } = known;
    return onDestination(async () => ({
      ...details,
      ...(found && { job: jobOf(found) }),
      actions: actionsOf(message, found).filter((action) => action !== 'run' || !openSendOf(message, known.sends)),
      ...(await readShownWait(services, message, () => guard.isViewer(request))),
      ...(received && message && { received: (await readContent(sizedOf(message))).received }),
      ...(content && (await readJobContents(pool, kinds, message))),
    }));
  });
  return read;
}

/** Reads a message's attempts in order. Resolves with undefined if the attempt log fails or times out. Never rejects. */
export function readHistory(
  attemptLog: Pick<AttemptLog, 'attemptsOf'>,
  messageId: string,
  logger: Logger,
): Promise<AttemptRecord[] | undefined> {
  const reading = attemptLog.attemptsOf(messageId).catch((error: unknown) => {
    logger.warn({ err: error, message_id: messageId }, 'the attempt log does not respond');
    return undefined;
  });
  return inTime(reading, 3_000);
}

export interface KnownMessage {
  kinds: Kinds;
  messageId: string;
  message: KeptMessage | undefined;
  /** Its row in the view, which a running first attempt already has. */
  found?: Found | undefined;
  trail?: Trail;
  /** Undefined unless the message is another program's letter. */
  sends?: LetterSend[] | undefined;
  records: readonly AttemptRecord[] | undefined;
  maxAttempts: number;
  /** The attempt log's TTL, in milliseconds. */
  ttl: number;
  now: Date;
}

/** A pure function that merges a message's row with its log records. Returns undefined if neither exists. */
export function messageDetails(known: KnownMessage): MessageDetails | undefined {
  const { messageId, message, found, records, sends } = known;
  // Log records can outlive a message that retention has deleted. If there is no row and only old records, treat the message as unknown.
  const keptSince = known.now.getTime() - shortestRetentionOf(known.kinds);
  if (!message && !found && !records?.some(({ processed_at: at }) => Date.parse(at) > keptSince)) return undefined;
  const timeline = sends ? withDeliveries(timelineOf(known), known.trail?.repeated) : timelineOf(known);
  const { body, record, title } = contentOf(known);
  const stack = stackOf(known);
  // A stored message's body and records are eventually pruned, and its title may be lost with them. We then show the kind's name instead.
  const isPruned = message?.state === 'stored' && body === undefined;
  return {
    message_id: messageId,
    state: message?.state ?? 'unsettled',
    source: (message ?? found)?.source ?? (record ? sourceOf(record) : null),
    kind: (message ?? found)?.kind ?? null,
    title: title ?? found?.title ?? titleOfKey(known) ?? (isPruned ? message.kind : null),
    position: message ? { cycle: message.cycle, attempt: message.attempt } : null,
    settled_at: message?.settledAt.toISOString() ?? null,
    next_attempt_at: openSendOf(message, sends) ? null : (message?.dueAt?.toISOString() ?? null),
    reason: message?.reason ?? null,
    error: message?.error ?? null,
    ...(stack !== undefined && { stack }),
    ...(message?.isErased && { erased: true }),
    max_attempts: limitOf(known, record),
    history: historyOf(known, timeline),
    timeline,
    ...(sends && { sends }),
  };
}

function limitOf({ kinds, message, found, maxAttempts }: KnownMessage, record: AttemptRecord | undefined): number {
  const kind = kinds.get((message ?? found)?.kind ?? '');
  const own = (message && ownAttemptsOf(message, kinds)) ?? record?.max_attempts;
  // If the data decided the limit and is gone, we only know how many attempts the message has had.
  const otherwise = kind?.attemptsOf ? Math.max(message?.attempt ?? 0, 1) : maxAttempts;
  return own ?? kind?.maxDeliveries ?? kind?.retries?.attempts ?? otherwise;
}

/** Omits the stack for canceled messages. Canceling replaces the error but leaves the stale stack in the row. */
const stackOf = ({ message, trail }: KnownMessage): string | undefined =>
  message?.error && message.reason !== 'canceled' ? trail?.errorStack : undefined;

/** Derives a fallback title from a copied row's key, for when there is no body or log record. */
function titleOfKey({ kinds, message }: KnownMessage): string | undefined {
  const key = message?.version?.key;
  if (!message || key === undefined || kinds.get(message.kind)?.sink !== 'copy') return undefined;
  return titleOf(message.kind, { key: JSON.parse(key) as unknown }, kinds);
}

/** Returns whatever remains of a message's content: the parsed body, the last log record with readable content, and the title. */
export function contentOf({ kinds, message, trail, records }: KnownMessage) {
  const kept = message?.body();
  const body: unknown = kept && parsedOf(kept);
  const record = records?.findLast((one) => titleOfRecord(one) !== undefined || one.origin !== undefined);
  const ofBody =
    message && body !== undefined && !diedReading(message) ? titleOf(message.kind, body, kinds) : undefined;
  return { body, record, title: ofBody ?? (record && titleOfRecord(record)) ?? trail?.title };
}

/** How far out of order records can arrive, in milliseconds, since several recorders write concurrently. */
const MAX_RECORD_DELAY = 60_000;

const ENDS_WITHOUT_ATTEMPT: LetterSend['state'][] = ['not_sent', 'unknown', 'not_seen_again'];

function timelineOf({ kinds, message, trail, sends, records, ttl, now }: KnownMessage): TimelineAttempt[] {
  const timeline = (records ?? []).map(recorded);
  if (!message) return timeline;
  const logged = new Set(timeline.map(({ cycle, attempt }) => `${cycle} ${attempt}`));
  for (const failure of trail?.failures ?? [])
    if (!logged.has(`${failure.cycle} ${failure.attempt}`)) timeline.push(kept(failure, message));
  const inCycle = timeline.filter(({ cycle }) => cycle === message.cycle);
  const ends = new Map(inCycle.map(({ attempt, at }) => [attempt, Date.parse(at ?? '')]));
  // These sends end a letter without an attempt, so its row does not describe its last attempt.
  const send = sends?.find(({ cycle, state }) => cycle === message.cycle && ENDS_WITHOUT_ATTEMPT.includes(state));
  let endedBefore = message.settledAt.getTime();
  let timeout = ttl;
  for (let attempt = message.attempt; attempt >= 1; attempt -= 1) {
    const end = ends.get(attempt);
    if (end !== undefined) {
      endedBefore = end;
      timeout = Math.min(ttl, MAX_RECORD_DELAY);
      continue;
    }
    const isExpired = endedBefore < now.getTime() - timeout;
    const record = records === undefined ? 'unavailable' : isExpired ? 'expired' : 'not_yet';
    const guessed = missing(message, attempt, isRecorded(message, kinds) ? record : 'omitted', kinds);
    timeline.push(send ? { ...guessed, outcome: null, at: null, error: null } : guessed);
  }
  return timeline.sort((a, b) => a.cycle - b.cycle || a.attempt - b.attempt);
}

const recorded = (record: AttemptRecord): TimelineAttempt => ({
  cycle: record.cycle,
  attempt: record.processing.processing_attempts,
  record: 'recorded',
  outcome: record.outcome,
  ...stepRecordOf(record),
  at: record.processed_at,
  duration_ms: record.duration_ms ?? null,
  info: record.processing.processing_info,
  error: record.error ?? null,
  next_attempt_at: record.next_attempt_at ?? null,
  consumer: record.consumer,
  ...(record.version !== undefined && { version: record.version }),
});

function kept(failure: FailedAttempt, message: KeptMessage): TimelineAttempt {
  const { cycle, attempt, endedAt, delay, durationMs, consumer, error, version, step } = failure;
  const isLast = cycle === message.cycle && attempt === message.attempt && message.reason !== 'canceled';
  return {
    ...{ cycle, attempt, consumer, ...step },
    record: 'kept',
    outcome: delay === null ? 'dead' : 'retrying',
    at: endedAt.toISOString(),
    duration_ms: durationMs,
    info: null,
    // Prefer the error in the message row, because the history truncates long errors.
    error: (isLast && message.error) || error,
    next_attempt_at: delay === null ? null : new Date(endedAt.getTime() + delay).toISOString(),
    ...(version !== null && { version }),
  };
}

/** Reconstructs an attempt missing from the log. The message's row has the last outcome. Earlier attempts must have failed, unless they ran steps. */
function missing(message: KeptMessage, attempt: number, record: TimelineAttempt['record'], kinds: Kinds) {
  // The row of a canceled or erased message no longer describes its last attempt.
  const isLast = attempt === message.attempt && !wasCanceledWaiting(message) && message.reason !== 'erased';
  const ofEarlier = message.progress ? null : ('retrying' as const);
  return {
    cycle: message.cycle,
    attempt,
    record,
    outcome: isLast ? outcomeOf(message) : ofEarlier,
    at: isLast ? message.settledAt.toISOString() : null,
    duration_ms: null,
    info: null,
    error: (isLast && message.error) || null,
    next_attempt_at: (isLast && message.dueAt?.toISOString()) || null,
    consumer: null,
    ...(message.version && attempt > 0 && { version: message.version.number }),
    // The step of the last attempt, if the destination still has the message.
    ...(isLast && stepRecordOf(recordedOf(message, kinds) ?? {})),
  };
}

function historyOf(
  { kinds, records, message, sends }: KnownMessage,
  timeline: readonly TimelineAttempt[],
): MessageDetails['history'] {
  if (records === undefined) return 'unavailable';
  if (message && recordsOnlyFailures(kinds.get(message.kind))) return 'failures_only';
  // Check that no earlier cycle has lost log records. Records expire oldest first, so a cycle is complete if its first attempt is still there.
  const cycle = message?.cycle ?? 0;
  const earlier = new Set(timeline.flatMap((one) => (one.cycle < cycle && one.attempt === 1 ? [one.cycle] : [])));
  // A redrive that was refused has made no attempt in its cycle.
  for (const send of sends ?? []) if (send.cycle < cycle && send.state === 'not_sent') earlier.add(send.cycle);
  // A retried letter begins in the cycle of its first retry. Any other letter has arrived dead, so its first cycle has no attempt.
  const expected = cycle - (timeline[0]?.delivery ?? (sends && !earlier.has(0) ? 1 : 0));
  return earlier.size < expected || timeline.some(({ record }) => record === 'expired') ? 'expired' : 'complete';
}
