import { setMaxListeners } from 'node:events';
import type { UserSession } from '../../db/destination/access/user-sessions.ts';
import type { Wrap } from '../../messages/around.ts';
import { contentOf, maskAlso, maskOfMessage } from '../../messages/content.ts';
import { failureOf, refuseError, requestedDelay, unavailableService } from '../../messages/failure.ts';
import {
  type Collector,
  collectFollowUps,
  refuseLateSend,
  type Sending,
  sendingOf,
  withFollowUps,
} from '../../messages/follow-ups.ts';
import { type GroupHold, groupHoldOf } from '../../messages/group-hold.ts';
import { timeoutOf } from '../../messages/job-options.ts';
import { type Log, MessageLog } from '../../messages/log.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import type { Attempt, Content, Deletion, Message, Outcome } from '../../messages/message.ts';
import { keptResultOf, plainFieldsOf } from '../../messages/result.ts';
import { keptTimesOf } from '../../messages/retention.ts';
import { renameResults } from '../../messages/saved-steps.ts';
import type { Send } from '../../messages/send.ts';
import { NO_SERVICES, type Services } from '../../messages/services.ts';
import { isStepDone, type JobContext, nextAttempt } from '../../messages/steps.ts';
import { refuseWait, resultsOfWaits } from '../../messages/wait.ts';
import { rememberingAll, rememberingLast } from '../../runtime/remembering.ts';
import { ALL_SINKS } from '../../tables/copy/write.ts';
import type { Needs } from '../context.ts';
import type { Interrupted } from '../interrupted.ts';
import { createWarningLimit } from '../observers/warnings.ts';
import { DestinationOutageError } from '../outage/hold.ts';
import { createDeadlines, type Deadline, grantOvertime } from './deadlines.ts';
import { createNumberWarnings } from './number-warnings.ts';
import { afterStep } from './outcome.ts';

/** Names an unavailable service, and says what has to wait for it if that is not the whole lane. */
export interface Refusal {
  unavailable: string;
  holds?: 'group' | 'message';
}

/** The result of a handler, or undefined if it was interrupted. */
export type End = Attempt | Refusal | undefined;

/** Connects a handler to whoever watches it. */
export interface Job {
  /** Aborts the handler's signal, and is set when it starts. Unlike an interruption, this waits for the handler to end. */
  abort?: (reason: unknown) => void;
  onProgress: (fraction: number) => void;
  /** Set if the handler has ignored a cancel for so long that others may run alongside it. */
  isAbandoned?: true;
}

export interface HandlerOptions extends Needs<'kinds' | 'cutOff' | 'decide' | 'logger'> {
  /** Handler timeout in milliseconds, for kinds without their own. A timeout counts as a transient error. */
  timeout: number;
  /** Called when a handler starts. If it returns a signal, that aborts the handler like `cutOff`. */
  onStart?: (message: Message, timeout?: number) => AbortSignal | undefined;
  jobOf?: (messageId: string) => Job | undefined;
  /** Opens a database session for one attempt. When `signal` aborts, queries that are still waiting for a connection are canceled. */
  openSession: (signal: AbortSignal) => UserSession;
  /** Checks whether the destination database is responding. */
  isAnswering: () => Promise<boolean>;
  /** Tracks handlers that outlive their attempt and may still call an external service. */
  strays?: { watch(message: Message, working: Promise<unknown>, timeout: number): void };
  /** Called when a handler times out, before its attempt fails. `working` settles when the handler ends. */
  onTimeout?: (message: Message, working: Promise<unknown>) => void;
  interrupted?: Interrupted | undefined;
  /** Determines which kinds a handler can send as follow-ups. Defaults to all configured kinds. */
  sending?: Sending;
  services?: Services | undefined;
  wrap?: Wrap | undefined;
}

/**
 * Returns a function that runs a message's handler. For throughput, synchronous handlers don't allocate a promise. For async handlers, the
 * promise rejects with a `DestinationOutageError` if the destination stops responding to the handler's queries.
 */
