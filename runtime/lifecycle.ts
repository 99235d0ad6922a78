import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import closeWithGrace from 'close-with-grace';
import type { Registry } from 'prom-client';
import { createOriginCheck } from './allowed-origins.ts';
import { answerClientError } from './client-errors.ts';
import { createLogger, type Logger, type LogSettings } from './logger.ts';
import { isError, reasonOf } from './errors.ts';

// An import reads every export of the module. Since Node 22, that loads its WebSocket client, which takes 7% of a consumer's start.
const { createServer } = process.getBuiltinModule('node:http');

/**
 * Closes resources in reverse order. Register each closer right after opening its resource, so that a failed startup leaves nothing open.
 * All closers run even if some fail, and the first error is rethrown at the end.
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
      if (failure !== undefined) throw isError(failure) ? failure : new Error('closing failed', { cause: failure });
    },
  };
}
export type Closers = ReturnType<typeof createClosers>;

/** A service's interface to its host process. */
export interface Host {
  logger: Logger;
  closers: Closers;
  /** Stops the service after a fatal error. */
  fail: (error: unknown) => void;
  /** Called with a reason while the service is not ready, and with undefined once it is ready. */
  onState: (reason: string | undefined) => void;
  /** True if the service runs inside a host application, in which case it must not change global state. */
  isEmbedded: boolean;
}

/** A consumer, a web process or a source. `runProcess` runs it as a process, and `startService` runs it inside an application. */
export interface Service<Handle = unknown> {
  name: string;
  settings: LogSettings;
  /** The total time allowed for the closers, in milliseconds. */
  stopTimeout: number;
  /** Warnings to log at startup. */
  warnings: readonly string[];
  /** Resolves when a service that ends by itself wants to be stopped. */
  ended?: Promise<unknown> | undefined;
  /** Starts the service and registers its closers. Does not wait for unavailable servers. */
  open: (host: Host) => Promise<Handle>;
}

/** Where a service listens. */
export interface Address {
  /** An origin such as `http://127.0.0.1:8000`. */
  url: string;
  /** The actual port, also if the setting was 0. */
  port: number;
}

/** Returns a listening server's address. If the server is bound to all interfaces, the URL uses the loopback address. */
export function addressOf(server: Pick<Server, 'address'>): Address {
  const { address, family, port } = server.address() as AddressInfo;
  const host = ['0.0.0.0', '::'].includes(address) ? '127.0.0.1' : family === 'IPv6' ? `[${address}]` : address;
  return { url: `http://${host}:${port}`, port };
}

/** Signals raised by native crashes. If we handled them, the process would retry the faulting instruction forever instead of dying. */
const CRASH_SIGNALS = ['SIGILL', 'SIGTRAP', 'SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGSEGV'] as const;

/**
 * Runs a service as a standalone process. The first SIGTERM or SIGINT starts a graceful shutdown. The process exits immediately with code 1
 * on a second signal, on an uncaught error, or if shutdown exceeds `stopTimeout` ms. If `open` rejects or the service calls `fail`, the
 * process shuts down gracefully and exits with code 1.
 */
export async function runProcess({ name, settings, stopTimeout, warnings, open, ended }: Service): Promise<void> {
  const logger = createLogger(name, settings);
  for (const warning of warnings) logger.warn(warning);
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
        // The process is in an unknown state, so exit without cleanup. If a message caused the error, a graceful shutdown would also keep
        // us from recognizing it as a poison message.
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
    // Our own errors have actionable messages. For any other error, log the stack trace too.
    logger.fatal(isError(error) && 'code' in error ? reasonOf(error) : { err: error }, 'cannot continue');
    grace.close();
  };
  try {
    await open({ logger, closers, fail, onState: () => undefined, isEmbedded: false });
    void ended?.then(() => grace.close());
  } catch (error) {
    fail(error);
  }
}

/** Returns the metrics of another service in the same process, as text. */
export type MoreMetrics = () => Promise<string> | undefined;

export const metricsText = async (registry: Registry, more?: MoreMetrics): Promise<string> =>
  (await registry.metrics()) + ((await more?.()) ?? '');

/** Starts a server for health and metrics, which needs no login. Rejects if `listen` fails, for example with EADDRINUSE. */
export async function startHealthServer(options: {
  host: string;
  port: number;
  /** The result of `listOrigins`. */
  allowedOrigins: readonly string[];
  registry: Registry;
  moreMetrics?: MoreMetrics;
  /** Returns undefined if the process is ready. Otherwise, returns the reason. */
  notReady: () => string | undefined;
}): Promise<Address & { close: () => Promise<void> }> {
  const refusalOf = createOriginCheck(options.allowedOrigins);
  // Match our other servers' keep-alive timeout. With the 5 s default, a busy process closes connections that a client has just reused.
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
        return void metricsText(options.registry, options.moreMetrics)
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
 * Makes V8 run a full GC whenever the heap has grown by `percent` since the last full GC. With V8's defaults, the consumer peaked at 250 to
 * 370 MB for 25 MB of live data. With this flag and a 16 MiB young generation, it stays below 200 MB even when most attempts fail. Lower
 * values cost more CPU. This flag is safe to set at run time, because V8 reads it on each collection. Other flags may not be: changing
 * `--max-inlined-bytecode-size` while the optimizer is running aborts the process.
 */
export const keepHeapSmall = (percent = 130): void => setFlagsFromString(`--heap-growing-percent=${percent}`);

/**
 * Disables V8's pretenuring. In-flight messages survive a minor GC, so V8 would start allocating them in the old generation. There, even
 * finished messages would keep everything they reference alive until the next full GC.
 */
export const allocateYoung = (): void => setFlagsFromString('--no-allocation-site-pretenuring');

/**
 * Raises V8's optimization threshold eightfold. A source spends most of its time in native code, so optimizing its JavaScript gains
 * nothing, yet takes a sixth of the CPU time on a 100,000-row run. This flag exists only in Node 20's V8.
 */
export function optimizeRarely(): void {
  if (process.versions.v8.startsWith('11.')) setFlagsFromString('--interrupt-budget=1000000');
}
