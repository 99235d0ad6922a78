// Finds out why a letter died, and in which queue, from the records of the broker and of its service.
import type { Route } from '../letter.ts';
import { fieldsOf } from '../../messages/body.ts';
import { describeDeath } from '../../messages/foreign-death.ts';
import { waysOutOf } from '../../rabbitmq/dead-lettering.ts';
import { isServed } from '../../rabbitmq/hazards/hazard.ts';
import { deadLetterRouteOf } from '../../rabbitmq/routing.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { firstAnswer, frameworksOf, isDelayQueue } from '../frameworks/all.ts';
import type { FailedMessage, Headers, Report } from '../frameworks/framework.ts';
import { asksForRetry, errorOfHeader, handmade } from '../frameworks/handmade.ts';
import { textOf, textsOf } from '../frameworks/values.ts';
import { inferQueue, mayBeLive, routeAfterDelay } from './inference.ts';

export interface Death extends Omit<Route, 'queue'> {
  message: string;
  stack?: string | undefined;
  /** The queue where processing failed. */
  queue?: string | undefined;
  /** Set if no header names that queue, but the survey allows only one. Lists and filters use it, and each send infers it again. */
  inferredQueue?: string | undefined;
  /** Set if several queues are possible. Their services may each have parked the same message. */
  isAmbiguous?: boolean;
  /**
   * Whether the service itself has published the message to the dead-letter queue. A parked message may lack any of its original headers
   * and properties.
   */
  isParked: boolean;
  /** The original `expiration` property, which the broker removes when it dead-letters a message. */
  expiration?: string | undefined;
  /** True if the headers include a timestamp, so that repeated failures of the same message can be told apart. */
  hasTime: boolean;
  /** When it last died, if the broker or a framework has recorded that. */
  diedAt?: Date | undefined;
  /**
   * The broker's reason for the last death, such as `rejected`. A parked message that asks for our retries also counts as `rejected`. The
   * reason is `reported` if the service has given up, and `copied` if its framework has published a copy before rejecting it.
   */
  last?: string | undefined;
  /** The reason for the death in `queue`. It differs from `last` if the message has since expired in a delay queue. */
  how?: string | undefined;
}

export interface DeathOptions {
  /** The header that holds the error message, if configured. */
  errorHeader?: string | undefined;
  survey?: Survey | undefined;
  /** Set outside the virtual host of the URL, so that queues of the same name have different causes. */
  virtualHost?: string | undefined;
}

/** Returns what a framework has recorded about the failure, if that includes an error. */
export function frameworkReportOf(message: FailedMessage): Report | undefined {
  if (message.wrapper) return message.wrapper.report;
  return firstAnswer(frameworksOf(message), (framework) => {
    const report = framework === handmade ? undefined : framework.reportOf?.(message);
    return report?.error === undefined ? undefined : report;
  });
}

