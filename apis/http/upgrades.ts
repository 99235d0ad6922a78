// Lets a route in another application's Fastify server accept WebSockets, whether or not that application uses WebSockets itself.
import { type IncomingMessage, type Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import type { FastifyInstance } from 'fastify';

/** The WebSocket paths of each server. Several mounted desks may share one server. */
const pathsOf = new WeakMap<Server, (readonly string[])[]>();

const matches = (path: readonly string[], asked: readonly string[]): boolean =>
  path.length === asked.length && path.every((segment, n) => segment.includes(':') || segment === asked[n]);

/** Passes upgrade requests for `path` (an array of segments) through the app's router and hooks. */
export function routeUpgrades(app: Pick<FastifyInstance, 'server' | 'routing'>, path: readonly string[]): void {
  const { server } = app;
  const known = pathsOf.get(server);
  const paths = known ?? [];
  paths.push(path);
  if (known) return;
  pathsOf.set(server, paths);
  server.on('upgrade', (request: IncomingMessage, _socket, head: Buffer) => {
    const asked = (request.url?.split('?', 1)[0] ?? '').split('/').slice(1);
    // Defer routing until the other listeners have run, because @fastify/websocket, if present, routes all upgrades itself.
    if (paths.some((one) => matches(one, asked))) process.nextTick(route, app, request);
    else if (server.listenerCount('upgrade') === 1) treatAsPlain(server, request, head);
  });
}

function route(app: Pick<FastifyInstance, 'routing'>, request: IncomingMessage): void {
  const { socket } = request;
  const response = new ServerResponse(request);
  try {
    response.assignSocket(socket);
  } catch {
    // Another listener has already routed the request.
    return;
  }
  socket.on('error', () => socket.destroy());
  // If the route sends a normal HTTP response, it has rejected the upgrade, so close the socket.
  response.once('finish', () => socket.destroySoon());
  app.routing(request, response);
}

/**
 * Replays an upgrade request as plain HTTP, by removing its `Connection` header. Some clients send `Upgrade` with ordinary requests. Node
 * normally serves them as usual, but stops doing so once we add an upgrade listener.
 */
function treatAsPlain(server: Server, request: IncomingMessage & { socket: Socket }, head: Buffer): void {
  const { method = 'GET', url = '/', httpVersion, rawHeaders, socket } = request;
  const headers = rawHeaders.flatMap((name, n) =>
    n % 2 === 1 || /^(proxy-)?connection$/i.test(name) ? [] : `${name}: ${rawHeaders[n + 1] ?? ''}\r\n`,
  );
  const start = Buffer.from(`${method} ${url} HTTP/${httpVersion}\r\n${headers.join('')}\r\n`, 'latin1');
  socket.unshift(Buffer.concat([start, head]));
  server.emit(server instanceof TlsServer ? 'secureConnection' : 'connection', socket);
}
