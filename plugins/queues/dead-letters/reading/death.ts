// Reads a dead letter's headers to find out why it died, and in which queue.
import type { Route } from '../../../../db/destination/dead-letters/sent-back.ts';
import { fieldsOf } from '../../../../messages/body.ts';
import { taskOf } from '../frameworks/dramatiq.ts';
import { exceptionOf } from '../frameworks/symfony.ts';

type Headers = Readonly<Record<string, unknown>>;

export interface Death extends Omit<Route, 'queue'> {
  message: string;
  stack?: string | undefined;
  /** The queue where processing failed. */
  queue?: string | undefined;
  /** The original `expiration` property, which the broker removes when it dead-letters a message. */
  expiration?: string | undefined;
  /** True if the headers include a timestamp, so that repeated failures of the same message can be told apart. */
  hasTime: boolean;
  /** When it last died, if the broker or a framework has recorded that. */
  diedAt?: Date | undefined;
  /** The broker's reason for the last death, such as `rejected`, or `reported` if the service has given up and written its error. */
  last?: string | undefined;
  /** Like `last`, but for the death in `queue`, which a delay queue may have followed. */
  how?: string | undefined;
}

interface DeathOptions {
  /** The queue the dead letter was read from. */
  deadLetterQueue: string;
  /** The header that holds the error message, if configured. */
  errorHeader?: string | undefined;
  body?: Buffer;
}

/** The error that a consumer has reported in the headers. */
type Report = Partial<Record<'message' | 'stack' | 'queue' | 'exchange' | 'routingKey' | 'time', string | undefined>> &
  Pick<Route, 'basis'>;

const textOf = (value: unknown): string | undefined =>
  (typeof value === 'string' && value.trim() !== '') || typeof value === 'number' ? String(value) : undefined;

const joined = (...parts: unknown[]): string | undefined =>
  parts.flatMap((part) => textOf(part) ?? []).join(': ') || undefined;

/** Reads the headers in which Spring and many services record a message's route. They only name the queue if it came through the default exchange. */
export function recordedRouteOf(headers: Headers): Pick<Report, 'queue' | 'basis' | 'exchange' | 'routingKey'> {
  const valueOf = (pattern: RegExp) => Object.entries(headers).find(([name]) => pattern.test(name))?.[1];
  const [routingKey] = textsOf([valueOf(/^(x[-_])?original[-_]?routing[-_]?key$/i)]);
  const exchange = valueOf(/^(x[-_])?original[-_]?exchange$/i);
  return {
    queue: exchange === '' ? textOf(routingKey) : undefined,
    basis: 'routingKey',
    exchange: textOf(exchange),
    routingKey,
  };
}

/** Reads the headers of Spring's `RepublishMessageRecoverer`. */
function spring(headers: Headers): Report {
  const stack = textOf(headers['x-exception-stacktrace']);
  // Use the root cause, because the outermost exception is just Spring's wrapper.
  const root = stack && ([...stack.matchAll(/^Caused by: (.+)/gm)].at(-1)?.[1] ?? stack.split('\n', 1)[0]);
  const message = textOf(headers['x-exception-message']) ?? root;
  return message === undefined ? {} : { message, stack, ...recordedRouteOf(headers) };
}

/** MassTransit moves a failed message from `name` to `name_error`, or to `name_skipped` if no consumer handles its type. */
function massTransit(headers: Headers, deadLetterQueue: string): Report {
  const reason = textOf(headers['MT-Reason']);
  const address = textOf(headers['MT-Fault-InputAddress']);
  const skipped = reason === 'dead-letter' ? 'MassTransit skipped it, because no consumer handles its type' : undefined;
  const named = address && queueOfAddress(address);
  return {
    message: skipped ?? joined(headers['MT-Fault-ExceptionType'], headers['MT-Fault-Message']),
    stack: textOf(headers['MT-Fault-StackTrace']),
    basis: named ? 'named' : 'guess',
    queue: named ?? (reason && /^(.+)_(?:error|skipped)$/.exec(deadLetterQueue)?.[1]),
    time: textOf(headers['MT-Fault-Timestamp']),
  };
}

/** An address looks like `rabbitmq://host/vhost/queue?bind=true`. */
function queueOfAddress(address: string): string | undefined {
  try {
    return textOf(decodeURIComponent(new URL(address).pathname.split('/').at(-1) ?? ''));
  } catch {
    return undefined;
  }
}

const nServiceBus = (headers: Headers): Report => ({
  message: joined(headers['NServiceBus.ExceptionInfo.ExceptionType'], headers['NServiceBus.ExceptionInfo.Message']),
  stack: textOf(headers['NServiceBus.ExceptionInfo.StackTrace']),
  queue: textOf(headers['NServiceBus.FailedQ']),
  time: textOf(headers['NServiceBus.TimeOfFailure']),
});

function rascal(headers: Headers): Report {
  const { error, originalQueue, originalExchange, originalRoutingKey } = fieldsOf(headers.rascal);
  const { code, message } = fieldsOf(error);
  return {
    message: joined(code, message),
    queue: textOf(originalQueue),
    exchange: textOf(originalExchange),
    routingKey: textOf(originalRoutingKey),
  };
}

const frameworkReportOf = (headers: Headers, deadLetterQueue = ''): Report | undefined =>
  [spring(headers), massTransit(headers, deadLetterQueue), nServiceBus(headers), rascal(headers)].find(
    ({ message }) => message !== undefined,
  );

export const hasFrameworkError = (headers: Headers): boolean => frameworkReportOf(headers) !== undefined;

export const isNamedByFramework = (headers: Headers): boolean => frameworkReportOf(headers)?.queue !== undefined;

