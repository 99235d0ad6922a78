import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import closeWithGrace from 'close-with-grace';
import type { Registry } from 'prom-client';
import { createOriginCheck } from './allowed-origins.ts';
import { answerClientError } from './client-errors.ts';
import { removedSettings } from './configuration.ts';
import { createLogger, type Logger, type LogSettings } from './logger.ts';

/**
 * Closes resources in reverse order of opening. Code that opens a resource registers its closer immediately, so a failed
 * start leaves nothing open. Every closer runs even if another one fails, and the first error is thrown at the end.
 */
export function createClosers(logger: Logger) {
  const closers: { name: string; close: () => unknown }[] = [];
  return {
    push(name: string, close: () => unknown): void {
      closers.push({ name, close });
    },
    async closeAll(): Promise<void> {
      let failure: unknown;
      for (let entry = closers.pop(); entry; entry = closers.pop()) {
        try {
          await entry.close();
        } catch (error) {
          failure ??= error;
          logger.error({ err: error }, `failed to close ${entry.name}`);
        }
      }
      if (failure !== undefined)
        throw failure instanceof Error ? failure : new Error('closing failed', { cause: failure });
    },
  };
}
export type Closers = ReturnType<typeof createClosers>;

/** The process in which a service runs, as the service sees it. */
export interface Host {
  logger: Logger;
  closers: Closers;
  /** Stops the service because of a permanent error. */
  fail: (error: unknown) => void;
  /** Receives the reason why the service is not working yet, and undefined once it is. */
  onState: (reason: string | undefined) => void;
  /** True if the process belongs to an application. The service must not change anything global then. */
  isEmbedded: boolean;
}

/** A consumer, a web process or a source. `runProcess` runs it as a process, and `startService` runs it inside an application. */
export interface Service<Handle = unknown> {
  name: string;
  settings: LogSettings;
  /** Milliseconds that the closers may take. */
  stopTimeout: number;
  /** Warnings to log at startup. */
  warnings: readonly string[];
  /** Starts everything and registers closers. It does not wait for servers that are unavailable. */
  open: (host: Host) => Promise<Handle>;
}

/** Where a service listens. */
export interface Address {
  /** An origin such as `http://127.0.0.1:8000`. */
  url: string;
  port: number;
}

/** Returns the address of a server that is listening. If it listens on all interfaces, the URL names the loopback interface. */
export function addressOf(server: Pick<Server, 'address'>): Address {
  const { address, family, port } = server.address() as AddressInfo;
  const host = ['0.0.0.0', '::'].includes(address) ? '127.0.0.1' : family === 'IPv6' ? `[${address}]` : address;
  return { url: `http://${host}:${port}`, port };
}

/** Signals of a crash in native code. With a listener, the process would repeat the faulty instruction forever instead of dying. */
const CRASH_SIGNALS = ['SIGILL', 'SIGTRAP', 'SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGSEGV'] as const;

/**
 * Runs a service as this process until it is stopped. The first SIGTERM or SIGINT runs its closers
 * in order. A second signal, an uncaught error, or the end of `stopTimeout` milliseconds ends the process immediately with
 * exit code 1. If `open` rejects, everything is closed and the exit code is 1. Later on, `fail` does the same for permanent
 * errors.
 */