export function createHandlers(options: HandlerOptions) {
  const { kinds, timeout, cutOff, decide, logger, wrap, sending = sendingOf(kinds), services = NO_SERVICES } = options;
  const joinDeadline = createDeadlines(timeout, [cutOff]);
  const deadlinesOfLeases = new WeakMap<AbortSignal, typeof joinDeadline>();
  const joinDeadlineOf = (lost: AbortSignal) => {
    const join = deadlinesOfLeases.get(lost) ?? createDeadlines(timeout, [cutOff, lost]);
    deadlinesOfLeases.set(lost, join);
    return join();
  };
  const warnOfNumbers = createNumberWarnings(logger);
  const keptBy = rememberingAll((kind: AnyKind) => keptTimesOf(kinds, kind));
  const isFirstProgress = createWarningLimit(Infinity);
  const ignoreProgressOf = rememberingAll(({ name }: AnyKind) => () => {
    if (isFirstProgress(name))
      logger.warn({ kind: name }, 'ignoring the progress of messages that come from RabbitMQ. Give the kind a timeout');
  });
  let turns = 0;

  const succeeded = ({ message, kind, deletion, startedAt, turn, sent }: Run, value: unknown): Attempt => {
    let outcome: Outcome;
    refuseWait(value, deletion ? 'onDelete' : 'the handler');
    if (deletion) {
      refuseError(value, 'onDelete');
      outcome = { state: 'deleted', kind, deletion };
    } else if (isStepDone(value)) outcome = afterStep(message, kind, value, sent?.followUps ?? [], sending);
    else {
      // A `store` or the destination may quote the result in an error.
      if (kind.hide && !kind.verbatim) maskAlso(message, [plainFieldsOf(value)]);
      outcome = ALL_SINKS.of(kind).accept(kind, value);
    }
    if (outcome.state === 'stored') {
      const { data, result } = keptBy(kind);
      if (data > 0) outcome.keepsData = true;
      if (result > 0) outcome.keptResult = keptResultOf(value, kind.hide, maskOfMessage(message, kinds));
    }
    if (sent) outcome = withFollowUps(outcome, sent.followUps);
    return attemptOf(message, outcome, performance.now() - startedAt, turn);
  };
  const failed = ({ message, startedAt, lost }: Run, error: unknown): End => {
    if (cutOff.aborted || lost?.aborted) return undefined;
    const refusal = refusalOf(message, error);
    if (refusal) return refusal;
    const hold = holdOf(message, error);
    const outcome = decide(message, failureOf(error), requestedDelay(error));
    const attempt = attemptOf(message, outcome, performance.now() - startedAt);
    return hold ? { ...attempt, hold } : attempt;
  };
  /** Rejects when the handler times out or is interrupted, and then aborts its signal. */
  const expiryOf = (run: Run) =>
    new Promise<never>((_, reject) => {
      void run.deadline.aborted.then(async (error) => {
        const { deadline, session, message } = run;
        if (session?.waiting && !run.hasEnded) {
          run.overtime = new AbortController();
          // Otherwise, the lease would be given back while its handler is still running.
          const onExtension = () => void options.onStart?.(message, deadline.timeout);
          run.isStarved = await grantOvertime(deadline, session.waiting, { ended: run.overtime.signal, onExtension });
        }
        if (run.hasEnded) return;
        reject(error);
        run.hasExpired = true;
        controllerOf(run).abort(deadline.signal.reason);
      });
    });
  const wait = async (run: Run, working: Promise<unknown>): Promise<End> => {
    const expiry = expiryOf(run);
    try {
      const value = await Promise.race([working, expiry]);
      if (run.session) await Promise.race([run.session.finish(), expiry]);
      return succeeded(run, value);
    } catch (error) {
      const { hasExpired } = run;
      if (hasExpired && run.kind.onDelete && run.message.version) options.strays?.watch(run.message, working, timeout);
      if (error instanceof DestinationOutageError) throw error;
      const hasTimedOut = hasExpired && !cutOff.aborted && !run.lost?.aborted;
      const isOutage = hasTimedOut && run.pendingQueries > 0 && !(await options.isAnswering());
      if (hasTimedOut && !isOutage) options.onTimeout?.(run.message, working);
      else if (hasExpired && !options.jobOf?.(run.message.messageId)?.isAbandoned)
        options.interrupted?.add(run.message, working);
      if (isOutage)
        throw new DestinationOutageError(
          `the destination database did not answer a handler within ${timeoutOf(run.kind) ?? timeout} ms`,
        );
      return run.isStarved ? { unavailable: NO_CONNECTION } : failed(run, error);
    } finally {
      leave(run);
    }
  };

  return function runHandler(message: Message): End | Promise<End> {
    const ownTimeout = timeoutOf(kinds.get(message.kind));
    const lost = options.onStart?.(message, ownTimeout);
    if (cutOff.aborted || lost?.aborted) return undefined;
    const content = contentOf(message, kinds);
    if ('unreadable' in content)
      return attemptOf(message, decide(message, { kind: 'invalid_message', message: content.unreadable }));
    const { kind } = content;
    if ('message' in content && content.withLongNumbers) {
      warnOfNumbers(kind, content.withLongNumbers);
      // Check for long numbers only once per message, because the handler may mutate the data before later steps run.
      content.withLongNumbers = undefined;
    }
    if (kind.hide && message.progress?.waited) maskAlso(message, resultsOfWaits(message.progress.waited));
    // The handler may change its data, from which masks are built on first use.
    if (keptBy(kind).result > 0) content.mask?.('');
    const deletion = 'deletion' in content ? content.deletion : undefined;
    if (deletion && !kind.onDelete) return attemptOf(message, { state: 'deleted', kind, deletion });
    const joinOwn = ownTimeout && createDeadlines(ownTimeout, lost ? [cutOff, lost] : [cutOff]);
    const deadline = joinOwn ? joinOwn() : lost ? joinDeadlineOf(lost) : joinDeadline();
    const job = options.jobOf?.(message.messageId);
    turns += 1;
    const run: Run = {
      message,
      kind,
      deletion,
      deadline,
      lost,
      turn: turns,
      startedAt: performance.now(),
      pendingQueries: 0,
      session: undefined,
      sent: undefined,
      controller: undefined,
      hasExpired: false,
      hasEnded: false,
    };
    if (job) job.abort = (reason) => controllerOf(run).abort(reason);
    const signalOfRun = () => controllerOf(run).signal;
    const query: JobContext['query'] = (text, values) => {
      run.pendingQueries += 1;
      run.session ??= options.openSession(signalOfRun());
      if (run.hasEnded) run.session.end();
      return run.session.query<never>(text, values).finally(() => (run.pendingQueries -= 1));
    };
    const send: Send = (child, data, given) =>
      run.hasEnded
        ? refuseLateSend(message, child, logger)
        : (run.sent ??= collectFollowUps(message, sending)).send(child, data, given);
    const { messageId, progress, version } = message;
    const attempt = nextAttempt(message, progress);
    const results = progress ? renameResults(kind, { ...progress.results, ...progress.waited }) : {};
    const log = new MessageLog(logger, message);
    let working: unknown;
    try {
      const report = job ? progressOf(job, log) : ignoreProgressOf(kind);
      const about = withSignal({
        messageId,
        attempt,
        isLastAttempt: decide.isLastAttempt(message),
        results,
        query,
        log,
        send,
        services,
        progress: report,
        [SIGNAL]: signalOfRun,
      });
      if (version) about.version = version.number;
      if ('message' in content && content.metadata) Object.assign(about, content.metadata);
      working = wrap ? callWrapped(wrap, message, content, about) : callHandler(content, about);
      // Use the async path for thenables (from query builders or promise libraries), and for handlers that may have unawaited queries.
      if (run.session || typeof (working as Partial<Promise<unknown>> | undefined)?.then === 'function')
        working = Promise.resolve(working);
      if (!(working instanceof Promise)) return succeeded(run, working);
    } catch (error) {
      return failed(run, error);
    } finally {
      if (!(working instanceof Promise)) leave(run);
    }
    return wait(run, working);
  };
}

