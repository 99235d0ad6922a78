import type { IncomingMessage } from 'node:http';
import helmet from '@fastify/helmet';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import compileSerializer from 'fast-json-stringify';
import fastify, {
  LogController,
  type FastifyBaseLogger,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
} from 'fastify';
import type { Registry } from 'prom-client';
import Type from 'typebox';
import { MAX_BODY_BYTES } from '../../messages/body.ts';
import { createOriginCheck } from '../../runtime/allowed-origins.ts';
import { answerAndClose, answerClientError } from '../../runtime/client-errors.ts';
import { metricsText, type MoreMetrics } from '../../runtime/lifecycle.ts';
import type { Logger } from '../../runtime/logger.ts';
import { createMeters } from '../../runtime/meters.ts';
import { registerBasePath, withoutBase } from './base-path.ts';
import { limitBodyMemory } from './bodies.ts';
import { type ApiDescription, documentRoutes, registerDocumentation } from './documentation.ts';
import { isForPerson } from './error-page.ts';
import { ApiError, compileValidator, createErrorHandler, sendError } from './errors.ts';
import { hideFromIntake } from './intake.ts';
import { acceptJson } from './json-body.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Idle timeout for uploads to this route, in milliseconds. If set, there is no limit on the total upload time. */
    bodyPause?: number;
  }
}

/** Builds the server that all APIs share: request validation, uniform errors, `/health`, `/metrics` and `/docs`. */
export async function createHttpServer(options: {
  logger: Logger;
  api: ApiDescription;
  registry: Registry;
  moreMetrics?: MoreMetrics;
  /** Resolves with the reason why the process is not ready, or undefined if it is. Must not reject. */
  notReady: () => Promise<string | undefined>;
  /** Like `notReady`, but reports stopped components in an otherwise healthy process. Must not reject. */
  stoppedParts?: () => Promise<string | undefined>;
  /** Maps a lower-level error to an API error. Returns undefined for unexpected errors. */
  translateError?: (error: unknown) => ApiError | undefined;
  /** The additional origins whose pages may call this server, as returned by `listOrigins`. */
  allowedOrigins?: readonly string[];
  /** True inside a host application, which is then responsible for checking the host name. */
  isMounted?: boolean;
  /** An optional prefix for all request paths, without a trailing slash. */
  basePath?: string;
  /** The value of `DESK_URL`. */
  deskUrl?: string | undefined;
  /** The value of `TRUSTED_PROXIES`. If it is empty, no proxy is trusted. */
  trustedProxies?: string;
  /** Timeout for receiving the whole body, in milliseconds. Ignored for routes that set `bodyPause`. */
  bodyTimeout?: number;
  /** Replaces helmet's default policy. `/docs` has a separate one. */
  contentSecurityPolicy?: Record<string, string[]>;
}) {
  const { bodyTimeout = 60_000, basePath = '', isMounted = false } = options;
  const handleError = createErrorHandler(options.translateError);
  // Query strings are not logged: a user may have typed a password into the address bar.
  const serializers = { url: withoutQuery, path: withoutQuery };
  const loggerInstance: FastifyBaseLogger = options.logger.child({}, { serializers });
  const app = fastify({
    loggerInstance,
    logController: new LogController({ disableRequestLogging: true }),
    bodyLimit: MAX_BODY_BYTES,
    trustProxy: options.trustedProxies || false,
    ...(basePath !== '' && !isMounted && { rewriteUrl: (raw: IncomingMessage) => withoutBase(raw, basePath) }),
    routerOptions: { ignoreTrailingSlash: true },
    // Hooks do not run if the URL cannot be decoded, so apply the body timeout here too.
    frameworkErrors: (error, request, reply) => {
      limitBodyTime(request, reply, bodyTimeout);
      handleError(error, request, reply);
    },
    clientErrorHandler: answerClientError,
  }).withTypeProvider<TypeBoxTypeProvider>();

  app.setValidatorCompiler(compileValidator);
  // Most of the several hundred responses never occur, and compiling them all would double the time of a start.
  app.setSerializerCompiler<object>(({ schema }) => {
    let serialize: ((data: unknown) => string) | undefined;
    return (data) => (serialize ??= compileSerializer(schema))(data) as string;
  });
  app.setErrorHandler(handleError);
  answerUnknownRequests(app);
  limitBodyMemory(app);
  acceptJson(app);
  app.addHook('onRequest', (request, reply, done) => {
    limitBodyTime(request, reply, bodyTimeout);
    done();
  });
  hideFromIntake(app);
  refuseOtherPages(app, createOriginCheck(options.allowedOrigins ?? [], { acceptsAnyHost: isMounted }));
  if (basePath !== '' || isMounted || options.deskUrl !== undefined) registerBasePath(app, options.deskUrl);

  // This server speaks plain HTTP: telling browsers to insist on TLS would lock them out.
  await app.register(helmet, {
    contentSecurityPolicy: {
      useDefaults: options.contentSecurityPolicy === undefined,
      directives: options.contentSecurityPolicy ?? { upgradeInsecureRequests: null },
    },
    strictTransportSecurity: false,
  });
  await registerDocumentation(app, options.api);
  registerHealth(app, options.notReady, options.stoppedParts);
  registerMetrics(app, options.registry, options.moreMetrics);
  documentRoutes(app);
  return app;
}
export type HttpServer = Awaited<ReturnType<typeof createHttpServer>>;

