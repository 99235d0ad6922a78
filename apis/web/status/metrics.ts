import type { Registry } from 'prom-client';
import { createMeters, UNKNOWN_KIND } from '../../../runtime/meters.ts';
import { onScrape } from '../metrics.ts';
import type { Services } from '../services.ts';
import { factsOfKinds, type KindReads } from './kinds.ts';

const STATES = ['backlog', 'retries', 'scheduled', 'blocked', 'in_waits', 'stored', 'dead', 'discarded'] as const;
/** These overlap with `backlog` and `retries`, so a sum over one gauge would count them twice. */
const UNFINISHED = ['waiting', 'running', 'retrying'] as const;

/** Registers the per-kind gauges, which refresh on every scrape. No series are exported while the destination is unavailable. */
export function exportKinds(
  services: Pick<Services, 'kinds' | 'lanes'> & { registry: Registry },
  read: () => Promise<KindReads>,
): void {
  const { gauge } = createMeters(services.registry);
  const gauges = {
    messages: gauge(
      'storefront_kind_messages',
      `Messages by kind and state (${STATES.join(', ')}). All web processes report the same totals.`,
      'kind',
      'state',
    ),
    unfinished: gauge(
      'storefront_kind_unfinished_messages',
      'Messages that are waiting, running or retrying, including those in the broker.',
      'kind',
      'state',
    ),
    oldest: gauge(
      'storefront_kind_oldest_waiting_seconds',
      'How long the oldest message of the backlog has been waiting, or 0.',
      'kind',
      'lane',
    ),
    queued: gauge(
      'storefront_kind_lane_queued_deliveries',
      'Ready deliveries in the lane of a kind. Kinds that share a lane report the same number.',
      'kind',
      'lane',
    ),
  };
  onScrape(Object.values(gauges), async () => {
    const reads = await read().catch(() => undefined);
    for (const one of Object.values(gauges)) one.reset();
    for (const facts of reads ? factsOfKinds(reads, services).kinds : []) {
      const { lane, oldest_waiting_at: since } = facts;
      const kind = facts.configured ? facts.kind : UNKNOWN_KIND;
      for (const state of STATES) gauges.messages.inc({ kind, state }, facts[state]);
      for (const state of UNFINISHED) gauges.unfinished.inc({ kind, state }, facts[state]);
      if (!lane) continue;
      const seconds = since === null ? 0 : Math.max(0, Date.now() - Date.parse(since)) / 1000;
      gauges.oldest.set({ kind, lane: lane.name }, seconds);
      if (lane.queued !== null) gauges.queued.set({ kind, lane: lane.name }, lane.queued);
    }
  });
}
