// Mounts the web process in a host Fastify application. The host forwards raw requests to a separate, non-listening Fastify instance, so
// each side's plugins, parsers and error handlers stay isolated.
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { fieldsOf } from '../../messages/body.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { inTime } from '../../runtime/abort.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { type HostUser, startService } from '../../runtime/embedded.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { withoutBase } from '../http/base-path.ts';
import { ApiError, errorAnswer } from '../http/errors.ts';
import { routeUpgrades } from '../http/upgrades.ts';
import { actorVia, BadCredentials, type Authenticator, ROLES } from './access/actor.ts';
import { webService } from './process.ts';

interface MountOptions {
  env: NodeJS.ProcessEnv;
  config: Parameters<typeof webService>[2] & { kinds: Kinds };
  authorize: (request: FastifyRequest) => HostUser | undefined | Promise<HostUser | undefined>;
}

/** How long a request waits for the web process to start, in milliseconds. */
const START_WAIT = 10_000;

/**
 * Mounts the web process under the host's prefix. `host` must be an encapsulated context. Startup runs in the background, so an outage on
 * our side cannot block the host from starting. Throws a `ConfigurationError` if the settings are invalid.
 */
export function mountWeb(host: FastifyInstance, { env, config, authorize }: MountOptions): void {
  if (typeof authorize !== 'function')
    throw new ConfigurationError(
      'deskPlugin needs the option authorize: a function that returns { name, role } for a request, or undefined to refuse it',
    );
  const requests = new WeakMap<IncomingMessage, FastifyRequest>();
  let desk: Pick<FastifyInstance, 'server' | 'routing'> | undefined;
  const service = webService(env, config.kinds, config, {
    authenticator: authenticatorOf(authorize, requests),
    serve: (app) => void (desk = app),
  });
  const abort = new AbortController();
  let isRunning = false;
  const starting = startService(service, { logger: host.log, signal: abort.signal }).then(
    (running) => {
      isRunning = true;
      void running.stopped.then(() => (isRunning = false));
      return running;
    },
    (err: unknown) => {
      if (!abort.signal.aborted) host.log.error({ err }, 'the desk cannot start');
      return undefined;
    },
  );

  const segments = host.prefix.split('/').filter((segment) => segment !== '');
  const sockets = new Set<Socket>();

  async function handOver(request: FastifyRequest, reply: FastifyReply): Promise<unknown> {
    if (!isRunning) await inTime(starting, responseTimeout(START_WAIT));
    const { raw } = request;
    if (!isRunning || !desk) return refuse(reply.header('retry-after', 5), NOT_RUNNING);
    if (raw.readableDidRead) return refuse(reply, BODY_READ);
    requests.set(raw, request);
    const { url = '/' } = raw;
    // The prefix may contain route parameters, so strip it by segment count.
    const [path = ''] = url.split('?', 1);
    raw.url = withoutBase(raw, path.split('/', segments.length + 1).join('/'));
    // Restore the original URL for the host's hooks and logs.
    reply.raw.prependOnceListener('finish', () => (raw.url = url));
    void reply.hijack();
    if (fieldsOf(raw).upgrade === true) {
      const { socket } = raw;
      sockets.add(socket.once('close', () => sockets.delete(socket)));
      reply.raw.detachSocket(socket);
      desk.server.emit('upgrade', raw, socket, Buffer.alloc(0));
    } else {
      // Preserve headers set by the host, such as a renewed session cookie.
      for (const [name, value] of Object.entries(reply.getHeaders()))
        if (value !== undefined) reply.raw.setHeader(name, value);
      desk.routing(raw, reply.raw);
    }
    return undefined;
  }

  host.removeAllContentTypeParsers();
  host.addContentTypeParser('*', (_request, _body, done) => done(null));
  // Restore our handler. The host's @fastify/websocket wraps every handler and would intercept the feed's handshake.
  host.addHook('onRoute', (route) => {
    route.handler = handOver;
  });
  // Keep these routes out of the host's @fastify/swagger docs, and stop its fastify-raw-body plugin from consuming their bodies.
  const routeConfig: object = { rawBody: false };
  for (const url of ['/', '/*']) host.all(url, { schema: { hide: true }, config: routeConfig }, handOver);
  routeUpgrades(host, [...segments, 'ws']);

  host.addHook('preClose', (done) => {
    // Open WebSockets would keep the host's server from closing.
    for (const socket of sockets) socket.destroy();
    done();
  });
  host.addHook('onClose', async () => {
    abort.abort();
    await (await starting)?.stop();
  });
}

const NOT_RUNNING = new ApiError(
  503,
  'DESK_NOT_RUNNING',
  'The desk is still starting, or has stopped. The log of the application says why.',
);
const BODY_READ = new ApiError(
  500,
  'BODY_ALREADY_READ',
  'A hook of the application has read the body of this request. Make it skip the routes of the desk.',
);

const refuse = (reply: FastifyReply, error: ApiError) => reply.code(error.statusCode).send(errorAnswer(error));

/** Wraps the host application's `authorize` hook. Throws for unknown users, as returning undefined would let them try our password login. */
function authenticatorOf(
  authorize: MountOptions['authorize'],
  requests: WeakMap<IncomingMessage, FastifyRequest>,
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
    return actorVia('host', name, role);
  };
}
