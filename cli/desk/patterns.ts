// Checks the patterns in the flags of `desk`. We refuse a pattern that has never matched, because it is probably a typo. One that has
// matched before only gets a warning, so that one team's deleted queue does not stop the desk for all others.
import { destinationIn } from '../../config/database.ts';
import {
  type FlagPattern,
  noteMatchedPatterns,
  readMatchedPatterns,
  readQueuesOfLetters,
} from '../../desk/store/matched-patterns.ts';
import type { Pool } from '../../db/pool.ts';
import { matchesQueue } from '../../messages/virtual-hosts.ts';
import { brokerIn, homeOf, withDatabase } from '../../desk/plan/look.ts';
import { findUnmatched, type QueuePatterns } from '../../desk/plan/read.ts';
import { matchesNothing } from '../../desk/plan/matches.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { Host } from '../../runtime/lifecycle.ts';
import { fits } from '../../runtime/wildcards.ts';
import type { DeskFlags } from './flags.ts';
import { settingsIn } from './settings.ts';
import { plain } from '../api-client/text.ts';

const patternsOf = ({ deadLetterQueues, services, left }: QueuePatterns): FlagPattern[] => [
  ...deadLetterQueues.map((pattern) => ({ flag: '--take' as const, pattern })),
  ...services.map((pattern) => ({ flag: '--no-retry' as const, pattern })),
  ...left.map((pattern) => ({ flag: '--leave' as const, pattern })),
];

const isAmong = (patterns: readonly FlagPattern[], { flag, pattern }: FlagPattern): boolean =>
  patterns.some((one) => one.flag === flag && one.pattern === pattern);

const TYPOS: Record<FlagPattern['flag'], (pattern: string) => string> = {
  '--take': matchesNothing,
  '--no-retry': (pattern) =>
    `the pattern ${JSON.stringify(pattern)} matches no queue of a service. Name the queue in which the messages die, and not its dead-letter queue`,
  '--leave': (pattern) =>
    `the pattern ${JSON.stringify(pattern)} matches no dead-letter queue. Name the queue that holds the failed messages, or write '*@NAME' for a virtual host`,
};
const describeTypo = ({ flag, pattern }: FlagPattern): string => `${flag}: ${TYPOS[flag](pattern)}`;

const describeRetired = ({ flag, pattern }: FlagPattern): string =>
  `${flag}: the pattern ${JSON.stringify(pattern)} no longer matches a queue. If that queue is gone for good, remove the flag`;

/** Returns a pattern that has never matched. The stored letters also count, because they can be older than the record of matches. */
async function findTypo(pool: Pool, unmatched: readonly FlagPattern[], home: string): Promise<FlagPattern | undefined> {
  const matched = await readMatchedPatterns(pool);
  const unknown = unmatched.filter((one) => !isAmong(matched, one));
  if (unknown.length === 0) return undefined;
  const queues = await readQueuesOfLetters(pool);
  // The shown name of a queue in another virtual host ends with that host.
  const matches = (pattern: string, name: string) =>
    matchesQueue(pattern, { name, virtualHost: home }) || fits(`${pattern}@*`.split('*'), name);
  return unknown.find(({ flag, pattern }) =>
    flag !== '--no-retry'
      ? !queues.some(({ takenFrom }) => matches(pattern, takenFrom))
      : !queues.some(({ takenFrom, diedIn }) => diedIn !== takenFrom && matches(pattern, diedIn)),
  );
}

export interface CheckedPatterns {
  matched: FlagPattern[];
  /** One warning for each pattern that has matched before, but no longer does. */
  warnings: string[];
}

/**
 * Rejects with a `ConfigurationError` if a pattern has never matched. With a typo in `--no-retry`, we would retry messages that must not
 * run twice. With one in `--leave`, we would take a queue that is not for us.
 */
export async function checkPatterns(
  { take = [], noRetry = [], leave = [], vhost }: DeskFlags,
  env: NodeJS.ProcessEnv,
): Promise<CheckedPatterns> {
  const settings = settingsIn(env);
  const patterns = { deadLetterQueues: take.filter((pattern) => pattern !== '*'), services: noRetry, left: leave };
  const found = await findUnmatched(settings, patterns, vhost);
  if (!found) return { matched: [], warnings: [] };
  const unmatched = patternsOf(found);
  const url = destinationIn(settings);
  const typo =
    url === undefined || unmatched.length === 0
      ? unmatched[0]
      : await withDatabase(url, 'desk: checking', (pool) => findTypo(pool, unmatched, homeOf(brokerIn(settings))));
  if (typo) throw new ConfigurationError(plain(describeTypo(typo)));
  return {
    matched: patternsOf(patterns).filter((one) => !isAmong(unmatched, one)),
    warnings: unmatched.map((one) => plain(describeRetired(one))),
  };
}

/** Stores the matches in the background, because the consumer may still have to migrate the database. */
export function rememberMatches(url: string, matched: readonly FlagPattern[], { closers, logger }: Host): void {
  if (matched.length === 0) return;
  const stopping = new AbortController();
  const store = () => withDatabase(url, 'desk: storing patterns', (pool) => noteMatchedPatterns(pool, matched));
  const onFailure = (err: unknown) => logger.debug({ err }, 'storing the matched patterns failed and will be retried');
  const storing = retry(store, { stop: stopping.signal, onFailure }).catch(onFailure);
  closers.push('matched patterns', async () => {
    stopping.abort();
    await storing;
  });
}
