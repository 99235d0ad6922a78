import websocket, { type WebSocket } from '@fastify/websocket';
import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import { Compile } from 'typebox/compile';
import { fieldsOf } from '../../../messages/body.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import type { Task } from '../../../runtime/tasks.ts';
import { ApiError } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS, type Guard } from '../access/guard.ts';
import type { WebMetrics } from '../metrics.ts';
import type { Feed } from './feed.ts';
import {
  CLOSE_CODES,
  Hello,
  HELLO_TIMEOUT,
  LARGEST_CLIENT_FRAME,
  LOGIN_CHECK_INTERVAL,
  PING_INTERVAL,
  SHORTEST_INTERVAL,
} from './messages.ts';

const validator = Compile(Hello);
const Place = Type.Partial(Hello.properties.resume);

export type FeedServices = { feed: Feed; clients: FeedClients; metrics: WebMetrics; maxClients: number };

/** With this, the feed requires the viewer role. */
export interface FeedLogin {
  guard: Guard;
  feedOfTeams: (teams: readonly string[]) => Feed;
}

/** Serves the feed at `GET /ws` (see `messages.ts` for the protocol), and at `GET /ws/frames` for polling. */
export async function registerFeedSocket(app: HttpServer, services: FeedServices, login?: FeedLogin): Promise<void> {
  const { clients, metrics, maxClients } = services;
  const guard = login?.guard;
  function teamFeedOf(request: FastifyRequest): Feed | undefined {
    const teams = guard?.teamsIn(request);
    return teams && login?.feedOfTeams(teams);
  }
  await app.register(websocket, {
    // Compressing every frame for every client costs more than it saves.
    options: { maxPayload: LARGEST_CLIENT_FRAME, perMessageDeflate: false },
    // The default handler would log a stack trace for every client protocol error.
    errorHandler: (_error, socket) => socket.terminate(),
  });
  // If an earlier hook rejects a WebSocket handshake, the WebSocket plugin never sees it and leaves the socket open. Close it to avoid a leak.
  app.addHook('onResponse', ({ ws, raw }, _reply, done) => {
    if (!ws && fieldsOf(raw).upgrade === true) raw.socket.destroySoon();
    done();
  });
  const admission = {
    ...(guard && { onRequest: guard.requireRole('viewer'), config: FOR_TEAMS }),
    preValidation: (_request: unknown, _reply: unknown, done: (error?: ApiError) => void) => {
      const isFull = clients.count() >= maxClients;
      if (isFull) metrics.refused.inc({ why: 'too_many' });
      const message = 'The feed has reached its limit of clients (WEB_MAX_CLIENTS). Try again later.';
      done(isFull ? new ApiError(503, 'TOO_MANY_CLIENTS', message) : undefined);
    },
  };
  // Our pages poll this if no WebSocket gets through. It answers like a hello, with the frames in an array.
  app.get('/ws/frames', { ...admission, schema: { hide: true, querystring: Place } }, (request, reply) => {
    const { copy_id, seq } = request.query;
    const resume = copy_id !== undefined && seq !== undefined && { resume: { copy_id, seq } };
    const { frames } = (teamFeedOf(request) ?? services.feed).answer({ type: 'hello', ...resume });
    void reply
      .type('application/json')
      .header('cache-control', 'no-store')
      .send(`[${frames.join(',')}]`);
  });
  app.route({
    method: 'GET',
    url: '/ws',
    schema: { hide: true },
    ...admission,
    handler: (_request, reply) => {
      void reply.header('upgrade', 'websocket');
      throw new ApiError(
        426,
        'UPGRADE_REQUIRED',
        'The feed at /ws needs a WebSocket connection. See docs/events.md#live-feed.',
      );
    },
    wsHandler: (socket, request) => {
      serve(socket, services, teamFeedOf(request));
      if (guard) closeUnless(socket, () => guard.isStillViewer(request));
    },
  });
  app.addHook('preClose', (done) => {
    clients.closeAll();
    done();
  });
}

/** Closes the socket on logout, expiry, revocation or a change of teams. If the check itself fails, the socket stays open so the page can report the outage. */
function closeUnless(socket: WebSocket, isAllowed: () => Promise<boolean>): void {
  const check = async () => {
    if (!(await isAllowed().catch(() => true))) socket.close(CLOSE_CODES.login_ended, 'the login has ended');
  };
  const timer = setInterval(() => void check(), LOGIN_CHECK_INTERVAL);
  socket.on('close', () => clearInterval(timer));
}

