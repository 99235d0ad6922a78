import type { IncomingMessage, ServerResponse } from 'node:http';
import { inTime } from './abort.ts';
import { type Address, createClosers, type Service } from './lifecycle.ts';
import { CodedError, isError } from './errors.ts';
import { createEmbeddedLogger, type HostLogger } from './logger.ts';

/** A service that runs inside your application. */
export interface Running {
  /**
   * Finishes the work in flight and closes all connections. Handlers that still run 2 seconds before `STOP_TIMEOUT` are interrupted, and their
   * jobs run again without using up an attempt. If a handler or `store` ignores its signal, its job waits for `LEASE_TIME` first. Rejects with
   * the code `STOP_TIMEOUT` if closing takes longer. You can call it more than once.
   */
  stop(): Promise<void>;
  /** Resolves once the service has stopped: with undefined after `stop`, or with the permanent error that has stopped it. It never rejects. */
  readonly stopped: Promise<Error | undefined>;
}

/**
 * The health and the metrics of a consumer. It only has `url` and `port` if you set `CONSUMER_HTTP_PORT`, which starts a server for health
 * checks.
 */
export interface ConsumerHandle extends Partial<Address> {
  /** Returns undefined if the consumer is ready, and otherwise the reason that `/health/ready` would give. Use it in your own health check. */
  notReady(): string | undefined;
  /** Resolves with the metrics in the text format of Prometheus, without `process_*` and `nodejs_*`. */
  metrics(): Promise<string>;
}

/** How a call of `consumeUntilIdle` has ended. */
export interface IdleResult {
  /** True if nothing is due anymore. False if `maxTime` or the signal has ended the run first. */
  isIdle: boolean;
  /** The number of finished attempts, including failed ones. */
  attempts: number;
}

/** A user of your application who may open the dashboard. */
export interface HostUser {
  /** The audit log shows this name as `host:NAME`. */
  name: string;
  /** A `viewer` can only read, an `operator` can also act on jobs, and a `sender` can only send jobs over HTTP. */
  role: 'viewer' | 'operator' | 'sender';
}

/** The dashboard as a request handler, for `app.use` or `createServer`. */
export interface DeskHandler {
  (request: IncomingMessage, response: ServerResponse, next?: () => void): void;
  /**
   * Connects the dashboard to your HTTP server, such as the result of `app.listen()`. Until then, requests get the status 500. The dashboard
   * needs the server for live updates, and to see the exact bytes of a body that your parser reads first.
   */
  attach(server: object): void;
  /** Ends live updates and closes all connections of the dashboard. Call it before you wait for your server to close. */
  stop(): Promise<void>;
}

/**
 * Starts an embedded service and resolves once it is ready. The host application is responsible for signals, uncaught errors and process
 * exit. If startup fails, closes all resources before rejecting.
 */
export async function startService<Handle extends object>(
  service: Service<Handle>,
  { logger: given, signal }: { logger?: HostLogger | undefined; signal?: AbortSignal | undefined },
): Promise<Handle & Running> {
  const { name, stopTimeout } = service;
  const logger = createEmbeddedLogger(name, service.settings, given);
  for (const warning of service.warnings) logger.warn(warning);
  const closers = createClosers(logger);
  const close = async (): Promise<void> => {
    const closing = closers.closeAll().then(() => true);
    if (await inTime(closing, stopTimeout)) return;
    const text = `${name} has not stopped within STOP_TIMEOUT (${stopTimeout} ms). It closes its remaining connections in the background`;
    throw new CodedError('STOP_TIMEOUT', text);
  };

  const ready = createLatch<undefined>();
  const failed = createLatch<Error>();
  const fail = (error: unknown) => failed.open(isError(error) ? error : new Error(String(error)));
  let waitingFor = 'it was still starting';
  const onState = (reason: string | undefined) => {
    if (reason === undefined) ready.open(undefined);
    else waitingFor = reason;
  };
  const aborted = () =>
    new CodedError('START_ABORTED', `the start of ${name} was aborted before it was ready: ${waitingFor}`, {
      cause: signal?.reason,
    });
  const onAbort = () => fail(aborted());

  if (signal?.aborted) throw aborted();
  signal?.addEventListener('abort', onAbort);
  let handle: Handle;
  try {
    handle = await service.open({ logger, closers, fail, onState, isEmbedded: true });
    const failure = await Promise.race([failed.promise, ready.promise]);
    if (failure) throw failure;
  } catch (error) {
    // Ignore cleanup errors. The closers already log them, and the startup error matters more.
    await close().catch(() => undefined);
    throw error;
  } finally {
    signal?.removeEventListener('abort', onAbort);
  }

  const stopped = createLatch<Error | undefined>();
  let stopping: Promise<void> | undefined;
  const stopFor = (failure?: Error) => (stopping ??= close().finally(() => stopped.open(failure)));
  failed.promise
    .then((err) => {
      logger.fatal({ err }, 'cannot continue');
      return stopFor(err);
    })
    .catch(() => undefined);
  return { ...handle, stop: () => stopFor(), stopped: stopped.promise };
}

/** Creates a promise that resolves on the first call to `open`. */
function createLatch<T>(): { promise: Promise<T>; open: (value: T) => void } {
  let open: (value: T) => void = () => undefined;
  const promise = new Promise<T>((resolve) => (open = resolve));
  return { promise, open };
}