type Readable = Exclude<Content, { unreadable: string }>;

const callHandler = (content: Readable, context: JobContext): unknown =>
  'deletion' in content
    ? content.kind.onDelete?.(content.deletion.keyData ?? content.deletion.key, context)
    : content.kind.handle(content.message, context);

/** A separate function, because a closure in `runHandler` would cost an allocation even without a wrapper. */
const callWrapped = (wrap: Wrap, message: Message, content: Readable, context: JobContext): unknown =>
  wrap('deletion' in content ? 'onDelete' : 'handle', [{ message, context }], () => callHandler(content, context));

/** The state of a running handler. */
interface Run {
  message: Message;
  kind: AnyKind;
  deletion: Deletion | undefined;
  deadline: Deadline;
  /** Provides the handler's signal, and is created on demand. */
  controller: AbortController | undefined;
  /** True once the handler has timed out or was interrupted. */
  hasExpired: boolean;
  /** Ends the time that makes up for waiting for a connection. */
  overtime?: AbortController;
  /** True if the handler has given up waiting for a connection. */
  isStarved?: boolean;
  /** Aborted if the message's lease is lost. */
  lost: AbortSignal | undefined;
  turn: number;
  startedAt: number;
  pendingQueries: number;
  /** Opened by the first query. */
  session: UserSession | undefined;
  /** Created by the first call to `send`. */
  sent: Collector | undefined;
  hasEnded: boolean;
}