function serve(socket: WebSocket, { feed, clients, metrics }: FeedServices, teamFeed: Feed | undefined): void {
  clients.connect(socket);
  let wasAnswered = false;
  const timer = setTimeout(
    () => socket.close(CLOSE_CODES.no_hello, 'no hello received in time'),
    responseTimeout(HELLO_TIMEOUT),
  );
  socket.on('pong', () => clients.sawPong(socket));
  socket.on('error', () => metrics.refused.inc({ why: 'bad_frame' }));
  socket.on('close', () => {
    clearTimeout(timer);
    clients.disconnect(socket);
  });
  socket.on('message', (data: Buffer, isBinary: boolean) => {
    const hello = wasAnswered || isBinary ? undefined : readHello(data);
    if (hello === undefined) {
      metrics.refused.inc({ why: 'bad_frame' });
      socket.close(
        CLOSE_CODES.bad_frame,
        wasAnswered ? 'only one frame is allowed: hello' : 'the frame is not a valid hello',
      );
      return;
    }
    wasAnswered = true;
    clearTimeout(timer);
    const { kind, frames } = (teamFeed ?? feed).answer(hello);
    metrics.answers.inc({ kind });
    clients.answer(socket, frames, teamFeed);
  });
}

function readHello(data: Buffer): Hello | undefined {
  try {
    const value: unknown = JSON.parse(data.toString());
    return validator.Check(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** The per-client send buffer limit. A client that exceeds it is disconnected, and can reconnect for a snapshot. */
const MAX_UNREAD_BYTES = 1024 * 1024;

export type ClientSocket = Pick<
  WebSocket,
  'send' | 'close' | 'terminate' | 'ping' | 'bufferedAmount' | 'readyState' | 'OPEN'
>;

/** Tracks connected clients. A client receives broadcasts once its hello has been answered. */
export function createFeedClients(options: { metrics: WebMetrics; logger: Logger; maxUnread?: number }) {
  const { metrics, logger, maxUnread = MAX_UNREAD_BYTES } = options;
  /** Maps each client to the feed of its teams, or to undefined if it follows the main feed. */
  const answered = new Map<ClientSocket, Feed | undefined>();
  /** Clients that have answered the last ping. */
  const alive = new WeakSet<ClientSocket>();
  const connected = new Set<ClientSocket>();

  function disconnect(socket: ClientSocket): void {
    connected.delete(socket);
    answered.delete(socket);
    metrics.clients.set(connected.size);
  }

  function drop(socket: ClientSocket, why: 'too_slow' | 'no_pong'): void {
    disconnect(socket);
    metrics.dropped.inc({ why });
    logger.debug({ why }, 'disconnected a client of the feed');
    if (why === 'too_slow') socket.close(CLOSE_CODES.too_slow, 'the client reads too slowly');
    // The close frame is queued behind the unread data, so do not wait for it.
    socket.terminate();
  }

  function send(socket: ClientSocket, bytes: Buffer): void {
    if (socket.readyState !== socket.OPEN) return;
    if (socket.bufferedAmount > maxUnread) {
      drop(socket, 'too_slow');
      return;
    }
    socket.send(bytes, { binary: false }, ignoreBrokenSocket);
    metrics.sent.inc();
  }

  return {
    connect(socket: ClientSocket): void {
      connected.add(socket);
      alive.add(socket);
      metrics.clients.set(connected.size);
    },
    /** Sends the initial frames and subscribes the client to broadcasts. */
    answer(socket: ClientSocket, frames: readonly Buffer[], teamFeed?: Feed): void {
      for (const bytes of frames) send(socket, bytes);
      if (connected.has(socket)) answered.set(socket, teamFeed);
    },
    sawPong(socket: ClientSocket): void {
      alive.add(socket);
    },
    disconnect,
    broadcast(bytes: Buffer, teamFeed?: Feed): void {
      metrics.frames.inc();
      for (const [socket, followed] of answered) if (followed === teamFeed) send(socket, bytes);
    },
    isFollowed: (teamFeed: Feed): boolean => [...answered.values()].includes(teamFeed),
    /** Pings every client, and disconnects those that did not answer the previous ping. */
    ping(): void {
      for (const socket of connected) {
        if (alive.delete(socket)) socket.ping(undefined, undefined, ignoreBrokenSocket);
        else drop(socket, 'no_pong');
      }
    },
    count: () => connected.size,
    closeAll(): void {
      for (const socket of connected) socket.close(CLOSE_CODES.going_away, 'the server is shutting down');
    },
  };
}
export type FeedClients = ReturnType<typeof createFeedClients>;

/** Errors need no handling here, because a broken socket also emits a close event. */
const ignoreBrokenSocket = () => undefined;

/** Tasks that broadcast frames and ping clients. Broadcasts are throttled when there are many clients. */
export const feedTasks = (feed: Feed, clients: FeedClients): Task[] => [
  {
    name: 'frames',
    interval: SHORTEST_INTERVAL,
    waitsFirst: true,
    restFactor: 4,
    runOnce() {
      const frame = feed.flush(Date.now(), performance.now());
      if (frame) clients.broadcast(frame.bytes);
    },
  },
  { name: 'pings', interval: PING_INTERVAL, waitsFirst: true, runOnce: () => clients.ping() },
];
