import { randomUUID } from 'node:crypto';
import type { FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { type Acceptance, createRequestStore } from '../../db/destination/messages/requests.ts';
import { isBodyError, MAX_BODY_BYTES, parseBody } from '../../messages/body.ts';
import { readContent, titleOf } from '../../messages/content.ts';
import {
  type AnyKind,
  DEFAULT_ANSWER,
  type HttpRoute,
  namesOf,
  type Query,
  needsSendOrder,
} from '../../messages/message-kind.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { timeOf, type When } from '../../messages/later.ts';
import { noteMistake } from '../../messages/mistakes.ts';
import { isScheduled, placementOf, placeUnreadable, usesScheduler } from '../../messages/placement.ts';
import { roundFractions } from '../../messages/numbers.ts';
import { envelopeOf, HTTP_SOURCE, idOfRequest } from '../../messages/outgoing.ts';
import { ordinaryRouteOf } from '../../messages/plugin.ts';
import { retentionOf } from '../../messages/retention.ts';
import { readTraceparent } from '../../rabbitmq/headers.ts';
import type { Due } from '../../rabbitmq/tickets.ts';
import { limitOf } from '../../runtime/client-errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import { warnOfIgnored } from '../../runtime/options.ts';
import { rememberingLast } from '../../runtime/remembering.ts';
import type { Span } from '../../runtime/tracing.ts';
import { publicPathOf } from '../http/base-path.ts';
import { ApiError, compileValidator, errorAnswers, invalidRequest } from '../http/errors.ts';
import type { HttpServer } from '../http/http-server.ts';
import type { Services } from './services.ts';
import type { Transport } from './transport/transport.ts';
import { bodyOf, onDestination } from './requests.ts';
import { Time } from './schemas.ts';

/** Registers a `POST` route for each kind that is accepted over HTTP. Returns the `Accept` function for use by plugin routes. */
export function registerIntake(app: HttpServer, services: Services): Accept {
  const accept = createAccept(services);
  for (const kind of services.kinds.values()) {
    const route = ordinaryRouteOf(kind);
    if (route) registerRoute(app, kind, route, accept, services);
  }
  return accept;
}

/** A message received over HTTP. */
export interface Received {
  kind: AnyKind;
  data: unknown;
  /** The idempotency key. A request without one is a new message, unless `REPEATED_BODY_TTL` is set. */
  key?: string | undefined;
  when?: When | undefined;
  /** The sender's username. */
  owner?: string | undefined;
  /** Enriches the data after validation. Its result is stored instead of what the client sent. */
  complete?: (() => Promise<unknown>) | undefined;
}

/**
 * Stores a message durably and queues it for processing. For a duplicate request, returns the original as `previous` instead. Rejects with
 * an `ApiError` if the message is invalid or the destination is unavailable. The caller sends the response.
 */
export type Accept = (
  request: FastifyRequest,
  reply: FastifyReply,
  received: Received,
) => Promise<Acceptance & { at?: Date | undefined }>;

function createAccept(services: Services): Accept {
  const { kinds, lanes, pool, tickets, metrics, repeats, userSessions } = services;
  const store = createRequestStore(pool);
  return async (request, reply, { kind, data: given, key, when = {}, owner, complete }) => {
    const at = requestedTime(when);
    const asked = at && (when.delay ?? at.toISOString());
    // Never deduplicate ordered or debounced kinds by body. In a sequence such as lock, unlock, lock, the repeated body is a new event.
    const isNamedByBody = key === undefined && repeats.bodyTtl > 0 && !needsSendOrder(kind);
    const name = isNamedByBody ? { body: given, asked } : { key: key ?? randomUUID() };
    const bodyWith = (data: unknown) =>
      rememberingLast((id: string) => bodyOf(kind, envelopeOf({ id, source: HTTP_SOURCE, data }), refuse));
    const idUnder = (type: string, ...period: number[]) => idOfRequest(type, owner, name, ...period);
    const periods = 'body' in name ? periodsOf(retentionOf(kinds, kind).stored) : [];
    const requestId = idUnder(kind.name, ...periods.slice(0, 1));
    const formerIds = namesOf(kind)
      .flatMap((type) => [...periods.map((one) => idUnder(type, one)), idUnder(type)])
      .filter((id) => id !== requestId);
    const requested = bodyWith(given);
    // Building the body validates it. Do that now, so that the user's `complete` hook never sees invalid data.
    requested(requestId);
    const data = (await complete?.()) ?? given;
    const completed = complete ? bodyWith(data) : requested;
    const content = () => readContent(kind.name, parseBody(completed(requestId)), kinds);
    const isPlaced = at !== undefined || usesScheduler(kind, lanes);
    const placement = isPlaced ? (placementOf(content(), lanes, at) ?? placeUnreadable(kind.name, lanes)) : undefined;
    const hasFailed = kind.http?.hasFailed;
    const span = traceRequest(request, reply, kind, services);
    const accepted = await onDestination(() =>
      store({
        requestId,
        formerIds,
        message: {
          kind: kind.name,
          source: HTTP_SOURCE,
          traceparent: span?.traceparent ?? readTraceparent(request.headers),
          placement,
          keptTitle: titleOf(kind.name, { data }, kinds),
        },
        // `complete` may have changed the request in place, and stored hashes include such changes.
        requested: complete ? bodyWith(given) : requested,
        when: asked,
        completed,
        owner,
        ttl: key === undefined ? repeats.bodyTtl : repeats.keyTtl,
        hasKey: key !== undefined,
        hasFailed: hasFailed && ((id) => userSessions.use((query) => hasFailed(id, query))),
      }),
    );
    span?.set({ 'messaging.message.id': accepted.messageId });
    if (accepted.previous === undefined) {
      metrics.accepted.inc({ kind: kind.name });
      if (!isScheduled(placement)) tickets.send(accepted.messageId, kind.name);
    }
    return { ...accepted, at };
  };
}

/**
 * Returns the indexes of the current, previous and next retention periods, given their length in ms. A request without an idempotency key gets its ID
 * from its body and the period. Without the period, a repeated body would reuse a purged message's ID and collide with its result row.
 */
function periodsOf(length: number): number[] {
  const current = Math.floor(Date.now() / length);
  return length === Infinity ? [] : [current, current - 1, current + 1];
}

function requestedTime(when: When): Date | undefined {
  try {
    return timeOf(when);
  } catch (error) {
    throw isBodyError(error) ? invalidRequest(`The query is not valid: ${error.message}.`) : error;
  }
}

const Accepted = Type.Object(
  {
    message_id: Type.String(),
    message: Type.String({ description: 'A sentence to show to the user.' }),
    state: Type.Enum(['waiting', 'stored', 'dead', 'discarded', 'deleted'], {
      description:
        'State of the message. For a repeated request, how far the first one has come. deleted: a newer message of a debounced kind has replaced it.',
    }),
    due_at: Type.Optional(Time('When the message is due. Only for a new request with `delay` or `at`')),
    received_at: Type.Optional(Time('When the first request was received. Only for a repeated request')),
    failed: Type.Optional(
      Type.Boolean({
        description:
          'Only for a repeated request: true if the first one did not succeed. To try again, use a new `Idempotency-Key`.',
      }),
    ),
  },
  {
    title: 'Accepted',
    description: 'The message is stored durably and will be processed. `Location` shows its progress.',
    headers: {
      location: { type: 'string', description: 'Path of the message.' },
      'idempotency-replayed': {
        type: 'string',
        enum: ['true'],
        description: 'Set if the request repeats an earlier one, and no further message was stored.',
      },
    },
  },
);
const Headers = Type.Object({
  'idempotency-key': Type.Optional(
    Type.String({
      minLength: 1,
      description:
        'Repeat a request with the same key, and it is processed once. A key expires after `IDEMPOTENCY_KEY_TTL`. Without ' +
        'a key, each request is a new message, unless the server has set `REPEATED_BODY_TTL`.',
    }),
  ),
});
const Later = Type.Object({
  delay: Type.Optional(
    Type.String({ description: 'Processes the message after this time, such as `30s`, `2h` or `3d`. At most a year.' }),
  ),
  at: Type.Optional(
    Type.String({
      description: 'Processes the message at this time, such as `2027-03-01T09:00:00Z`. At most a year ahead.',
    }),
  ),
});

/** Validates a copy of the body with rounded fractions, and leaves the original body unchanged. */
const validatorOf =
  ({ isValidatedByKind }: HttpRoute, round: (data: unknown) => unknown): typeof compileValidator =>
  (route) => {
    if (route.httpPart !== 'body') return compileValidator(route);
    if (isValidatedByKind) return () => true;
    const validate = compileValidator(route);
    return (data: unknown) => {
      const { error } = validate(round(data)) as { error?: Error };
      return error ? { error } : true;
    };
  };

function registerRoute(
  app: HttpServer,
  kind: AnyKind,
  http: HttpRoute,
  accept: Accept,
  { guard, userSessions, kinds, logger }: Services,
): void {
  const { answer = DEFAULT_ANSWER } = http;
  const needsToken = http.role !== 'anyone';
  const round = (data: unknown) => (kind.schemaChecker ? roundFractions({ data }, kind.schemaChecker) : data);
  const [place, parameters] = [`in the query of POST ${http.path}`, Object.keys(Later.properties)];
  const checkQuery = warnOfIgnored(parameters, (warning) => logger.warn(`${place}, ${warning}`), invalidRequest);
  const options = {
    config: { isOpen: true as const },
    // The response is a short JSON text. Helmet's headers are meant for pages, and would take a tenth of the request's time.
    helmet: false as const,
    compress: false as const,
    ...(needsToken && { onRequest: guard.requireRole('sender') }),
    validatorCompiler: validatorOf(http, round),
    schema: {
      tags: ['messages'],
      summary: `Send a message of kind ${kind.name}`,
      headers: Headers,
      querystring: Later,
      body: http.data,
      response: {
        202: Accepted,
        ...errorAnswers({
          401: needsToken ? 'The token of a sender is missing or not valid.' : 'The token is not valid.',
          409: 'This `Idempotency-Key` was used with another body or time.',
        }),
      },
    },
  };
  app.post(http.path, options, async (request, reply) => {
    void reply.header('x-content-type-options', 'nosniff');
    const owner = await guard.userOf(request, reply);
    const { 'idempotency-key': key } = request.headers;
    const acceptLanguage = request.headers['accept-language'];
    const fill = (query: Query) => http.complete?.(round(request.body) as object, { query, acceptLanguage });
    const complete = http.complete && (() => onDestination(() => userSessions.use(fill)));
    noteMistake(kinds, place, checkQuery(request.query), parameters);
    // Restore the plus sign in a UTC offset. In a query string, an unescaped plus is decoded as a space.
    const when = { delay: request.query.delay, at: request.query.at?.replace(/(:[\d.]+) (?=\d)/, '$1+') };
    const received: Received = { kind, data: request.body, key, when, owner, complete };
    const { messageId, previous, at } = await accept(request, reply, received);
    const location = `${publicPathOf(request)}/v0/messages/${messageId}`;
    if (previous === undefined) {
      void reply.code(202).header('location', location);
      return {
        message_id: messageId,
        message: answer,
        state: 'waiting' as const,
        ...(at && { due_at: at.toISOString() }),
      };
    }
    if (!previous.isSame) {
      const why = 'This Idempotency-Key was used with another body or time. Use a new key for each message.';
      throw new ApiError(409, 'IDEMPOTENCY_KEY_USED', why);
    }
    void reply.code(202).header('location', location).header('idempotency-replayed', 'true');
    const { state, failed } = previous;
    const received_at = previous.receivedAt.toISOString();
    const message = failed
      ? `This request repeats the one of ${received_at}, which did not succeed. To try again, use a new Idempotency-Key.`
      : answer;
    return { message_id: messageId, message, state, received_at, failed };
  });
}

/** Starts the request span, which becomes the parent of the message's first attempt. Returns undefined if tracing is off. */
export function traceRequest(
  request: FastifyRequest,
  reply: FastifyReply,
  kind: AnyKind,
  { tracing }: Pick<Services, 'tracing'>,
): Span | undefined {
  if (!tracing) return undefined;
  const span = tracing.start(`POST ${request.routeOptions.url}`, {
    kind: 'SERVER',
    parent: readTraceparent(request.headers),
    startedAt: Date.now() - reply.elapsedTime,
  });
  span.set({
    'http.request.method': request.method,
    'http.route': request.routeOptions.url,
    'url.path': request.url.split('?', 1).join(),
    'url.scheme': request.protocol,
    'ingestion.kind': kind.name,
  });
  reply.raw.once('close', () => {
    const { statusCode } = reply;
    span.set({ 'http.response.status_code': statusCode });
    span.end(statusCode >= 500 ? { type: String(statusCode) } : undefined);
  });
  return span;
}

/** Announces new messages in the background. If a ticket is lost, the sweeper finds its message. */
export function createTickets(announce: Transport['announce'], lanes: Lanes, logger: Logger) {
  const waiting: Due[] = [];
  let sending: Promise<void> | undefined;
  const sendAll = async () => {
    // Requests that shared a commit resume in the same turn of the event loop, and can share a ticket.
    await new Promise(setImmediate);
    while (waiting.length > 0) {
      const due = waiting.splice(0);
      await announce(due).catch((err: unknown) => {
        logger.warn({ err, messages: due.length }, 'publishing tickets failed; the sweeper will find the messages');
      });
    }
    sending = undefined;
  };
  return {
    send(messageId: string, kind: string): void {
      waiting.push({ id: messageId, cycle: 0, attempt: 0, lane: lanes.of(kind) });
      sending ??= sendAll();
    },
    /** Resolves when all tickets are published, or the broker is closed. */
    close: async (): Promise<void> => sending,
  };
}

function refuse(why: string, isTooLarge: boolean): ApiError {
  // Strip the `data` prefix from the error, since the client is unaware of the message envelope.
  if (!isTooLarge)
    return invalidRequest(`The body is not valid: ${why.replace(/^data(\.|: )/, '').replace(/\.$/, '')}.`);
  const message = `With its ID and origin, the message is larger than ${limitOf(MAX_BODY_BYTES)}. Send less in one request.`;
  return new ApiError(413, 'FST_ERR_CTP_BODY_TOO_LARGE', message);
}