/** Responds with 405 if the path exists for another method, and with 404 otherwise. */
function answerUnknownRequests(app: FastifyInstance): void {
  const routes: { method: string; pattern: RegExp }[] = [];
  app.addHook('onRoute', ({ method, url }) => {
    if (url.includes('*')) return;
    const pattern = new RegExp(`^${url.replaceAll('.', '\\.').replace(/:\w+/g, '[^/]+')}/?$`);
    for (const one of [method].flat()) routes.push({ method: one, pattern });
  });
  app.setNotFoundHandler((request, reply) => {
    const path = request.url.split('?', 1).join();
    const methods = routes.filter(({ pattern }) => pattern.test(path)).map(({ method }) => method);
    const allowed = [...new Set(methods)].join(', ');
    const missing = `There is no ${request.method} ${path.slice(0, 200)}.`;
    if (allowed !== '' && !methods.includes(request.method)) {
      void reply.header('allow', allowed);
      sendError(reply, new ApiError(405, 'METHOD_NOT_ALLOWED', `${missing} This address supports ${allowed}.`));
      return;
    }
    const message = isForPerson(request)
      ? `There is no page ${path.slice(0, 200)}. Check the address.`
      : `${missing} GET /docs lists all endpoints.`;
    sendError(reply, new ApiError(404, 'NOT_FOUND', message));
  });
}

/** Closes the connection if a body takes too long. Node's `requestTimeout` would also apply to imports, which may take hours. */
function limitBodyTime({ raw, routeOptions }: FastifyRequest, reply: FastifyReply, timeout: number): void {
  const hasBody = raw.headers['content-length'] !== undefined || raw.headers['transfer-encoding'] !== undefined;
  if (!hasBody || raw.readableEnded) return;
  const { bodyPause } = routeOptions.config;
  let read = 0;
  let timer: NodeJS.Timeout;
  const check = () => {
    if (raw.complete) return;
    const hasMoved = raw.socket.bytesRead > read;
    read = raw.socket.bytesRead;
    if (reply.raw.headersSent) raw.destroy();
    else if (bodyPause !== undefined && hasMoved) timer = setTimeout(check, bodyPause);
    else
      answerAndClose(raw.socket, [408, 'BODY_UNFINISHED', 'The body did not arrive in time. Send the request again.']);
  };
  timer = setTimeout(check, bodyPause ?? timeout);
  raw.once('close', () => clearTimeout(timer));
}

function refuseOtherPages(app: FastifyInstance, refusalOf: ReturnType<typeof createOriginCheck>): void {
  let loggedAt = -Infinity;
  app.addHook('onRequest', (request, _reply, done) => {
    const refusal = request.routeOptions.config.isPublic ? undefined : refusalOf(request.raw);
    // Throttle the warning, so that a page sending requests in a loop cannot fill the disk.
    if (refusal && Date.now() - loggedAt > 60_000) {
      loggedAt = Date.now();
      const { host, origin } = request.headers;
      request.log.warn(
        { host, origin, address: request.ip, url: request.url },
        'refused a request from another website',
      );
    }
    done(refusal && new ApiError(403, refusal.code, refusal.message));
  });
}

const withoutQuery = (url: unknown): unknown => (typeof url === 'string' ? url.split('?', 1)[0] : url);

type Why = () => Promise<string | undefined>;

function registerHealth(app: FastifyInstance, notReady: Why, stoppedParts?: Why): void {
  const Live = Type.Object({ status: Type.Literal('live') });
  const Ready = Type.Object({ status: Type.Literal('ready') });
  const NotReady = Type.Object({ status: Type.Literal('not ready'), reason: Type.String() });
  const liveSchema = {
    operationId: 'getHealthLive',
    tags: ['health'],
    summary: 'Check whether the process responds',
    response: { 200: Live },
  };
  app.get('/health/live', { schema: liveSchema }, () => ({ status: 'live' }));
  const readySchema = {
    operationId: 'getHealthReady',
    tags: ['health'],
    summary: 'Check whether the process is ready, and if not, why',
    ...(stoppedParts && {
      querystring: Type.Object({
        partly: Type.Boolean({
          default: false,
          description:
            'Answer 200 even if some tables are stopped. Use it to decide whether the process gets requests.',
        }),
      }),
    }),
    response: { 200: Ready, 503: NotReady },
  };
  app.get<{ Querystring: { partly?: boolean } }>('/health/ready', { schema: readySchema }, async ({ query }, reply) => {
    const reason = (await notReady()) ?? (query.partly ? undefined : await stoppedParts?.());
    return reason === undefined ? { status: 'ready' } : reply.code(503).send({ status: 'not ready', reason });
  });
}

export function registerMetrics(app: FastifyInstance, registry: Registry, more?: MoreMetrics): void {
  const duration = createMeters(registry).histogram(
    'http_request_duration_seconds',
    'Time from a request to the end of its response.',
    [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60],
    ...(['method', 'route', 'status'] as const),
  );
  app.addHook('onResponse', (request, reply, done) => {
    // Label by route pattern rather than URL, to keep cardinality bounded.
    const route = request.routeOptions.url ?? 'unknown';
    duration.observe({ method: request.method, route, status: String(reply.statusCode) }, reply.elapsedTime / 1_000);
    done();
  });
  const schema = {
    operationId: 'getMetrics',
    tags: ['health'],
    summary: 'Metrics for Prometheus',
    response: { 200: { description: 'Prometheus text format.', content: { 'text/plain': { schema: Type.String() } } } },
  };
  app.get('/metrics', { schema }, async (_request, reply) =>
    reply.header('content-type', registry.contentType).send(await metricsText(registry, more)),
  );
}