/** A header such as `error` may come from the publisher. So a name without the prefix `x-` only counts if the service has parked the message. */
function handmadeReportOf(message: FailedMessage, isParked: boolean): Report {
  const all = Object.entries(message.headers);
  const headers = isParked ? message.headers : Object.fromEntries(all.filter(([name]) => /^x/i.test(name)));
  const { error, stack, ...route } = firstAnswer([handmade], () => handmade.reportOf({ headers })) ?? {};
  return { error, stack, ...(isParked && route) };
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

/** The broker's record of the last time that it has dead-lettered the message. */
export const lastDeathOf = (headers: Headers): Headers | undefined => entriesOf(headers)[0];

/** The broker records whole seconds, so our own clock is more exact for a death within this many milliseconds. */
const JUST_NOW = 2_000;

function timeOf(report: Report, entry: Headers | undefined, entries: readonly Headers[]): Date | undefined {
  // The broker does not update an entry's time when the message dies there again, so we only trust an entry with a count of 1.
  const recorded = [entry, entries[0]].find((one) => one && Number(textOf(one.count) ?? 1) <= 1);
  const time = report.time ?? Date.parse(textOf(recorded?.time) ?? '');
  return time > 0 && time < Date.now() - JUST_NOW ? new Date(time) : undefined;
}

/** Whether the death in this `x-death` entry leads to the queue from which we have read the message. Undefined if we cannot tell. */
function leadsHere({ queue: name }: Headers, { queue: here }: FailedMessage, survey: Survey | undefined) {
  const queue = survey?.queues.get(String(name));
  if (!survey || !queue?.deadLettering) return undefined;
  const ways = waysOutOf(survey, queue);
  if (ways.some(({ route }) => route !== 'unknown' && route.includes(here))) return true;
  return ways.some(({ route }) => route === 'unknown' || route.length === 0) ? undefined : false;
}

/** Whether a message that expires in this queue goes on to a service. */
function isDelay(entry: Headers, message: FailedMessage, survey: Survey | undefined): boolean {
  const name = String(entry.queue);
  if (isDelayQueue(name)) return true;
  const queue = survey?.queues.get(name);
  if (!survey || !queue || isServed(queue)) return false;
  const route = deadLetterRouteOf(survey, queue, { keys: textsOf(entry['routing-keys']) }, 'expired');
  if (route === 'unknown' || route.includes(message.queue)) return false;
  return route.some((next) => isServed(survey.queues.get(next)) || survey.queues.get(next)?.deadLettering);
}

/**
 * Whether the service has parked the message. The header `x-death` does not rule that out, because services copy it when they publish a
 * message again.
 */
function wasParked(message: FailedMessage, latest: Headers | undefined, { errorHeader = '', survey }: DeathOptions) {
  if (!latest || asksForRetry(message.headers)) return true;
  const hasError = () => errorHeader in message.headers || handmadeReportOf(message, true).error !== undefined;
  if (latest.reason !== 'expired') return hasError() && leadsHere(latest, message, survey) === false;
  return isDelay(latest, message, survey) || (hasError() && leadsHere(latest, message, survey) !== true);
}

/**
 * Whether the message expired or overflowed before its service read it. Any error in it then comes from its publisher, or from an earlier
 * attempt.
 */
function hasDiedUnread(
  report: Report,
  latest: Headers | undefined,
  message: FailedMessage,
  survey: Survey | undefined,
) {
  if (!latest || isGivenUp(latest) || (report.queue ?? latest.queue) !== latest.queue) return false;
  return !isDelay(latest, message, survey) && leadsHere(latest, message, survey) === true;
}

/** Works out why and in which queue a message died. Never throws. */
export function deathOf(message: FailedMessage, options: DeathOptions = {}): Death {
  const { headers } = message;
  const { errorHeader, survey } = options;
  const entries = entriesOf(headers);
  const [latest] = entries;
  const isRejected = latest?.reason === 'rejected';
  const meaning = isRejected ? firstAnswer(frameworksOf(message), (one) => one.rejectionOf?.(message)) : undefined;
  const recorded = frameworkReportOf(message);
  const ofFramework = recorded && !hasDiedUnread(recorded, latest, message, survey) ? recorded : undefined;
  const isParked = meaning === undefined && (ofFramework !== undefined || wasParked(message, latest, options));
  // The error of an earlier attempt does not explain why a message has expired or overflowed its queue.
  const found = ofFramework ?? (isParked || isGivenUp(latest ?? {}) ? handmadeReportOf(message, isParked) : {});
  const configured = errorHeader === undefined ? undefined : errorOfHeader(headers[errorHeader]);
  const report: Report = configured?.error === undefined ? found : { ...found, ...configured };

  // Retry delays work by letting a message expire in a queue with no consumers. Don't mistake that queue for the one where it failed.
  const candidates = entries.filter(({ queue }) => report.queue === undefined || queue === report.queue);
  const entry = candidates.find(isGivenUp) ?? (isParked ? undefined : candidates[0]);
  const hasExpired = entry?.reason === 'expired';
  const route =
    routeIn(report, entry) ??
    (latest && report.queue === undefined ? routeAfterDelay(addressIn(latest), survey) : undefined);
  const queue = report.queue ?? textOf(entry?.queue);
  const hasGivenUp = meaning === 'given up' || (isParked && (report.error !== undefined || (latest && !entry)));
  const ofService = asksForRetry(headers) ? 'rejected' : hasGivenUp ? 'reported' : undefined;
  const how = ofService ?? textOf(entry?.reason);
  const inference = queue === undefined && survey ? inferQueue(message, route ?? {}, survey) : undefined;
  return {
    message: report.error ?? (entry ? describeDeath(entry, options.virtualHost) : unexplained(options)),
    stack: report.stack,
    queue,
    inferredQueue: inference?.queue && !mayBeLive(message, { ...route, how }, survey) ? inference.queue : undefined,
    isAmbiguous: inference !== undefined && inference.candidates.length > 1,
    isParked,
    basis: hasExpired ? 'expiry' : entry ? 'named' : (report.basis ?? 'named'),
    routingKey: route?.routingKey,
    exchange: route?.exchange,
    // A letter that release 1.3.0 has sent back may still wait in RabbitMQ. It has `x-original-CC` instead of `CC`.
    cc: [...new Set([...(addressIn(entry ?? {}).cc ?? []), ...textsOf(headers.CC ?? headers['x-original-CC'])])],
    // If the message died by expiring, drop its expiration: the operator who redrives it wants it processed anyway.
    expiration: hasExpired ? undefined : textOf(entry?.['original-expiration']),
    hasTime: entries.length > 0 || report.time !== undefined,
    diedAt: timeOf(report, entry, entries),
    last: meaning === 'copied' ? meaning : (ofService ?? textOf(latest?.reason)),
    how,
  };
}

/** Returns the route by which the message had reached the queue of an `x-death` entry. */
function addressIn(entry: Headers): Omit<Route, 'queue'> & { queue: string | undefined } {
  const [routingKey, ...cc] = textsOf(entry['routing-keys']);
  return { queue: textOf(entry.queue), exchange: textOf(entry.exchange), routingKey, cc };
}

const routeIn = (report: Report, entry: Headers | undefined): Pick<Route, 'exchange' | 'routingKey'> | undefined =>
  report.routingKey === undefined ? entry && addressIn(entry) : report;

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
