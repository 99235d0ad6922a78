// Cuts the balance down to some dead-letter queues. Their counts are exact even under load, so they need nothing else to be judged.
import { sumOf } from '../by-kind.ts';
import type { Balance } from './schema.ts';
import { judgeBalance, waitsFor } from './verdict.ts';

const NONE = {
  state: 'ok',
  text: 'There is nothing to check here, because the balance counts by dead-letter queue, and none belongs to these queues alone.',
} as const;

export function balanceOfSources(whole: Balance, names: ReadonlySet<string>): Balance {
  const own = whole.sources.filter(({ source }) => names.has(source));
  const received = own.flatMap((one) => one.received ?? []);
  const retries = sumOf(received, 'waiting');
  const quiet = retries === 0 && received.every(({ queues }) => queues.every((one) => !one.backlog && !waitsFor(one)));
  const isOff = own.some(({ verdict }) => verdict === 'unaccounted' || verdict === 'stopped');
  const isKnown = quiet && own.length > 0 && own.every(({ reachable }) => reachable);
  const part = {
    as_of: whole.as_of,
    quiet,
    balanced: isOff || whole.lost !== undefined ? false : isKnown || null,
    // The text for the whole desk names the queues that have lost letters.
    ...(whole.lost !== undefined && { lost: 'the database has gone back in time' }),
    sources: own.map((one) => ({ ...one, difference: quiet ? one.in_flight : null })),
    unknown: { dead: 0, discarded: 0 },
    broker: false,
    queues: { primary_queue: 0, in_hand: 0, dlq_queue: 0, retries },
  };
  return { ...part, verdict: own.length === 0 && part.balanced === null ? NONE : judgeBalance(part) };
}