function reportOf(headers: Headers, { deadLetterQueue, errorHeader, body }: DeathOptions): Report {
  const report = frameworkReportOf(headers, deadLetterQueue) ?? { message: joined(...exceptionOf(headers, body)) };
  const value = (errorHeader && headers[errorHeader]) ?? taskOf(body)?.options.traceback;
  const named = textOf(typeof value === 'object' && value !== null ? JSON.stringify(value) : value)?.trim();
  if (named === undefined) return report;
  const lines = named.split(/\r?\n/);
  if (lines.length === 1) return { ...report, message: named };
  // Python prints the error message after the stack trace. Other languages print it first.
  return { ...report, message: named.startsWith('Traceback') ? lines.at(-1) : lines[0], stack: named };
}

/** Returns the `x-death` entries, newest first. There is one per (queue, reason) pair. */
function entriesOf(headers: Headers): Record<string, unknown>[] {
  const entries = headers['x-death'];
  return Array.isArray(entries) ? entries.map(fieldsOf).filter(({ queue }) => textOf(queue)) : [];
}

const isGivenUp = ({ reason }: Record<string, unknown>): boolean =>
  reason === 'rejected' || reason === 'delivery_limit';

/** How the broker has last dead-lettered the message from this queue, if it has. */
export function deadLetteringOf(headers: Headers, queue: string): 'rejected' | 'expired' | undefined {
  const entry = entriesOf(headers).find((one) => one.queue === queue);
  return entry && (entry.reason === 'expired' ? 'expired' : 'rejected');
}

/** The queue from which the broker has last dead-lettered the message. */
export const lastDeathIn = (headers: Headers): string | undefined => textOf(entriesOf(headers)[0]?.queue);

/** The broker records whole seconds, so our own clock is more exact for a death within this many milliseconds. */
const JUST_NOW = 2_000;

function timeOf(report: Report, entry: Headers | undefined, entries: readonly Headers[]): Date | undefined {
  // An entry keeps the time of its first death, so it does not say when a repeated one happened.
  const recorded = [entry, entries[0]].find((one) => one && Number(textOf(one.count) ?? 1) <= 1);
  // NServiceBus writes 2027-01-04 09:30:00:123456 Z.
  const reported = Date.parse(report.time?.replace(/^(\S+) ([\d:]{8}):(\d+) Z$/, '$1T$2.$3Z') ?? '');
  const time = reported || Date.parse(textOf(recorded?.time) ?? '');
  return time > 0 && time < Date.now() - JUST_NOW ? new Date(time) : undefined;
}

function describe({ reason, queue }: Record<string, unknown>): string {
  const where = `queue ${String(queue)}`;
  if (reason === 'rejected') return `a consumer of ${where} rejected it`;
  if (reason === 'delivery_limit') return `it exceeded the delivery limit of ${where}`;
  if (reason === 'expired') return `it expired in ${where}`;
  if (reason === 'maxlen') return `it was dropped because ${where} was full`;
  return `it was dead-lettered in ${where}`;
}

const textsOf = (list: unknown): string[] => (Array.isArray(list) ? list.filter((one) => typeof one === 'string') : []);

/** Works out why and in which queue a message died. The headers must have been converted by `plainHeaders`. Never throws. */
export function deathOf(headers: Headers, options: DeathOptions): Death {
  const entries = entriesOf(headers);
  const report = reportOf(headers, options);
  // Retry delays work by letting a message expire in a queue with no consumers. Don't mistake that queue for the one where it failed.
  const candidates = entries.filter(({ queue }) => report.queue === undefined || queue === report.queue);
  const entry = candidates.find(isGivenUp) ?? (report.message === undefined ? candidates[0] : undefined);
  const [key, ...moreKeys] = textsOf(entry?.['routing-keys']);
  const hasExpired = entry?.reason === 'expired';
  return {
    message: report.message ?? (entry ? describe(entry) : unexplained(options)),
    stack: report.stack,
    queue: report.queue ?? textOf(entry?.queue),
    basis: hasExpired ? 'expiry' : entry ? 'named' : (report.basis ?? 'named'),
    routingKey: report.routingKey ?? key,
    exchange: report.routingKey === undefined ? textOf(entry?.exchange) : report.exchange,
    // Release 1.3.0 renamed `CC` to `x-original-CC` when sending a dead letter back.
    cc: [...new Set([...moreKeys, ...textsOf(headers.CC ?? headers['x-original-CC'])])],
    // If the message died by expiring, drop its expiration: the operator who redrives it wants it processed anyway.
    expiration: hasExpired ? undefined : textOf(entry?.['original-expiration']),
    hasTime: entries.length > 0 || report.time !== undefined,
    diedAt: timeOf(report, entry, entries),
    last: report.message === undefined ? textOf(entries[0]?.reason) : 'reported',
    how: report.message === undefined ? textOf(entry?.reason) : 'reported',
  };
}

/** Decides where to send a dead letter that failed again after a redrive. Reuses that redrive's route, unless the new headers name the queue. */
export function routeAfter(sent: Route, { queue, basis, routingKey, exchange, cc }: Death): Route {
  const known = { ...sent, basis: sent.basis ?? 'named' };
  if (queue === undefined || basis !== 'named') return known;
  return queue === sent.queue && routingKey === undefined
    ? { ...known, basis }
    : { queue, basis, routingKey, exchange, cc };
}

const unexplained = ({ errorHeader }: DeathOptions): string =>
  errorHeader === undefined
    ? 'its headers do not say why it died'
    : `it has no header ${errorHeader}, and its other headers do not say why it died`;
