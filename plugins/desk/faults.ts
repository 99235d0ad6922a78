// Validates the arguments of `deadLettersOf`.
import { fieldsOf } from '../../messages/body.ts';
import { LONGEST_DELAY } from '../../messages/failure.ts';
import { faultOfLink } from '../../desk/fields/links.ts';
import { faultOfRetries } from '../../messages/retries.ts';
import { faultsOfQueuePatterns } from '../../messages/teams.ts';
import { parseDuration } from '../../runtime/configuration.ts';
import { faultOfOptions, optionsOf } from '../../runtime/options.ts';
import type { DeadLettersOptions } from './options.ts';

const OPTIONS = optionsOf<DeadLettersOptions>({
  ...{ name: 1, aliases: 1, url: 1, source: 1, patterns: 1, virtualHosts: 1, leave: 1 },
  ...{ errorHeader: 1, returnTo: 1, watch: 1, retries: 1, retriesByQueue: 1, keep: 1, hide: 1, decode: 1, links: 1 },
});

export const isText = (value: unknown): value is string => typeof value === 'string' && value !== '';
const isList = (value: unknown): boolean => Array.isArray(value) && value.length > 0 && value.every(isText);
const isRecord = (value: unknown): boolean => fieldsOf(value) === value && !Array.isArray(value);

export function faultOf(queue: unknown, options: DeadLettersOptions): string | undefined {
  if (!isText(queue)) return 'queue must be the name of a dead-letter queue';
  const fault = faultOfOptions('options', options, OPTIONS);
  if (fault !== undefined) return fault;
  const {
    name,
    errorHeader,
    returnTo,
    retries,
    retriesByQueue,
    patterns,
    virtualHosts,
    leave,
    decode,
    links,
    watch = '0s',
  } = options;
  const ofRetries = retries === undefined ? undefined : faultOfRetries(retries);
  if (ofRetries !== undefined)
    return `${ofRetries}. For example: retries: { attempts: 4, delays: ['10s', '1m', '10m'] }`;
  const ofQueues = retriesByQueue === undefined ? undefined : faultOfRetriesByQueue(retriesByQueue);
  if (ofQueues !== undefined) return ofQueues;
  if (patterns !== undefined && !isList(patterns)) return `patterns must be a list such as ['*.dlq']`;
  if (virtualHosts !== undefined && !isList(virtualHosts)) return `virtualHosts must be a list such as ['*']`;
  if (virtualHosts && !patterns)
    return `virtualHosts needs patterns, which can also be exact names, as in ['billing.dlq']`;
  const [ofLeave] = leave === undefined ? [] : faultsOfQueuePatterns(leave, 'leave');
  if (ofLeave !== undefined) return ofLeave;
  if (leave && !patterns) return 'leave needs patterns, because it keeps queues out of those';
  if (patterns && options.source !== undefined)
    return 'source needs a single queue, because each queue is a separate source';
  if (name !== undefined && !isText(name)) return 'name must be a string';
  if (errorHeader !== undefined && !isText(errorHeader)) return 'errorHeader must be the name of a header';
  if (returnTo !== undefined && !isText(returnTo) && typeof returnTo !== 'function')
    return 'returnTo must be the name of a queue, or a function that returns one';
  if (returnTo === queue) return 'returnTo must be the queue of the consumer, not the dead-letter queue';
  if (decode !== undefined && typeof decode !== 'function') return 'decode must be a function';
  const ofLinks = links === undefined ? undefined : faultOfLinks(links);
  if (ofLinks !== undefined) return ofLinks;
  try {
    return parseDuration(watch) <= LONGEST_DELAY ? undefined : 'watch must not be longer than 49 days';
  } catch {
    return `watch must be a duration such as 10s or 5m, and not ${JSON.stringify(watch)}`;
  }
}

function faultOfLinks(links: unknown): string | undefined {
  if (!isRecord(links)) return `links must map names to URLs, as in { Logs: 'https://logs.example/?q={traceId}' }`;
  for (const [name, template] of Object.entries(fieldsOf(links))) {
    const fault = name.trim() === '' ? 'needs a name' : faultOfLink(template);
    if (fault !== undefined) return `the link ${JSON.stringify(name)} ${fault}`;
  }
  return undefined;
}

function faultOfRetriesByQueue(rules: NonNullable<DeadLettersOptions['retriesByQueue']>): string | undefined {
  const example = `For example: retriesByQueue: { 'payments.*': false, mail: { attempts: 10, delays: ['5m'] } }`;
  if (!isRecord(rules)) return `retriesByQueue must map patterns of queues to their retries. ${example}`;
  for (const [pattern, retries] of Object.entries(rules)) {
    if (retries === false && pattern !== '') continue;
    const fault =
      pattern === ''
        ? 'a pattern must not be empty'
        : isRecord(retries) && retries
          ? faultOfRetries(retries)
          : 'it needs retries, or false';
    if (fault !== undefined) return `retriesByQueue[${JSON.stringify(pattern)}]: ${fault}. ${example}`;
  }
  return undefined;
}
