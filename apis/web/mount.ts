// Mounts the web process in a host application. The host forwards raw requests to a separate, non-listening Fastify instance, so each
// side's plugins, parsers and error handlers stay isolated.
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { fieldsOf } from '../../messages/body.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { inTime } from '../../runtime/abort.ts';
import { checkArguments, hasMethods, rule } from '../../runtime/arguments.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { type DeskHandler, type HostUser, startService } from '../../runtime/embedded.ts';
import { createEmbeddedLogger, type HostLogger } from '../../runtime/logger.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { isUnder, segmentsOf, withoutBase } from '../http/base-path.ts';
import { copyBody, recoverBody } from '../http/body-copies.ts';
import { ApiError, errorAnswer } from '../http/errors.ts';
import { routeUpgrades } from '../http/upgrades.ts';
import { actorVia, BadCredentials, type Authenticator, ROLES } from './access/actor.ts';
import { webService } from './process.ts';

interface MountOptions<Request> {
  env: NodeJS.ProcessEnv;
  config: Parameters<typeof webService>[2] & { kinds: Kinds };
  authorize: (request: Request) => HostUser | undefined | Promise<HostUser | undefined>;
  prefix: string;
  logger?: HostLogger | undefined;
}

/** How long a request waits for the web process to start, in milliseconds. */
const START_WAIT = 10_000;

/**
 * Starts the web process in the background, so an outage on our side cannot block the host from starting. Throws a `ConfigurationError`
 * if the settings are invalid.
 */
function startMounted<Request>(caller: string, { env, config, authorize, prefix, logger }: MountOptions<Request>) {
  if (typeof authorize !== 'function')
    throw new ConfigurationError(
      `${caller} needs the option authorize: a function that returns { name, role } for a request, or undefined to refuse it`,
    );
  const requests = new WeakMap<IncomingMessage, Request>();
  let desk: Pick<FastifyInstance, 'server' | 'routing'> | undefined;
  const service = webService(env, config.kinds, config, {
    authenticator: authenticatorOf(authorize, requests),
    serve: (app) => void (desk = app),
  });
  const log = createEmbeddedLogger(service.name, service.settings, logger);
  const abort = new AbortController();
  let isRunning = false;
  const starting = startService(service, { logger, signal: abort.signal }).then(
    (running) => {
      isRunning = true;
      void running.stopped.then(() => (isRunning = false));
      return running;
    },
    (err: unknown) => {
      if (!abort.signal.aborted) log.error({ err }, 'the desk cannot start');
      return undefined;
    },
  );

  const segments = segmentsOf(prefix);
  const sockets = new Set<Socket>();

  /** Resolves with the reason if the desk cannot take the request. */
  async function handOver(raw: IncomingMessage, response: ServerResponse, fullUrl: string) {
    if (!isRunning) await inTime(starting, responseTimeout(START_WAIT));
    if (!isRunning || !desk) return NOT_RUNNING;
    if (!(await recoverBody(raw))) return BODY_READ;
    // Restore the URL for the host's hooks and logs.
    const { url } = raw;
    response.prependOnceListener('finish', () => (raw.url = url));
    // The prefix may contain route parameters, so strip it by segment count.
    const [path = ''] = fullUrl.split('?', 1);
    raw.url = fullUrl;
    raw.url = withoutBase(raw, path.split('/', segments.length + 1).join('/'));
    if (fieldsOf(raw).upgrade === true) {
      const { socket } = raw;
      sockets.add(socket.once('close', () => sockets.delete(socket)));
      response.detachSocket(socket);
      desk.server.emit('upgrade', raw, socket, Buffer.alloc(0));
    } else desk.routing(raw, response);
    return undefined;
  }

  return {
    /** `request` is what `authorize` gets, and `fullUrl` includes the prefix. */
    serve(request: Request, raw: IncomingMessage, response: ServerResponse, fullUrl: string): void {
      requests.set(raw, request);
      handOver(raw, response, fullUrl)
        .then((refusal) => refusal && refuse(response, refusal))
        .catch((err: unknown) => {
          log.warn({ err }, 'a request did not reach the desk');
          response.destroy();
        });
    },
    acceptFeeds: (server: Server) => routeUpgrades(server, [...segments, 'ws']),
    /** Open WebSockets would keep the host's server from closing. */
    closeSockets: () => sockets.forEach((socket) => socket.destroy()),
    async stop(): Promise<void> {
      abort.abort();
      await (await starting)?.stop();
    },
  };
}

