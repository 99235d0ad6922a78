// Turns the problems of a consumer's queue readers into its readiness and a metric.
import { Gauge, type Registry } from 'prom-client';
import { createMeters } from '../../runtime/meters.ts';

/** The readers of `from` and those of the desk share this gauge, so only the first call registers it. */
export function failingGaugeOf(registry: Registry): Gauge {
  const registered = registry.getSingleMetric('consumer_queue_failing');
  return registered instanceof Gauge
    ? registered
    : createMeters(registry).gauge(
        'consumer_queue_failing',
        '1 while an error keeps a queue from being read, otherwise 0.',
        'source',
      );
}

/** Call this with a reader's problem, or with undefined once it has none. With `staysReady`, the problem only shows in the metric. */
export type ReportProblem = (problem: string | undefined, staysReady?: boolean) => void;

/**
 * Calls `onState` with the first problem of these sources, or with undefined if they have none. The first call waits until every source
 * has reported, because an exchange drops messages until our queue is bound to it.
 */
export function createReadiness(
  sources: readonly string[],
  registry: Registry,
  onState: (problem: string | undefined) => void,
) {
  const failing = failingGaugeOf(registry);
  const problems = new Map<string, string | undefined>();
  const report = () => {
    if (problems.size === sources.length) onState([...problems.values()].find(Boolean));
  };
  const setFailing = (source: string, isFailing: boolean) => failing.set({ source }, Number(isFailing));
  report();

  return {
    /** Sets the metric alone, for a source that does not affect readiness. */
    setFailing,
    reporterOf:
      (source: string): ReportProblem =>
      (problem, staysReady = false) => {
        setFailing(source, problem !== undefined);
        problems.set(source, problem && !staysReady ? `${source}: ${problem}` : undefined);
        report();
      },
  };
}