export async function runProcess({ name, settings, stopTimeout, warnings, open }: Service): Promise<void> {
  const logger = createLogger(name, settings);
  for (const warning of [...warnings, ...removedSettings(process.env)]) logger.warn(warning);
  const closers = createClosers(logger);
  let hasFailed = false;
  const grace = closeWithGrace(
    {
      delay: stopTimeout,
      skip: [...CRASH_SIGNALS],
      logger: { error: (message: unknown) => logger.error(String(message)) },
    },
    async ({ signal, err }) => {
      if (err) {
        // The process is in an unknown state. It exits without closing anything, because an orderly shutdown would prevent the crash
        // guard from counting the crash.
        logger.fatal({ err }, 'exiting because of an uncaught error');
        process.exit(1);
      }
      logger.info(`stopping${signal ? ` on ${signal}` : ''}`);
      await closers.closeAll();
      logger.info('stopped');
      // Otherwise close-with-grace would exit with code 0.
      if (hasFailed) process.exit(1);
    },
  );
  const fail = (error: unknown) => {
    hasFailed = true;
    // Our own errors say what to do. For others, the stack is useful.
    logger.fatal(error instanceof Error && 'code' in error ? error.message : { err: error }, 'cannot continue');
    grace.close();
  };
  try {
    await open({ logger, closers, fail, onState: () => undefined, isEmbedded: false });
  } catch (error) {
    fail(error);
  }
}

/**
 * Starts an HTTP server for health checks and metrics in a process without an API. Rejects with the listen error, such as
 * EADDRINUSE.
 */
export async function startHealthServer(options: {
  host: string;
  port: number;
  /** The result of `listOrigins`. */
  allowedOrigins: readonly string[];
  registry: Registry;
  /** Returns why the process is not ready, or undefined if it is. */
  notReady: () => string | undefined;
}): Promise<Address & { close: () => Promise<void> }> {
  const refusalOf = createOriginCheck(options.allowedOrigins);
  // The same keep-alive timeout as in our other servers. With the default of 5 s, a busy process closes connections that a client has just reused.
  const server = createServer({ keepAliveTimeout: 72_000 }, (request, response) => {
    const answer = (status: number, type: string, body: string) =>
      response.writeHead(status, { 'content-type': type }).end(body);
    const json = (status: number, body: object) => answer(status, 'application/json', JSON.stringify(body));
    const refusal = refusalOf(request);
    if (refusal !== undefined) return json(403, refusal);
    switch ((request.url ?? '/').split('?', 1).join()) {
      case '/health/live':
        return json(200, { status: 'live' });
      case '/health/ready': {
        const reason = options.notReady();
        return reason === undefined ? json(200, { status: 'ready' }) : json(503, { status: 'not ready', reason });
      }
      case '/metrics':
        return void options.registry
          .metrics()
          .then((text) => answer(200, options.registry.contentType, text))
          .catch((error: unknown) => json(500, { message: String(error) }));
      default:
        return json(404, { message: 'Not found. Available paths are /health/live, /health/ready and /metrics.' });
    }
  });
  server.on('clientError', answerClientError);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject).listen(options.port, options.host, resolve);
  });
  return {
    ...addressOf(server),
    close: () =>
      new Promise((resolve, reject) => {
        server.close((error) => (error ? reject(error) : resolve()));
        server.closeAllConnections();
      }),
  };
}

/**
 * Makes V8 run a full garbage collection whenever the heap has grown by `percent` since the last one. With V8's defaults, the consumer peaked at
 * 250 to 370 MB for 25 MB of live data. With this flag and a young generation of 16 MiB it stays below 200 MB, also when most attempts fail.
 * A lower value costs more CPU. V8 reads the flag at each collection, so it can be set at run time. That is not true of every flag:
 * changing `--max-inlined-bytecode-size` while the optimizer is working aborts the process.
 */
export const keepHeapSmall = (percent = 130): void => setFlagsFromString(`--heap-growing-percent=${percent}`);

/**
 * Turns off pretenuring. Messages in flight survive a minor collection, so V8 would allocate their objects in the old generation. They die
 * moments later, but would keep everything that they refer to alive until the next full collection.
 */
export const allocateYoung = (): void => setFlagsFromString('--no-allocation-site-pretenuring');

/**
 * Makes V8 optimize a function only after eight times as much work as usual. A source spends most of its time in native code, so optimizing
 * its other functions costs a sixth of its CPU for 100,000 rows and gains nothing. Only the V8 of Node 20 has this flag.
 */
export function optimizeRarely(): void {
  if (process.versions.v8.startsWith('11.')) setFlagsFromString('--interrupt-budget=1000000');
}
