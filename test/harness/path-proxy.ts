import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';

/** Serves `target` under a path, which it removes without telling the target. `strays` are the requests for other paths. */
export async function startPathProxy(target: string, path: string) {
  const { hostname: host, port } = new URL(target);
  const strays: string[] = [];
  const innerUrlOf = ({ url = '' }: IncomingMessage) => url.slice(path.length).replace(/^\/?/, '/');
  const server = createServer((incoming, response) => {
    const { method, headers, url = '' } = incoming;
    if (!url.startsWith(path)) {
      strays.push(url);
      response.writeHead(404).end();
      return;
    }
    const outgoing = request({ host, port, method, headers, path: innerUrlOf(incoming), agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(outgoing.on('error', () => response.destroy()));
  });
  server.on('upgrade', (incoming: IncomingMessage, socket) => {
    if (!incoming.url?.startsWith(path)) strays.push(incoming.url ?? '');
    const headers = Object.entries(incoming.headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
    const upstream = connect(Number(port), host).on('error', () => socket.destroy());
    upstream.write(`GET ${innerUrlOf(incoming)} HTTP/1.1\r\n${headers.join('')}\r\n`);
    socket.on('error', () => upstream.destroy());
    socket.pipe(upstream).pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    strays,
    close: () => server.close().closeAllConnections(),
  };
}
