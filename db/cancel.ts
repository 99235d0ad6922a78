import { isIP, Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import pg from 'pg';
import { inTime } from '../runtime/abort.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';

/** The parts of the driver that its types leave out. */
interface Connection extends pg.Connection {
  ssl: boolean | ConnectionOptions;
  sslNegotiation: 'postgres' | 'direct';
  connect: (portOrPath: number | string, host?: string) => void;
  requestSsl: () => void;
  cancel: (processId: number, secretKey: number) => void;
}
type Connected = Pick<pg.Client, 'host' | 'port'> & { connection: Connection; processID: number; secretKey: number };

/** In milliseconds. */
const TIMEOUT = 2_000;

/**
 * Cancels the client's running statement with the protocol's cancel request, which needs no free session, and which a pooler forwards.
 * Resolves once the server has taken the request. If that fails, it closes the client, because the request might hit a later statement.
 */
export async function cancelStatement(client: pg.ClientBase): Promise<void> {
  const { host, port, processID, secretKey, connection } = client as unknown as Connected;
  const { ssl, sslNegotiation, stream } = connection;
  // The driver hides the private key from a spread.
  const tls = {
    ...(typeof ssl === 'object' && { ...ssl, key: ssl.key }),
    host,
    ...(!isIP(host) && { servername: host }),
  };
  const request = new pg.Connection({ ssl: ssl && tls, sslNegotiation } as pg.ConnectionConfig) as Connection;
  const isTaken = new Promise<boolean>((resolve) => {
    request.on('error', () => resolve(false)).on('end', () => resolve(true));
  });
  if (ssl && sslNegotiation !== 'direct') request.on('connect', () => request.requestSsl());
  request.on(ssl ? 'sslconnect' : 'connect', () => request.cancel(processID, secretKey));
  if (host.startsWith('/')) request.connect(`${host}/.s.PGSQL.${port}`);
  // A host name may stand for several servers, and only one of them knows our key.
  else request.connect(port, (stream instanceof Socket && stream.remoteAddress) || host);
  if (!(await inTime(isTaken, responseTimeout(TIMEOUT)))) stream.destroy();
  request.stream.destroy();
}

/** Runs `work` on the client, and cancels its running statement once the signal is aborted. */
export async function cancelOnAbort<T>(
  client: pg.ClientBase,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
): Promise<T> {
  let ending: Promise<unknown> | undefined;
  const end = () => {
    ending = cancelStatement(client);
  };
  signal?.addEventListener('abort', end, { once: true });
  try {
    return await work();
  } finally {
    signal?.removeEventListener('abort', end);
    await ending;
  }
}
