// Lets a route in another application's server accept WebSockets, whether or not that application uses WebSockets itself.
import { type IncomingMessage, type Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { isUnder, segmentsOf } from './base-path.ts';

/** The WebSocket paths of each server. Several mounted desks may share one server. */
const pathsOf = new WeakMap<Server, (readonly string[])[]>();

/** Passes upgrade requests for `path` (an array of segments) through the app's router and hooks, and hides them from its upgrade listeners. */
export function routeUpgrades(server: Server, path: readonly string[]): void {
  const known = pathsOf.get(server);
  const paths = known ?? [];
  paths.push(path);
  if (known) return;
  pathsOf.set(server, paths);
  const emit = server.emit.bind(server) as (event: string, ...rest: unknown[]) => boolean;
  const isOurs = ({ url }: IncomingMessage) =>
    paths.some((one) => one.length === segmentsOf(url).length && isUnder(one, url));
  // A listener cannot keep an event from the others, and a `WebSocketServer` of the package ws accepts or refuses every upgrade that it sees.
  server.emit = (event: string, ...rest: unknown[]) => {
    const [request] = rest as [IncomingMessage];
    if (event !== 'upgrade' || !isOurs(request)) return emit(event, ...rest);
    route(server, request);
    return true;
  };
  // Node only emits upgrades if they have a listener.
  server.on('upgrade', (request: IncomingMessage, _socket, head: Buffer) => {
    if (server.listenerCount('upgrade') === 1) treatAsPlain(server, request, head);
  });
}

function route(server: Server, request: IncomingMessage): void {
  const { socket } = request;
  const response = new ServerResponse(request);
  socket.on('error', () => socket.destroy());
  try {
    response.assignSocket(socket);
  } catch {
    // The client has pipelined this request behind one that is still being answered.
    socket.destroy();
    return;
  }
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
