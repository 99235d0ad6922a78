// Lets a route in another application's server accept WebSockets, whether or not that application uses WebSockets itself.
import { type IncomingMessage, type Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { isUnder, segmentsOf } from './base-path.ts';

/** The WebSocket paths of each server. Several mounted desks may share one server. */
const pathsOf = new WeakMap<Server, (readonly string[])[]>();

/** Passes upgrade requests for `path` (an array of segments) through the app's router and hooks. */
export function routeUpgrades(server: Server, path: readonly string[]): void {
  const known = pathsOf.get(server);
  const paths = known ?? [];
  paths.push(path);
  if (known) return;
  pathsOf.set(server, paths);
  server.on('upgrade', (request: IncomingMessage, _socket, head: Buffer) => {
    const { length } = segmentsOf(request.url);
    // Defer routing until the other listeners have run, because @fastify/websocket, if present, routes all upgrades itself.
    if (paths.some((one) => one.length === length && isUnder(one, request.url)))
      process.nextTick(route, server, request);
    else if (server.listenerCount('upgrade') === 1) treatAsPlain(server, request, head);
  });
}

function route(server: Server, request: IncomingMessage): void {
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
  server.emit('request', request, response);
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
