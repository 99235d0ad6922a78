import fastify from 'fastify';
import { Registry } from 'prom-client';
import { registerMetrics } from '../../apis/http/http-server.ts';
import { createSourceMetrics } from '../../apis/source/publishing.ts';
import { createWebMetrics } from '../../apis/web/metrics.ts';
import { exportQueues } from '../../apis/web/desk/metrics.ts';
import { exportKinds } from '../../apis/web/status/metrics.ts';
import { createConsumerMetrics } from '../../consumer/observers/metrics.ts';
import { createRelayMetrics } from '../../kafka-relay/relay.ts';
import { failingGaugeOf } from '../../rabbitmq/foreign/readiness.ts';
import { createRefusals } from '../../plugins/webhooks/routes.ts';
import { UNKNOWN_KIND } from '../../runtime/meters.ts';
import { backlogTask } from '../../tables/read/backlog.ts';
import { block, code, list, page, prose } from './text.ts';

/** Stands for what a metric needs only when it is scraped. */
const unused = undefined as never;

function registryOf(register: (registry: Registry) => void): Registry {
  const registry = new Registry();
  register(registry);
  return registry;
}

const processes = (): [title: string, introduction: string, registry: Registry][] => [
  [
    'Consumer',
    'A consumer serves these on `CONSUMER_HTTP_PORT`. Each consumer counts its own work, so combine them with `sum`.',
    registryOf((registry) => {
      createConsumerMetrics(registry);
      failingGaugeOf(registry);
    }),
  ],
  [
    'Web process',
    'The web process serves these on the port of the dashboard. Each web process reports on the whole system, so combine the gauges of jobs, queues, tables and sources with `max`.',
    registryOf((registry) => {
      const kinds = new Map();
      exportKinds({ registry, kinds, lanes: unused }, unused);
      exportQueues({ registry, kinds, deskPool: unused, logger: unused, guard: unused });
      createWebMetrics(registry, kinds);
      createRefusals({ registry, kinds });
      registerMetrics(fastify(), registry);
    }),
  ],
  [
    'Source',
    'A source serves these on `HTTP_PORT`. They also have the label `system`, which is the name of the source.',
    registryOf((registry) => {
      createSourceMetrics(registry);
      backlogTask({ registry, isContinuous: true, pool: unused, openTables: unused, logger: unused });
      registerMetrics(fastify(), registry);
    }),
  ],
  ['Kafka relay', 'The relay serves these on `KAFKA_RELAY_HTTP_PORT`.', createRelayMetrics().registry],
];

const linesOf = (registry: Registry): string[] =>
  registry
    .getMetricsAsArray()
    .filter(({ name }) => !/^(process|nodejs)_/.test(name))
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .map((metric) => {
      const labels = 'labelNames' in metric ? (metric.labelNames as string[]) : [];
      const by = labels.length > 0 ? ` by ${labels.map(code).join(', ')}` : '';
      return `${code(metric.name)} (${String(metric.type)}${by}): ${prose(metric.help)}`;
    });

const SPANS = [
  '## Spans',
  'With [tracing](../alerts.md#tracing), the processes record these spans:',
  list([
    'The method and route, such as `POST /readings`: a request that sends a job. Its header `traceparent` continues your own trace.',
    "`publish KIND`: a source's delivery, until RabbitMQ has confirmed it. The messages of one delivery share a trace, and `ingestion.run_id` names the run.",
    '`process KIND`: an attempt, until its outcome is committed. If the attempt does not count, its `error.type` is `unavailable` or `interrupted`.',
    '`storeMany KIND`: a call of `storeMany`, in a new trace that links to its attempts.',
  ]),
  'Every span has `ingestion.kind`. An attempt also has `messaging.message.id`, `ingestion.source`, `ingestion.attempt` (from 1), `ingestion.outcome` and `ingestion.handler_ms`. ' +
    'Where they apply, it has `ingestion.step`, and the number of redrives in `ingestion.cycle`.',
  "If the sender has no span and our exporter is used, the ID of the trace is the job's ID without hyphens. The outbox of an attached database does not keep the trace. " +
    'Retries and redrives are sampled separately.',
  'If you set `OTEL_EXPORTER_OTLP_ENDPOINT` and also register your own SDK, each exports its own spans. Without an SDK, a consumer in its own process also exports the spans that you start with `@opentelemetry/api`.',
];

export const metricsPage = (): string =>
  page(
    'the definitions of the metrics in consumer/, apis/, tables/, plugins/, rabbitmq/ and kafka-relay/',
    'Metrics',
    'Each process serves its metrics for Prometheus at `/metrics`. [Alerts](../alerts.md) explains how to scrape them.',
    block('sh', 'curl http://127.0.0.1:8003/metrics'),
    `Kinds that are not in the config share the label ${code(UNKNOWN_KIND)}, and the key of a group is never a label, so jobs cannot add series. ` +
      'A process that is not embedded in your application also has the default metrics of Node.js.',
    ...processes().flatMap(([title, introduction, registry]) => [`## ${title}`, introduction, list(linesOf(registry))]),
    ...SPANS,
  );
