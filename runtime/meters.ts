import { collectDefaultMetrics, Counter, Gauge, Histogram, type Metric, Registry } from 'prom-client';

/** Creates a registry that adds `labels` to every metric. Embedded services omit the default Node.js metrics, because those collectors cannot be stopped. */
export function createMetricsRegistry(labels: Record<string, string> = {}, { isEmbedded = false } = {}): Registry {
  const registry = new Registry();
  registry.setDefaultLabels(labels);
  if (!isEmbedded) collectDefaultMetrics({ register: registry });
  return registry;
}

/** The shared label for kinds that are not in the config. Their names come from messages, so cardinality would otherwise be unbounded. */
export const UNKNOWN_KIND = '(unknown)';

export const createMeters = (registry: Registry) => {
  const registers = [registry];
  return {
    counter: <Label extends string = never>(name: string, help: string, ...labelNames: Label[]) =>
      new Counter<Label>({ name, help, labelNames, registers }),
    gauge: <Label extends string = never>(name: string, help: string, ...labelNames: Label[]) =>
      new Gauge<Label>({ name, help, labelNames, registers }),
    histogram: <Label extends string = never>(name: string, help: string, buckets: number[], ...labelNames: Label[]) =>
      new Histogram<Label>({ name, help, buckets, labelNames, registers }),
    /** An allocation-free histogram without labels, cheap enough to use for every message. `Histogram` allocates 300 bytes per observation. */
    tally: (name: string, help: string, buckets: readonly number[]) => {
      const tally = new Tally(name, help, buckets);
      // The cast is safe, because the registry uses duck typing.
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