/** Mounts the web process as a request handler of Node. */
export function createHandler(options: MountOptions<IncomingMessage>): DeskHandler {
  const desk = startMounted('deskHandler', options);
  const segments = segmentsOf(options.prefix);
  let isAttached = false;
  const handler = (raw: IncomingMessage & { originalUrl?: string }, response: ServerResponse, next?: () => void) => {
    // Express strips the path of a middleware, and keeps the whole URL in `originalUrl`. Other routers just strip it, or leave it.
    const { url = '/', originalUrl = url } = raw;
    const isOurs = isUnder(segments, originalUrl);
    if (!isOurs && next && raw.originalUrl !== undefined) next();
    else if (!isAttached) refuse(response, NOT_ATTACHED);
    else desk.serve(raw, raw, response, isOurs ? originalUrl : ['', ...segments].join('/') + url);
  };
  return Object.assign(handler, {
    attach(server: Server): void {
      checkArguments('desk.attach', { server: [server, SERVER] });
      desk.acceptFeeds(server);
      server.prependListener('request', (raw) => isUnder(segments, raw.url) && copyBody(raw));
      isAttached = true;
    },
    stop(): Promise<void> {
      desk.closeSockets();
      return desk.stop();
    },
  });
}

// An application of Express also has `listen` and `on`.
const SERVER = rule('the HTTP server, such as the result of app.listen()', (value) => hasMethods(value, 'address'));

/** Mounts the web process under the prefix of a Fastify application. `host` must be an encapsulated context. */
export function mountWeb(host: FastifyInstance, options: Omit<MountOptions<FastifyRequest>, 'prefix'>): void {
  const desk = startMounted('deskPlugin', { ...options, prefix: host.prefix });

  function handler(request: FastifyRequest, reply: FastifyReply): void {
    void reply.hijack();
    // Preserve headers set by the host, such as a renewed session cookie.
    for (const [name, value] of Object.entries(reply.getHeaders()))
      if (value !== undefined) reply.raw.setHeader(name, value);
    desk.serve(request, request.raw, reply.raw, request.url);
  }

  host.removeAllContentTypeParsers();
  host.addContentTypeParser('*', (_request, _body, done) => done(null));
  // Restore our handler. The host's @fastify/websocket wraps every handler and would intercept the feed's handshake.
  host.addHook('onRoute', (route) => {
    route.handler = handler;
  });
  // Keep these routes out of the host's @fastify/swagger docs, and stop its fastify-raw-body plugin from consuming their bodies.
  const routeConfig: object = { rawBody: false };
  for (const url of ['/', '/*']) host.all(url, { schema: { hide: true }, config: routeConfig }, handler);
  desk.acceptFeeds(host.server);
  host.addHook('onRequest', ({ raw }, _reply, done) => {
    copyBody(raw);
    done();
  });

  host.addHook('preClose', (done) => {
    desk.closeSockets();
    done();
  });
  host.addHook('onClose', () => desk.stop());
}

const NOT_RUNNING = new ApiError(
  503,
  'DESK_NOT_RUNNING',
  'The desk is still starting, or has stopped. The log of the application says why.',
);
const NOT_ATTACHED = new ApiError(
  500,
  'DESK_NOT_ATTACHED',
  'The desk does not know the HTTP server of the application. Call attach(server) on the result of deskHandler.',
);
const BODY_READ = new ApiError(
  500,
  'BODY_ALREADY_READ',
  'The application has read the body of this request, and its bytes are lost. Make its parser skip the routes of the desk.',
);

const refuse = (response: ServerResponse, error: ApiError): void =>
  void response
    .writeHead(error.statusCode, {
      'content-type': 'application/json; charset=utf-8',
      ...(error === NOT_RUNNING && { 'retry-after': '5' }),
    })
    .end(JSON.stringify(errorAnswer(error)));

/** Wraps the host application's `authorize` hook. Throws for unknown users, as returning undefined would let them try our password login. */
function authenticatorOf<Request>(
  authorize: MountOptions<Request>['authorize'],
  requests: WeakMap<IncomingMessage, Request>,
): Authenticator {
  return async ({ raw }) => {
    const request = requests.get(raw);
    let user: unknown;
    try {
      user = request && (await authorize(request));
    } catch (cause) {
      // `request.jwtVerify` and similar helpers refuse a request by throwing an error with status 401 or 403.
      const { statusCode } = fieldsOf(cause);
      if (statusCode !== 401 && statusCode !== 403) throw new Error('authorize has failed', { cause });
    }
    if (!user)
      throw new BadCredentials('NOT_LOGGED_IN', 'Log in to the application first, or ask for access to the desk.');
    const { name, role: given } = fieldsOf(user);
    const role = ROLES.find((known) => known === given);
    if (typeof name !== 'string' || role === undefined)
      throw new Error('authorize must return undefined, or { name, role } with the role viewer, operator or sender');
    return actorVia('host', name, { role });
  };
}
