import type { FastifyReply, FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import {
  type LetterDetails as KnownDetails,
  readLetterDetails,
} from '../../../db/destination/dead-letters/dead-letters.ts';
import { readTrail } from '../../../db/destination/messages/failures.ts';
import { writeDocument } from '../../../desk/fields/document.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { retentionHint } from '../../../messages/retention.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { HTTP_SOURCE, SCHEDULE_SOURCE, FOLLOW_UP_SOURCE } from '../../../messages/outgoing.ts';
import { hideOf } from '../../../messages/table-patterns.ts';
import {
  createContentReader,
  isReceived,
  originalOf,
  readWholeBody,
  ReceivedField,
  ShownBody,
  splitBody,
  withoutHidden,
} from '../messages/content.ts';
import { messageDetails, readHistory } from '../messages/details.ts';
import { TimelineAttempt } from '../messages/timeline.ts';
import { readRelatives, Relatives } from '../messages/relatives.ts';
import { onDestination } from '../requests.ts';
import { Binary, MessageParams, named, nullable, shown, Time } from '../schemas.ts';
import type { Services } from '../services.ts';
import { readShownQueuePosition, QueuePosition } from '../scheduler/queue-position.ts';
import { DeathOrSend } from '../desk/deaths-and-sends.ts';
import { readLetterHistory } from '../desk/history.ts';
import { Sends } from '../desk/sends.ts';
import { NotEditable, whyNotEditable } from './editable.ts';
import { ForeignFields, LetterState } from './filter.ts';
import { Forecast } from '../desk/forecast.ts';
import { ContentFields } from '../desk/letter-content.ts';
import { createLetterReader } from '../desk/letter-details.ts';
import { readDocument } from '../desk/letter-document.ts';
import { FactFields, shownFacts } from '../desk/letter-facts.ts';
import { requireOwnLetter } from '../desk/own-letter.ts';

const tags = ['desk'];

export const Death = {
  cycle: Type.Integer(),
  attempt: Type.Integer(),
  reason: Type.String(),
  error_kind: Type.String(),
  error_message: Type.String(),
};
export const Letter = named('Letter', {
  message_id: Type.String(),
  state: LetterState,
  source: Type.String(),
  kind: Type.String({ description: 'The kind of message.' }),
  ...Type.Partial(Type.Object(ForeignFields)).properties,
  ...Death,
  ...FactFields.properties,
  not_corrected: Type.Optional(
    Type.String({ description: 'Why the last edit of many letters has left it unchanged.' }),
  ),
  discarded: Type.Optional(
    Type.Object(
      { actor: Type.String(), reason: nullable(Type.String(), 'Null if it was not recorded.') },
      { description: 'Who has discarded it, and why. Only lists have this. The details of a letter have `history`.' },
    ),
  ),
  cause_key: Type.String(),
  title: nullable(Type.String(), 'Null if the body has none.'),
  cycle: Type.Integer({ description: 'Number of redrives.' }),
  attempt: Type.Integer({ description: 'The attempt after which it was dead-lettered.' }),
  first_seen_at: Time('When an attempt failed for the first time'),
  died_at: Time('When it was last dead-lettered'),
});

export const LetterEvent = named('LetterEvent', {
  at: Time('When it happened'),
  actor: Type.String({ description: 'Name of the user. Empty for the system itself.' }),
  action: Type.Enum(['redriven', 'edited', 'discarded', 'restored', 'updated'], {
    description: 'updated: the row changed at its source.',
  }),
  operation_id: nullable(Type.String(), 'The operation that did it.'),
  to: Type.Optional(Type.String({ description: 'The queue that the user has chosen for a redrive.' })),
  comment: nullable(Type.String(), "The user's comment."),
  before: Type.Object(Death, { description: 'The failure before this action.' }),
  body_before: nullable(Type.String(), 'The body before an edit or update, as text. At most its first megabyte.'),
  body_after: nullable(Type.String(), 'The body after an edit or update, as text. At most its first megabyte.'),
});
export const LetterDetails = named('LetterDetails', {
  ...Letter.properties,
  state: Type.Enum(['dead', 'discarded', 'waiting', 'stored', 'deleted'], {
    description:
      "dead and discarded as in the list. waiting: redriven or updated. stored: succeeded after that, or another program's letter was sent back and not seen again. deleted: its row was deleted at the source.",
  }),
  reason: nullable(
    Type.String(),
    'Why it was dead-lettered. This field and the next three are null if it is no longer a dead letter.',
  ),
  error_kind: nullable(Type.String(), 'From the last failure.'),
  error_message: nullable(Type.String(), 'From the last failure.'),
  error_stack: nullable(
    Type.String(),
    'The type, code and stack of the error that the handler threw, and of its causes.',
  ),
  cause_key: nullable(Type.String(), 'The `cause_key` of its group.'),
  attempt: Type.Integer({ description: 'The last finished attempt of this cycle, or 0.' }),
  died_at: nullable(Time('When it was last dead-lettered'), 'Null if unknown.'),
  type: Type.String({ description: 'The AMQP property `type`, which is the kind of message.' }),
  headers: Type.Record(Type.String(), Type.Unknown()),
  body: nullable(ShownBody, 'Without the field `received`. Null after the body of a stored message was deleted.'),
  received: ReceivedField,
  ...ContentFields.properties,
  sends_back: Type.Optional(Type.Boolean({ description: "True if a redrive sends it to another program's queue." })),
  redrive: Type.Optional(Forecast),
  not_editable: Type.Optional(NotEditable),
  template: nullable(
    Type.Record(Type.String(), Type.Unknown()),
    'A message of this type to fill in, for a letter whose body cannot be read. Null if the type is unknown.',
  ),
  line: Type.Optional(QueuePosition),
  history: Type.Array(LetterEvent, { description: 'Oldest first.' }),
  log: Type.Enum(['complete', 'expired', 'unavailable', 'failures_only'], {
    description: 'Same as `history` in GET /v0/messages/{message_id}.',
  }),
  timeline: Type.Array(TimelineAttempt),
  sends: Sends,
  deaths_and_sends: Type.Optional(
    Type.Array(DeathOrSend, {
      description: "For another program's letter, its deaths and `sends` as one list of events. Oldest first.",
    }),
  ),
  ...Relatives.properties,
});
const detailsSchema = {
  tags,
  summary: 'Show a dead letter with its body, error, history and attempts',
  description:
    'Also works after the dead letter was redriven. Messages received over HTTP or from the queues of other programs require a login.',
  params: MessageParams,
  response: { 200: LetterDetails, ...errorAnswers({ 404: 'The message is not a dead letter and never was one.' }) },
};

const downloadSchema = (summary: string) => ({
  tags,
  summary,
  description: 'It requires the same login as the dead letter.',
  params: MessageParams,
  response: {
    200: { description: 'The bytes.', content: { 'application/octet-stream': { schema: Binary } } },
    ...errorAnswers({ 404: 'The message never was a dead letter, or these bytes are not kept.' }),
  },
});
const DOWNLOADS = {
  body: downloadSchema('Download the complete body of a dead letter, as it is stored, but without hidden fields'),
  original: downloadSchema(
    'Download the payload of a webhook or of a message from another queue, as it arrived, but without credentials',
  ),
};

type Downloads = Record<keyof typeof DOWNLOADS, () => Buffer | undefined>;

export type LetterServices = Pick<
  Services,
  'kinds' | 'lanes' | 'pool' | 'deskPool' | 'guard' | 'attemptLog' | 'attemptLogTtl' | 'maxAttempts' | 'logger' | 'env'
>;

/** `GET /v0/dead-letters/{message_id}`, `/body` and `/original`: shows and downloads one dead letter. */
export function registerLetter(app: HttpServer, services: LetterServices): void {
  const { kinds, pool, guard, attemptLog, attemptLogTtl: ttl, maxAttempts, logger } = services;
  const options = { onRequest: guard.reading, config: FOR_TEAMS };
  const notFound = (messageId: string) =>
    new ApiError(
      404,
      'DEAD_LETTER_UNKNOWN',
      `There is no dead letter ${messageId}. Check the ID.${retentionHint(kinds)}`,
    );

  async function readLetter(request: FastifyRequest<{ Params: { message_id: string } }>, reply: FastifyReply) {
    const messageId = request.params.message_id.toLowerCase();
    await requireOwnLetter(services, request, notFound);
    const letter = await onDestination(() => readLetterDetails(pool, messageId));
    if (letter === undefined) throw notFound(messageId);
    // Always require a login for external messages, which may contain personal data or credentials, and for follow-ups, which may copy them.
    // The data of a schedule comes from the config, which is not public either.
    const bodies = [letter.body(), ...letter.events.map(({ bodyBefore }) => bodyBefore)];
    if (
      letter.foreign ||
      [HTTP_SOURCE, FOLLOW_UP_SOURCE, SCHEDULE_SOURCE].includes(letter.source) ||
      bodies.some((body) => body && isReceived(messageId, body))
    )
      await guard.requireRole('viewer').call(app, request, reply);
    return letter;
  }

  async function readAttempts(message: KnownDetails) {
    const ofLetter = await onDestination(() => readLetterHistory(services, message));
    if (ofLetter) {
      const { history: log, timeline, sends, deaths_and_sends } = ofLetter;
      return { log, timeline, sends, deaths_and_sends };
    }
    const { messageId } = message;
    const [trail, records] = await Promise.all([
      onDestination(() => readTrail(pool, messageId)),
      readHistory(attemptLog, messageId, logger),
    ]);
    const details = messageDetails({ kinds, messageId, message, trail, records, maxAttempts, ttl, now: new Date() });
    return { log: details?.history ?? 'unavailable', timeline: details?.timeline ?? [] };
  }

  const readContent = createContentReader(pool, kinds);
  const readForeign = createLetterReader(services);
  app.get('/v0/dead-letters/:message_id', { ...options, schema: detailsSchema }, async (request, reply) => {
    const letter = await readLetter(request, reply);
    const summary = shownDetails(letter, kinds);
    const access = await guard.accessOf(request);
    const isDeadJob = letter.state === 'dead' && !isForeign(kinds, letter.kind);
    const notEditable = isDeadJob ? await onDestination(() => whyNotEditable(pool, kinds, letter)) : undefined;
    return {
      ...summary,
      ...(await readAttempts(letter)),
      ...(letter.reason === 'canceled' && { error_stack: null }),
      ...(letter.foreign
        ? await onDestination(() => readForeign(letter, summary, access))
        : await onDestination(() => readContent({ message: letter, size: letter.bodyBytes }))),
      ...(await readShownQueuePosition(letter, request, services)),
      sends_back: isForeign(kinds, letter.kind),
      ...(notEditable && { not_editable: notEditable }),
      ...(await onDestination(() => readRelatives(pool, letter))),
    };
  });

  /** Resolves with undefined if the body is gone. Each function returns one of `DOWNLOADS`. */
  async function readDownloads(letter: KnownDetails): Promise<Downloads | undefined> {
    if (letter.foreign) {
      const document = await readDocument(pool, kinds, letter);
      return document && { body: () => writeDocument(document), original: () => document.original };
    }
    const stored = await readWholeBody(pool, { message: letter, size: letter.bodyBytes });
    if (!stored) return undefined;
    const body = () => withoutHidden(kinds, letter, stored);
    return { body, original: () => originalOf(splitBody(letter.messageId, body()).received) };
  }

  for (const [part, schema] of Object.entries(DOWNLOADS))
    app.get(`/v0/dead-letters/:message_id/${part}`, { ...options, schema }, async (request, reply) => {
      const letter = await readLetter(request, reply);
      const { messageId, bodyBytes: size } = letter;
      const downloads = await onDestination(() => readDownloads(letter));
      if (!downloads)
        throw new ApiError(
          404,
          'BODY_NOT_KEPT',
          size === null
            ? 'The body was deleted after the message was stored.'
            : 'The body is too large, or has just changed. Read it from ingestion.message_bodies.',
        );
      if (part === 'original' && hideOf(kinds, letter.kind))
        throw new ApiError(
          404,
          'BODY_HIDDEN',
          'Its kind hides fields, which the original would show. Download the body instead, as show --body does.',
        );
      const bytes = part === 'body' ? downloads.body() : downloads.original();
      if (!bytes) {
        const why =
          'An original is only kept if it could not be decoded, or may have to be sent back. Download the body instead.';
        throw new ApiError(404, 'BODY_NOT_KEPT', why);
      }
      void reply.header('content-disposition', `attachment; filename="${messageId}.${part}"`);
      return reply.type('application/octet-stream').send(bytes);
    });
}

const ACTIONS = {
  redrive: 'redriven',
  edit: 'edited',
  discard: 'discarded',
  restore: 'restored',
  update: 'updated',
} as const;

function shownDetails(
  letter: KnownDetails,
  kinds: Kinds,
): Omit<Static<typeof LetterDetails>, 'body' | 'content' | 'log' | 'timeline'> {
  const { messageId, state, settledAt, events, traceparent, error } = letter;
  const isDead = state === 'dead' || state === 'discarded';
  const diedAt = isDead ? settledAt : events.at(-1)?.diedAt;
  // The before and after bodies are returned as strings, with invalid UTF-8 replaced.
  const textOf = (body: Buffer | null) =>
    body && splitBody(messageId, withoutHidden(kinds, letter, body)).rest.toString();
  return {
    ...shown({ ...letter, reason: letter.reason ?? null, body: null, content: undefined, events: [] }),
    ...letter.foreign,
    ...shownFacts(letter.facts),
    error_kind: error?.kind ?? null,
    error_message: error?.message ?? null,
    title: letter.title,
    died_at: diedAt?.toISOString() ?? null,
    type: letter.kind,
    headers: traceparent === undefined ? {} : { traceparent },
    template: kinds.get(letter.kind)?.template?.(letter.messageId, letter.source) ?? null,
    history: events.map((recorded) => {
      // `to` may have a hidden value, so `createLetterReader` adds it.
      const { bodyBefore, bodyAfter, to: _, ...event } = recorded;
      return {
        ...shown(event),
        action: ACTIONS[event.act],
        before: shown(event),
        body_before: textOf(bodyBefore),
        body_after: textOf(bodyAfter),
      };
    }),
  };
}
