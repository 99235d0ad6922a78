// The web process's webhook routes.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { ApiError, errorAnswers, refuseCompressed } from '../../apis/http/errors.ts';
import { traceRequest } from '../../apis/web/accept.ts';
import type { RouteContext, WebPart } from '../../apis/web/plugin.ts';
import { onDestination } from '../../apis/web/requests.ts';
import { createReceiver } from '../../db/destination/messages/receive.ts';
import { decodeJson, placedMessageOf } from '../../messages/incoming.ts';
import { fieldsOf, MAX_SYSTEM_LENGTH } from '../../messages/body.ts';
import { textOf } from '../../messages/failure.ts';
import { hideInBody, maskOf, maskUnknown } from '../../messages/hide.ts';
import { createIgnoredLog } from '../../messages/ignored.ts';
import type { AnyKind, HttpRoute, Kinds } from '../../messages/message-kind.ts';
import { receivedOf } from '../../messages/received.ts';
import { readTraceparent } from '../../rabbitmq/headers.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { createMeters } from '../../runtime/meters.ts';
import { isOfSender, type Webhook, type WebhookRequest } from './hook.ts';
import { type Accepted, runWebhook, withoutCredentials } from './request.ts';

export const DEFAULT_LIMIT = 5 * 1024 * 1024;

export const webhooksPart: WebPart = {
  api: { tags: [{ name: 'webhooks', description: 'Events of other services. Each request has to be signed.' }] },
  sources: (kinds) =>
    [...new Set(routesOf(kinds).map(({ source }) => source))].map((source) => ({ source, by: 'webhook' })),
  routes(app, context) {
    const shared = { ...context, receive: createReceiver(context.pool), refusals: createRefusals(context) };
    // A separate Fastify scope gives webhooks their own body parser. It also loads last, so the check for path collisions sees all other routes.
    void app.register((scope) => {
      scope.removeAllContentTypeParsers();
      scope.addContentTypeParser('*', scope.readBody);
      return Promise.resolve().then(() => {
        for (const route of routesOf(context.kinds))
          registerRoute(scope, route, { ...shared, logIgnored: createIgnoredLog(route.kind, context.logger) });
      });
    });
  },
};

interface Route {
  kind: AnyKind;
  http: HttpRoute;
  webhook: Webhook;
  /** The source name shown in the balance. */
  source: string;
}

const routesOf = (kinds: Kinds): Route[] =>
  [...kinds.values()].flatMap((kind) => {
    const { name, http } = kind;
    const source = `webhook:${name}`.slice(0, MAX_SYSTEM_LENGTH);
    return http?.webhook ? { kind, http, webhook: http.webhook, source } : [];
  });

type Shared = RouteContext & {
  receive: ReturnType<typeof createReceiver>;
  refusals: ReturnType<typeof createRefusals>;
  logIgnored: (type: string) => void;
};

const Receipt = Type.Object(
  {
    status: Type.Enum(['accepted', 'duplicate', 'ignored'], {
      description: 'A duplicate has the key of an earlier event. An event is ignored if no handler takes its type.',
    }),
    message_id: Type.Optional(Type.String({ description: 'Missing if the event is ignored.' })),
  },
  { title: 'WebhookReceipt', description: 'The event is stored durably, or it need not be stored.' },
);

const ERRORS = errorAnswers({
  401: 'The signature is missing, wrong or too old. Nothing was stored.',
  415: 'The header `Content-Type` is malformed, or the body is compressed.',
});

function registerRoute(app: FastifyInstance, route: Route, shared: Shared): void {
  const { kind, http, webhook } = route;
  refuseCollision(app, route);
  const handler = async (request: FastifyRequest, reply: FastifyReply) => {
    void reply.header('x-content-type-options', 'nosniff');
    const result = await callWebhook(route, request, shared);
    if (result instanceof Response) return result;
    // Without this check, a hook that ignores the method would store requests from crawlers.
    if (request.method !== 'POST') {
      void reply.header('allow', 'POST');
      throw new ApiError(405, 'METHOD_NOT_ALLOWED', 'Send events with POST.');
    }
    const receipt = await store(route, result.event, request, reply, shared);
    return result.response ?? receipt;
  };
  // Skip Helmet, whose headers matter only to browsers and add overhead.
  const common = { url: http.path, handler, compress: false, helmet: false } as const;
  app.route({
    ...common,
    method: 'POST',
    config: { isPublic: true },
    bodyLimit: http.bodyLimit ?? DEFAULT_LIMIT,
    // The schema only documents the payload. The consumer validates it, so that a mismatch becomes a dead letter.
    validatorCompiler: () => () => true,
    schema: {
      tags: ['webhooks'],
      summary: `Receive a webhook of kind ${kind.name}`,
      security: [],
      body: http.data,
      response: { 200: Receipt, ...ERRORS },
    },
    onError: (request, _reply, error, done) => {
      if (error.code === 'FST_ERR_CTP_BODY_TOO_LARGE') {
        const advice = `the body has more than ${request.routeOptions.bodyLimit} bytes. Raise http.bodyLimit to accept it`;
        shared.refusals.note(kind, 'too_large', request, advice);
      } else if (error.statusCode === 415) shared.refusals.note(kind, 'encoding', request, error.message);
      else if (error.code === 'BUSY') shared.refusals.note(kind, 'busy', request, error.message);
      done();
    },
  });
  // User-defined hooks also get GET requests, which some senders use for handshakes.
  if (!isOfSender(webhook)) app.route({ ...common, method: 'GET', config: { isPublic: true }, schema: { hide: true } });
}

