// Responses to requests that never reach a route. Shared by all our HTTP servers.
import type { Duplex } from 'node:stream';
import { responseTimeout } from './response-timeout.ts';

// See `lifecycle.ts` for why this is not an import.
const { maxHeaderSize, STATUS_CODES } = process.getBuiltinModule('node:http');

export const limitOf = (bytes: number): string => `the limit of ${bytes / 1024} KiB (${bytes} bytes)`;

type Answer = [statusCode: number, code: string, message: string];

const BAD_HTTP: Answer = [
  400,
  'BAD_HTTP',
  'This is not a valid HTTP request. This port speaks plain HTTP/1.1, not TLS.',
];
const TIMED_OUT: Answer = [408, 'REQUEST_UNFINISHED', 'The request did not arrive in time. Send it again.'];
const TOO_LARGE: Answer = [
  431,
  'HEADERS_TOO_LARGE',
  `The URL and the headers are larger than ${limitOf(maxHeaderSize)}. Send fewer cookies or a shorter token, or raise the limit of the server with --max-http-header-size in NODE_OPTIONS.`,
];

/** How long the socket stays open after we reject oversized headers, in ms. Closing while the client is still sending would lose our response. */
const LINGER = 2_000;

/** Handles a server's `clientError` event. */
export function answerClientError({ code }: Error & { code?: string }, socket: Duplex): void {
  if (code !== 'HPE_HEADER_OVERFLOW')
    answerAndClose(socket, code === 'ERR_HTTP_REQUEST_TIMEOUT' ? TIMED_OUT : BAD_HTTP);
  else if (socket.writable) {
    socket.end(responseOf(TOO_LARGE));
    setTimeout(() => socket.destroy(), responseTimeout(LINGER)).unref();
  }
}

export function answerAndClose(socket: Duplex, answer: Answer): void {
  if (socket.writable) socket.end(responseOf(answer), () => socket.destroy());
  else socket.destroy();
}

function responseOf([statusCode, code, message]: Answer): string {
  const error = STATUS_CODES[statusCode] ?? 'Error';
  const body = JSON.stringify({ statusCode, code, error, message });
  const head = [
    `HTTP/1.1 ${statusCode} ${error}`,
    'content-type: application/json',
    `content-length: ${Buffer.byteLength(body)}`,
    'connection: close',
  ];
  return `${head.join('\r\n')}\r\n\r\n${body}`;
}
