import { collectDefaultMetrics, Counter, Gauge, Histogram, type Metric, Registry } from 'prom-client';

/**
 * Creates a registry. `labels` are added to every metric. It has the default Node.js metrics unless the process belongs to an application,
 * because their collectors cannot be stopped.
 */
export function createMetricsRegistry(labels: Record<string, string> = {}, { isEmbedded = false } = {}): Registry {
  const registry = new Registry();
  registry.setDefaultLabels(labels);
  if (!isEmbedded) collectDefaultMetrics({ register: registry });
  return registry;
}

/** The label of all kinds that the config lacks. Their names come from messages, so there may be any number of them. */
export const UNKNOWN_KIND = '(unknown)';

/** Returns functions that create metrics in this registry. */
export const createMeters = (registry: Registry) => {
  const registers = [registry];
  return {
    counter: <Label extends string = never>(name: string, help: string, ...labelNames: Label[]) =>
      new Counter<Label>({ name, help, labelNames, registers }),
    gauge: <Label extends string = never>(name: string, help: string, ...labelNames: Label[]) =>
      new Gauge<Label>({ name, help, labelNames, registers }),
    histogram: <Label extends string = never>(name: string, help: string, buckets: number[], ...labelNames: Label[]) =>
      new Histogram<Label>({ name, help, buckets, labelNames, registers }),
    /**
     * A histogram without labels, cheap enough to observe every message. `Histogram` allocates 300 bytes for each value, and this one allocates nothing.
     */
    tally: (name: string, help: string, buckets: readonly number[]) => {
      const tally = new Tally(name, help, buckets);
      // The registry accepts every object with these members.
      registry.registerMetric(tally as unknown as Metric);
      return tally;
    },
  };
};

class Tally {
  readonly type = 'histogram';
  readonly name: string;
  private readonly help: string;
  private readonly buckets: { limit: number; count: number }[];
  private sum = 0;

  constructor(name: string, help: string, limits: readonly number[]) {
    this.name = name;
    this.help = help;
    this.buckets = [...limits, Infinity].map((limit) => ({ limit, count: 0 }));
  }

  observe(value: number): void {
    this.sum += value;
    for (const bucket of this.buckets) if (value <= bucket.limit) bucket.count += 1;
  }

  get() {
    const { name, help, type, buckets, sum } = this;
    const values = [
      ...buckets.map(({ limit, count }) => ({
        metricName: `${name}_bucket`,
        labels: { le: limit === Infinity ? '+Inf' : limit },
        value: count,
      })),
      { metricName: `${name}_sum`, labels: {}, value: sum },
      { metricName: `${name}_count`, labels: {}, value: buckets.at(-1)?.count },
    ];
    return { name, help, type, aggregator: 'sum', values };
  }
}