function refuseCollision(app: FastifyInstance, { kind, http }: Route): void {
  const isTaken = ['GET', 'POST'].some((method) => {
    const found = app.findRoute({ method, url: http.path }) as { params: object } | null;
    // Ignore the static file route, whose wildcard matches every path.
    return found !== null && !('*' in found.params);
  });
  if (isTaken)
    throw new ConfigurationError(
      `kind "${kind.name}": the web process already serves ${http.path}. Give the webhook another path, such as /hooks/${kind.name}`,
    );
}

async function callWebhook(
  { kind, webhook }: Route,
  request: FastifyRequest,
  { refusals }: Shared,
): Promise<Accepted | Response> {
  const { body, method, url } = request;
  const raw = Buffer.isBuffer(body) ? body : Buffer.alloc(0);
  // Only built-in webhooks reject compressed bodies, since a user-defined hook may decompress the body itself.
  if (isOfSender(webhook)) refuseCompressed(request.headers, raw);
  try {
    return await runWebhook(webhook, { raw, headers: headersOf(request), method, url });
  } catch (error) {
    const { code, message } = fieldsOf(error);
    // Check the error code rather than using `instanceof`, because the hook may come from another copy of this package.
    if (code === 'INVALID_SIGNATURE') {
      refusals.note(kind, 'signature', request, String(message));
      throw new ApiError(401, code, String(message));
    }
    refusals.count(kind, 'error');
    // Wrap the hook's error, because it may carry a status code and senders do not retry after a 4xx.
    const failed = `the webhook of kind "${kind.name}" failed`;
    if (!kind.hide) throw new Error(failed, { cause: error });
    const { data } = fieldsOf(decodeJson(raw));
    const text = maskOf(kind.hide, { data, received: { headers: request.headers } })(textOf(error));
    // Omit `cause`, which would be logged without redaction.
    throw new Error(`${failed}: ${data === undefined ? maskUnknown(text) : text}`);
  }
}

/** The cast is safe: Node only uses an array for `set-cookie`, which requests do not have. */
const headersOf = (request: FastifyRequest) => request.headers as WebhookRequest['headers'];

async function store(
  { kind, source }: Route,
  { key, payload, bytes, metadata }: Accepted['event'],
  request: FastifyRequest,
  reply: FastifyReply,
  shared: Shared,
): Promise<Type.Static<typeof Receipt>> {
  const span = traceRequest(request, reply, kind, shared);
  const traceparent = span?.traceparent ?? readTraceparent(request.headers);
  const message = placedMessageOf({ kind, source, key, payload, bytes, metadata, traceparent }, shared.lanes);
  const { messageId, status, needsTicket, error } = await onDestination(() => shared.receive(message));
  if (status === 'refused') throw new Error(`the destination database rejects the message: ${String(error)}`);
  if (message.ignoredType !== undefined) shared.logIgnored(message.ignoredType);
  if (status === 'ignored') return { status };
  span?.set({ 'messaging.message.id': messageId });
  if (needsTicket) shared.tickets.send(messageId, kind.name);
  if (status === 'new') shared.metrics.accepted.inc({ kind: kind.name });
  return { status: status === 'new' ? 'accepted' : status, message_id: messageId };
}

const REASONS = ['signature', 'too_large', 'encoding', 'busy', 'error'] as const;
type Reason = (typeof REASONS)[number];

/** The log rate limit, per kind and reason. Anyone can send requests, so unthrottled logging could fill the disk. */
const LOGGED_PER_MINUTE = 20;

/** Counts and logs rejected requests. */
export function createRefusals({ kinds, registry }: Pick<RouteContext, 'kinds' | 'registry'>) {
  const refused = createMeters(registry).counter(
    'storefront_webhooks_refused_total',
    'Webhook requests that were refused: for their signature or encoding, as too large, for lack of memory, or because the hook failed.',
    'kind',
    'why',
  );
  // Initialize each series to zero. Otherwise, rate() and increase() would miss the first event.
  for (const { kind } of routesOf(kinds)) for (const why of REASONS) refused.inc({ kind: kind.name, why }, 0);
  const count = (kind: AnyKind, why: Reason): void => refused.inc({ kind: kind.name, why });
  const logged = new Map<string, number>();
  let since = 0;
  return {
    count,
    note(kind: AnyKind, why: Reason, request: FastifyRequest, reason: string): void {
      count(kind, why);
      if (Date.now() - since > 60_000) {
        since = Date.now();
        logged.clear();
      }
      const lines = (logged.get(`${why} ${kind.name}`) ?? 0) + 1;
      logged.set(`${why} ${kind.name}`, lines);
      if (lines > LOGGED_PER_MINUTE) return;
      // Log the headers, so that an operator can identify the delivery and have it resent.
      const headers = withoutCredentials(headersOf(request));
      const { name, hide = [] } = kind;
      const mask = maskOf(hide, { received: { headers: request.headers } });
      const shown = Object.entries(receivedOf(hideInBody(hide, { received: { headers } }))?.headers ?? {});
      const masked = Object.fromEntries(shown.map(([header, value]) => [header, mask(String(value))]));
      request.log.warn({ kind: name, address: request.ip, headers: masked }, `refused a webhook: ${mask(reason)}`);
    },
  };
}
