import { SourceUnavailableError } from '../../tables/capture/server.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { BrokerUnavailableError, userOf } from '../../rabbitmq/connection.ts';
import type { Publication, Publish, PublisherSession } from '../../rabbitmq/publisher.ts';
import { follow, unlessAborted } from '../../runtime/abort.ts';
import { retry } from '../../runtime/keep-running.ts';
import { CodedError } from '../../runtime/errors.ts';
import type { Tracing } from '../../runtime/tracing.ts';
import { describeBefore } from '../../tables/read/descriptions.ts';
import { type SourceBatch, type SourceInlet, ServerUnavailableError } from '../../tables/read/inlet.ts';
import { publicationsOf } from './publications.ts';
import { roundsOf } from './sequence.ts';
import type { Reports, SessionOptions } from './session.ts';
import type { HeldLease } from './lease.ts';
import { publishTraced } from './traces.ts';
import { concernsTable } from '../../tables/read/problems.ts';

export interface PublishOptions extends Reports, Pick<SessionOptions, 'rabbitmq'> {
  lanes: Lanes;
  runId: string;
  /** True if publishing was requested through the API, and false if it is continuous. */
  isRequested: boolean;
  /** Publishing gives up after this many milliseconds without progress. */
  outageLimit: number;
  /**
   * The shortest retention period, in milliseconds. A batch older than this is read again instead of being sent. Another process may have
   * published its messages already, and once retention has purged them, consumers could not recognize ours as duplicates.
   */
  retention?: number;
  tracing?: Tracing | undefined;
  /** The caller opens the first session, so that publishing does not start without a broker. */
  session: PublisherSession;
  /** Opens another session if the first one breaks. */
  connect: () => Promise<PublisherSession>;
  /** Hands the session back when publishing ends. Not called for a broken session. */
  onEnd: (session: PublisherSession) => void;
  /** Called after each batch with its size and the broker's confirm latency. */
  confirmed: (messages: number, seconds: number) => void;
  /** Wraps each batch before it is published. */
  watch?: (batch: SourceBatch) => SourceBatch;
  record?: HeldLease['record'] | undefined;
  /** Ends publishing after the current batch. */
  stop: AbortSignal;
  /** Ends publishing immediately, with the signal's reason. */
  abort: AbortSignal;
}

/**
 * Publishes an inlet's batches. Each batch is confirmed to the inlet only after the broker has stored it, so a crash repeats the batch
 * rather than losing it. Steps are retried during outages. Rejects on a permanent error, or with `RUN_OUTAGE` after `outageLimit` without
 * progress. If stopped during an outage, rejects with the last error.
 */
export async function publishInlet(inlet: SourceInlet, options: PublishOptions): Promise<'finished' | 'stopped'> {
  const { isRequested, record, stop, abort, logger } = options;
  const either = follow(stop, abort);
  const user = userOf(options.rabbitmq.url);
  let session = options.session as PublisherSession | undefined;
  let lastProgress = Date.now();

  /** Reports why publishing is waiting. Throws once `outageLimit` is reached. */
  function waitFor(what: object, reason: string | undefined, cause?: Error): void {
    const idle = Date.now() - lastProgress;
    if (reason !== undefined && idle >= options.outageLimit) {
      const why = `no progress for ${Math.round(idle / 1_000)} s: ${reason}. The next run continues from there`;
      throw new CodedError('RUN_OUTAGE', why, { cause });
    }
    options.waits(what, reason);
  }

  async function keepTrying<T>(step: () => Promise<T>): Promise<T> {
    abort.throwIfAborted();
    const done = await retry(() => unlessAborted(step(), abort), {
      stop: either.signal,
      onFailure(error, failures) {
        if (!isOutage(error)) throw error;
        waitFor(step, error.message, error);
        logger.warn({ code: error.code, failures }, `the run waits: ${error.message}`);
      },
    });
    waitFor(step, undefined);
    return done;
  }

  /** Publishes a batch. For an ordered batch, the AMQP messages are built here, because their routing depends on the broker's current bindings. */
  async function send(batch: SourceBatch, publications: Publication[] | undefined, readAt: number): Promise<void> {
    const current = session ?? (await options.connect());
    if (abort.aborted) {
      // Publishing has already ended, so nothing else will close this connection.
      void current.connection.close();
      abort.throwIfAborted();
    }
    session = current;
    if (Date.now() - readAt > (options.retention ?? Infinity))
      throw new CodedError('RUN_OUTAGE', 'a page has waited for longer than keep. The next run reads it again');
    try {
      const descriptions = describeBefore(batch, current, { lanes: options.lanes, user });
      const publish: Publish = (some) => current.publisher.publishAll([...descriptions, ...some], options.outageLimit);
      const rounds = publications ? [publications] : await roundsOf(batch, current, { ...options, user });
      for (const round of rounds) await publishTraced(options, round, publish);
    } catch (error) {
      session = undefined;
      void current.connection.close();
      throw error;
    }
  }

  const batches = inlet.read({
    isRequested,
    retry: keepTrying,
    waitFor: (reason) => waitFor(inlet, reason),
    signal: either.signal,
    logger,
  });
  try {
    if (record) await keepTrying(() => record());
    let next = await batches.next();
    while (!next.done) {
      const batch = options.watch?.(next.value) ?? next.value;
      // The inlet no longer waits, and its reason would hide that of a later step.
      waitFor(inlet, undefined);
      const readAt = Date.now();
      let publications: Publication[] | undefined;
      try {
        publications = batch.isSequence ? undefined : publicationsOf(batch, options.lanes, user);
      } catch (error) {
        // Let the inlet handle the error. If only one table is affected, the inlet continues with the remaining tables.
        next = await batches.throw(error);
        continue;
      }
      const startedAt = performance.now();
      await keepTrying(() => send(batch, publications, readAt));
      const seconds = (performance.now() - startedAt) / 1_000;
      try {
        await keepTrying(batch.confirm);
      } catch (error) {
        next = await batches.throw(error);
        continue;
      }
      lastProgress = Date.now();
      options.confirmed(batch.size, seconds);
      if (record) await keepTrying(() => record(batch));
      stop.throwIfAborted();
      next = await batches.next();
    }
    return 'finished';
  } catch (error) {
    if (stop.aborted && error === stop.reason) return 'stopped';
    throw error;
  } finally {
    await batches.return();
    either.release();
    if (session) options.onEnd(session);
  }
}

const isOutage = (error: unknown): error is Error & { code: string } =>
  [SourceUnavailableError, BrokerUnavailableError, ServerUnavailableError].some((type) => error instanceof type) &&
  !concernsTable(error);