const NO_CONNECTION = 'a free connection to the destination (see DESTINATION_CONNECTIONS)';

function controllerOf(run: Run): AbortController {
  if (run.controller) return run.controller;
  run.controller = new AbortController();
  setMaxListeners(0, run.controller.signal);
  return run.controller;
}

/** A signal is expensive, and many handlers never read theirs. All contexts share this accessor, which keeps them fast objects in V8. */
const SIGNAL = Symbol('signal');
const LAZY_SIGNAL: PropertyDescriptor & ThisType<{ [SIGNAL]: () => AbortSignal }> = {
  enumerable: true,
  configurable: true,
  get() {
    return this[SIGNAL]();
  },
  set(signal: AbortSignal) {
    this[SIGNAL] = () => signal;
  },
};
const withSignal = (context: Omit<JobContext, 'signal'> & { [SIGNAL]: () => AbortSignal }) =>
  Object.defineProperty(context, 'signal', LAZY_SIGNAL) as typeof context & JobContext;

/** An invalid fraction, such as that of 0 / 0, is only logged, because it must not cost hours of work. */
function progressOf({ onProgress }: Job, log: Log): JobContext['progress'] {
  let hasWarned = false;
  return (fraction) => {
    const rounded = typeof fraction === 'number' ? Math.round(fraction * 10_000) / 10_000 : NaN;
    if (rounded >= 0 && rounded <= 1) onProgress(rounded);
    else if (!hasWarned) {
      hasWarned = true;
      log.warn(`ignoring progress(${rounded}). Pass a number from 0 to 1`);
    }
  };
}

function leave(run: Run): void {
  run.hasEnded = true;
  run.overtime?.abort();
  run.session?.end();
  run.deadline.leave();
}

/** Returns the hold that a handler's error requests for the message's group. Returns undefined if it requests none or the message has no group. */
export const holdOf = ({ placement }: Message, error: unknown): GroupHold | undefined =>
  placement?.group ? groupHoldOf(error) : undefined;

/** Returns undefined unless the error is an `Unavailable`. */
export function refusalOf({ placement, content }: Message, error: unknown): Refusal | undefined {
  const service = unavailableService(error);
  if (service === undefined) return undefined;
  const unavailable = (content && 'kind' in content ? content.mask?.(service) : undefined) ?? service;
  return groupHoldOf(error) ? { unavailable, holds: placement?.group ? 'group' : 'message' } : { unavailable };
}

export const attemptOf = (message: Message, outcome: Outcome, durationMs?: number, turn?: number): Attempt => ({
  message,
  outcome,
  endedAt: dateOf(Date.now()),
  durationMs,
  turn,
});
const dateOf = rememberingLast((time: number) => new Date(time));
