// Exports the letters of other programs by the queue in which they died. We keep their dead-letter queues empty, so these gauges replace
// the queue lengths on which teams had their alerts.
import type { Registry } from 'prom-client';
import { countLettersByQueue } from '../../../desk/store/queue-counts.ts';
import { readQueueAddresses } from '../../../desk/teams/addresses.ts';
import { namesOfForeign } from '../../../messages/message-kind.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { createMeters } from '../../../runtime/meters.ts';
import { logFailure } from '../../../runtime/programming-errors.ts';
import { groupedBy } from '../by-kind.ts';
import { onScrape } from '../metrics.ts';
import type { Services } from '../services.ts';

/** A queue's name comes from the headers of a letter, so publishers could add any number of series. */
const MAX_QUEUES = 5_000;
const OTHER_QUEUES = { vhost: '', queue: '(other)' };
/** How long a queue without letters reads 0 before its series end, in milliseconds. Temporary queues would otherwise pile up. */
const ZERO_FOR = 86_400_000;

interface Series {
  labels: { vhost: string; queue: string; team?: string };
  dead: number;
  retrying: number;
  /** The dead and retrying letters that have a known cause. The other fields leave them out. */
  known: number;
  /** In epoch milliseconds, like `seenAt`. Infinity if no letter is dead. */
  firstDiedAt: number;
  /** When the queue last had letters. */
  seenAt: number;
}

const keyOf = ({ labels }: Series): string => JSON.stringify([labels.vhost, labels.queue, labels.team]);
const sizeOf = ({ dead, retrying, known }: Series): number => dead + retrying + known;

const add = (one: Series, other: Series): Series => ({
  labels: one.labels,
  dead: one.dead + other.dead,
  retrying: one.retrying + other.retrying,
  known: one.known + other.known,
  firstDiedAt: Math.min(one.firstDiedAt, other.firstDiedAt),
  seenAt: Math.max(one.seenAt, other.seenAt),
});

/** Returns one series for each queue that has letters now, or had some lately. The smallest queues beyond the limit share one. */
export function nextSeries(before: readonly Series[], found: readonly Series[], now: number): Series[] {
  const emptied = before
    .filter(({ seenAt }) => now - seenAt < ZERO_FOR)
    .map((one) => ({ ...one, dead: 0, retrying: 0, known: 0, firstDiedAt: Infinity }));
  const merge = (all: readonly Series[]) => groupedBy(all, keyOf).map(([, same]) => same.reduce(add));
  const ranked = merge([...emptied, ...found]).toSorted((a, b) => sizeOf(b) - sizeOf(a));
  return merge(ranked.map((one, n) => (n < MAX_QUEUES ? one : { ...one, labels: OTHER_QUEUES })));
}

/** Registers the gauges, which refresh on a scrape. They keep their counts while the destination is unavailable, so no alert resolves. */
export function exportQueues(
  services: Pick<Services, 'kinds' | 'deskPool' | 'logger' | 'guard'> & { registry: Registry },
): void {
  const { kinds, deskPool: pool, logger, guard } = services;
  const meters = createMeters(services.registry);
  const gauge = (name: string, help: string) => meters.gauge(name, help, 'vhost', 'queue', 'team');
  const gauges = {
    dead: gauge(
      'storefront_queue_dead_letters',
      'Letters that died in a queue of another program, and wait for an operator. Once a queue has no letters, it reads 0 for a day or until a restart. A queue has a series for each team that owns it, or one without that label.',
    ),
    retrying: gauge(
      'storefront_queue_retrying_letters',
      'Letters that died in a queue of another program, and wait for an automatic retry or for its outcome.',
    ),
    known: gauge(
      'storefront_queue_known_letters',
      'Dead and retrying letters of a queue that have a known cause, if it has any. The other gauges of the queue leave them out.',
    ),
    oldest: gauge(
      'storefront_queue_oldest_dead_letter_seconds',
      'How long the oldest dead letter of a queue has been dead, or 0.',
    ),
  };

  let series: Series[] = [];
  async function read(): Promise<void> {
    const { foreignKinds, addressOf } = await readQueueAddresses(pool, kinds);
    const counts = await countLettersByQueue(pool, foreignKinds);
    const now = Date.now();
    const { teamsOf } = await guard.readOwnership();
    const found = counts.flatMap(({ queue, kind, isKnown, dead, retrying, firstDiedAt }): Series[] => {
      const { name, virtualHost } = addressOf(queue, [kind]);
      const teams = teamsOf(queue);
      const values = isKnown
        ? { dead: 0, retrying: 0, known: dead + retrying, firstDiedAt: Infinity, seenAt: now }
        : { dead, retrying, known: 0, firstDiedAt: firstDiedAt?.getTime() ?? Infinity, seenAt: now };
      const labels = { vhost: virtualHost, queue: name };
      if (teams.length === 0) return [{ labels, ...values }];
      return teams.map((team) => ({ labels: { ...labels, team }, ...values }));
    });
    series = nextSeries(series, found, now);
  }
  // The counts take longer with many letters, so scrapes share them for up to 30 seconds.
  const readShared = shareReading(read, (took) => Math.min(20 * took, 30_000));

  onScrape(Object.values(gauges), async () => {
    if (namesOfForeign(kinds).length === 0) return;
    await readShared().catch((err: unknown) =>
      logFailure(logger, { err }, 'the letters of the queues could not be counted'),
    );
    for (const one of Object.values(gauges)) one.reset();
    for (const { labels, dead, retrying, known, firstDiedAt } of series) {
      gauges.dead.set(labels, dead);
      gauges.retrying.set(labels, retrying);
      if (known > 0) gauges.known.set(labels, known);
      gauges.oldest.set(labels, Math.max(0, Date.now() - firstDiedAt) / 1000);
    }
  });
}
