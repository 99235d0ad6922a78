import type { FastifyReply, FastifyRequest } from 'fastify';
import Type, { type Static, type TProperties, type TSchema } from 'typebox';
import type { AttemptLog } from '../../../db/attempt-log/attempt-log.ts';
import { readTrail } from '../../../db/destination/messages/failures.ts';
import { type Found, readFound } from '../../../db/destination/messages/found.ts';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import { type AttemptRecord, titleOfRecord } from '../../../messages/attempt-record.ts';
import { parsedOf } from '../../../messages/body.ts';
import { diedReading, ownAttemptsOf, titleOf } from '../../../messages/content.ts';
import { isForeign } from '../../../messages/message-kind.ts';
import { retentionHint, shortestRetentionOf } from '../../../messages/retention.ts';
import { inTime } from '../../../runtime/abort.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import type { Services } from '../services.ts';
import { readLetterHistory } from '../desk/history.ts';
import { requireOwnLetter } from '../desk/own-letter.ts';
import { Sends } from '../desk/sends.ts';
import { sourceOf } from '../feed/attempts.ts';
import { onDestination } from '../requests.ts';
import { Failure, MessageParams, named, nullable } from '../schemas.ts';
import { readShownQueuePosition, QueuePosition } from '../scheduler/queue-position.ts';
import { readDocument, shownDocument } from '../desk/letter-document.ts';
import { createContentReader, ReceivedField, sizedOf } from './content.ts';
import { actionsOf, JobDetails, jobOf, readJobContents } from './job.ts';
import { readRelatives, Relatives } from './relatives.ts';
import { historyOf, type KnownAttempts, TimelineAttempt, timelineOf } from './timeline.ts';
import { OpenWait, readShownWait } from './wait.ts';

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
    "When the next attempt is due. Only set in state waiting, and not once we have begun to send another program's letter.",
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

const detailsSchema = <Details extends TSchema>(details: Details) => ({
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

export function registerMessageDetails(
  app: HttpServer,
  services: Pick<
    Services,
    'kinds' | 'pool' | 'attemptLog' | 'attemptLogTtl' | 'maxAttempts' | 'logger' | 'guard' | 'lanes'
  >,
  additions: readonly AddedDetails[],
): void {
  const { kinds, pool, attemptLog, attemptLogTtl: ttl, maxAttempts, logger, guard } = services;

  function notFound(messageId: string): ApiError {
    const why = `There is no message ${messageId}, or its first attempt has not ended yet. Check the ID, or try again later.${retentionHint(kinds)}`;
    return new ApiError(404, 'MESSAGE_UNKNOWN', why);
  }

  const read = async (request: FastifyRequest<{ Params: { message_id: string } }>, reply: FastifyReply) => {
    await requireOwnLetter(services, request, notFound);
    const messageId = request.params.message_id.toLowerCase();
    // The view comes first, so that a job that has ended never lacks its result.
    const [found] = await onDestination(() => readFound(pool, [messageId]));
    const [[messages, trail], records] = await Promise.all([
      onDestination(async () => [await readMessages(pool, [messageId]), await readTrail(pool, messageId)] as const),
      found && isForeign(kinds, found.kind) ? [] : readHistory(attemptLog, messageId, logger),
    ]);
    const message = messages.get(messageId);
    // Dead letters require read access. Only a message stored in its first cycle is certain not to involve one, so only such messages are public.
    if (message?.state !== 'stored' || message.cycle > 0) await guard.reading.call(app, request, reply);
    const known = { kinds, messageId, message, found, trail, records, maxAttempts, ttl, now: new Date() };
    const details = messageDetails(known);
    if (details !== undefined) {
      // Require read access for related messages. Knowing one ID must not reveal other IDs, which may belong to someone else.
      if (message && (await guard.mayRead(request)))
        Object.assign(details, await onDestination(() => readRelatives(pool, message)));
      Object.assign(details, await readShownQueuePosition(message, request, services));
      for (const addition of additions) Object.assign(details, await onDestination(() => addition.read(known, pool)));
      return { known, details };
    }
    if (records !== undefined) throw notFound(messageId);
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
  async function readReceived(message: NonNullable<KnownMessage['message']>) {
    const document = !message.body() && (await readDocument(pool, kinds, message));
    return (document ? shownDocument(document) : await readContent(sizedOf(message))).received;
  }
  app.get('/v0/messages/:message_id', { config: FOR_TEAMS, schema }, async (request, reply) => {
    const { received, content } = request.query;
    if (received || content) await guard.requireRole('viewer').call(app, request, reply);
    const { known, details } = await read(request, reply);
    const { message, found } = known;
    return onDestination(async () => ({
      ...details,
      ...(found && { job: jobOf(found) }),
      actions: actionsOf(message, found),
      ...(message && (await readLetterHistory(services, message))),
      ...(await readShownWait(services, message, () => guard.isViewer(request))),
      ...(received && message && { received: await readReceived(message) }),
      ...(content && (await readJobContents(pool, kinds, message))),
    }));
  });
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

export interface KnownMessage extends KnownAttempts {
  messageId: string;
  /** Its row in the view, which a running first attempt already has. */
  found?: Found | undefined;
  maxAttempts: number;
}

/** A pure function that merges a message's row with its log records. Returns undefined if neither exists. */
export function messageDetails(known: KnownMessage): MessageDetails | undefined {
  const { messageId, message, found, records } = known;
  // Log records can outlive a message that retention has deleted. If there is no row and only old records, treat the message as unknown.
  const keptSince = known.now.getTime() - shortestRetentionOf(known.kinds);
  if (!message && !found && !records?.some(({ processed_at: at }) => Date.parse(at) > keptSince)) return undefined;
  const timeline = timelineOf(known);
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
    next_attempt_at: message?.dueAt?.toISOString() ?? null,
    reason: message?.reason ?? null,
    error: message?.error ?? null,
    ...(stack !== undefined && { stack }),
    ...(message?.isErased && { erased: true }),
    max_attempts: limitOf(known, record),
    history: historyOf(known, timeline),
    timeline,
  };
}

function limitOf({ kinds, message, found, maxAttempts }: KnownMessage, record: AttemptRecord | undefined): number {
  const kind = kinds.get((message ?? found)?.kind ?? '');
  const own = (message && ownAttemptsOf(message, kinds)) ?? record?.max_attempts;
  // If the data decided the limit and is gone, we only know how many attempts the message has had.
  const otherwise = kind?.attemptsOf ? Math.max(message?.attempt ?? 0, 1) : maxAttempts;
  return own ?? kind?.retries?.attempts ?? otherwise;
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
