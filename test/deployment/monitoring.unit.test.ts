import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import fastify from 'fastify';
import type { Registry } from 'prom-client';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { registerMetrics } from '../../apis/http/http-server.ts';
import config from '../../ingestion.config.ts';
import { createMetricsRegistry } from '../../runtime/meters.ts';
import { backlogTask } from '../../tables/read/backlog.ts';
import { createSourceMetrics } from '../../apis/source/publishing.ts';
import { createWebMetrics } from '../../apis/web/metrics.ts';
import { exportQueues } from '../../apis/web/desk/metrics.ts';
import { exportKinds } from '../../apis/web/status/metrics.ts';
import { createConsumerMetrics } from '../../consumer/observers/metrics.ts';
import { createRelayMetrics } from '../../kafka-relay/relay.ts';
import { findOnPath } from '../../local/services/process.ts';
import { createOrderMetrics } from '../../plugins/orders/source/metrics.ts';

interface Compose {
  services: Record<string, { environment?: Record<string, string> }>;
}
interface Alerts {
  groups: {
    name: string;
    rules: {
      alert: string;
      expr: string;
      labels: { severity: string };
      annotations: { summary: string; description: string; action: string; runbook: string };
    }[];
  }[];
}
interface Prometheus {
  rule_files: string[];
  scrape_configs: {
    job_name: string;
    static_configs?: { targets: string[] }[];
    dns_sd_configs?: { names: string[]; port: number }[];
    file_sd_configs?: { files: string[] }[];
  }[];
}
interface Panel {
  id: number;
  type: string;
  title: string;
  description?: string;
  datasource?: { uid: string };
  targets?: { expr: string; datasource: { uid: string } }[];
}

const at = (path: string) => new URL(`../../${path}`, import.meta.url);
const read = (path: string) => readFileSync(at(path), 'utf8');
const compose = parse(read('docker-compose.yml'), { merge: true }) as Compose;
const image = read('monitoring/Dockerfile');
const prometheus = parse(read('monitoring/prometheus.yml')) as Prometheus;
const alerts = (parse(read('monitoring/alerts.yml')) as Alerts).groups.flatMap((group) => group.rules);
const dashboard = JSON.parse(read('monitoring/grafana/dashboards/order-ingestion.json')) as {
  uid: string;
  panels: Panel[];
};
const { datasources } = parse(read('monitoring/grafana/provisioning/datasources/prometheus.yml')) as {
  datasources: { uid: string; url: string }[];
};

/** Metrics of Prometheus itself and of RabbitMQ 4.3, with the families queue_coarse_metrics and ra_metrics. */
const metricsOfOthers = new Map([
  ['up', []],
  ['ALERTS', ['alertstate']],
  ['rabbitmq_alarms_memory_used_watermark', []],
  ['rabbitmq_alarms_free_disk_space_watermark', []],
  ['rabbitmq_process_resident_memory_bytes', []],
  ['rabbitmq_resident_memory_limit_bytes', []],
  ['rabbitmq_detailed_raft_commit_index', ['queue']],
  ['rabbitmq_detailed_queue_messages', ['queue']],
  ['rabbitmq_detailed_queue_messages_ready', ['queue']],
  ['rabbitmq_detailed_queue_messages_unacked', ['queue']],
]);
/** Labels that Prometheus adds. `system` comes from our prometheus.yml. */
const LABELS_OF_TARGETS = ['job', 'instance', 'system'];

/** All metrics of our processes, with their labels. */
function metricsOfOurs(): Map<string, string[]> {
  const api = createMetricsRegistry({ system: 'system_1' });
  createSourceMetrics(api);
  createOrderMetrics(api);
  const unused = undefined as never;
  backlogTask({ registry: api, isContinuous: true, pool: unused, openTables: unused, logger: unused });
  registerMetrics(fastify(), api);
  const storefront = createMetricsRegistry();
  createWebMetrics(storefront, config.kinds);
  exportKinds({ registry: storefront, kinds: config.kinds, lanes: unused }, unused);
  exportQueues({ registry: storefront, kinds: config.kinds, deskPool: unused, logger: unused, guard: unused });
  return new Map([createConsumerMetrics().registry, createRelayMetrics().registry, api, storefront].flatMap(seriesOf));
}

function seriesOf(registry: Registry): [string, string[]][] {
  return registry.getMetricsAsArray().flatMap((metric): [string, string[]][] => {
    const labels = 'labelNames' in metric ? (metric.labelNames as string[]) : [];
    if (String(metric.type) !== 'histogram') return [[metric.name, labels]];
    return [
      [`${metric.name}_bucket`, [...labels, 'le']],
      [`${metric.name}_sum`, labels],
      [`${metric.name}_count`, labels],
    ];
  });
}

const WORDS = new Set(['or', 'and', 'unless', 'offset', 'bool']);
const GROUPING = /\b(?:by|without|on|ignoring)\s*\(([^)]*)\)/g;
const withoutTexts = (expression: string) => expression.replace(/"(?:[^"\\]|\\.)*"/g, '""');

/** Returns the metrics in an expression: all names except functions, keywords, labels and durations. */
function metricsIn(expression: string): string[] {
  const bare = withoutTexts(expression)
    .replace(/\{[^}]*\}|\[[^\]]*\]/g, ' ')
    .replace(GROUPING, ' ');
  return [...bare.matchAll(/(?<![\w:$])[a-zA-Z_:][\w:]*(?![\w:]|\s*\()/g)]
    .map(([name]) => name)
    .filter((name) => !WORDS.has(name));
}

function labelsIn(expression: string): string[] {
  const text = withoutTexts(expression);
  const matchers = [...text.matchAll(/\{([^}]*)\}/g)].flatMap(([, inner = '']) =>
    [...inner.matchAll(/(\w+)\s*(?:=~|!~|!=|=)/g)].map((match) => match[1] ?? ''),
  );
  const groupings = [...text.matchAll(GROUPING)].flatMap(([, inner = '']) => inner.split(',').map((l) => l.trim()));
  return [...matchers, ...groupings].filter((label) => label !== '');
}

const expressions: [string, string][] = [
  ...alerts.map((rule): [string, string] => [`alert ${rule.alert}`, rule.expr]),
  ...dashboard.panels.flatMap((panel) =>
    (panel.targets ?? []).map(({ expr }, index): [string, string] => [`panel ${panel.title}, ${index + 1}`, expr]),
  ),
];

describe('expressions', () => {
  const known = new Map<string, string[]>([...metricsOfOurs(), ...metricsOfOthers]);

  test('are parsed correctly', () => {
    const expression = 'sum by (le, x) (rate(a_b{c="d",e=~"f|{g}"}[5m])) / on () h offset 15m > 0 or vector(0)';
    expect(metricsIn(expression)).toEqual(['a_b', 'h']);
    expect(labelsIn(expression)).toEqual(['c', 'e', 'le', 'x']);
  });

  test.each(expressions)('%s uses metrics and labels that exist', (_where, expression) => {
    const metrics = metricsIn(expression);
    expect(metrics).not.toEqual([]);
    expect(metrics.filter((metric) => !known.has(metric))).toEqual([]);
    const labels = [...LABELS_OF_TARGETS, ...metrics.flatMap((metric) => known.get(metric) ?? [])];
    expect(labelsIn(expression).filter((label) => !labels.includes(label))).toEqual([]);
  });

  test('the dashboard shows every metric of the consumer, the sources and the storefront', () => {
    const seen = expressions.slice(alerts.length).flatMap(([, expression]) => metricsIn(expression));
    const ours = [...known.keys()].filter((name) => /^(consumer|source|storefront)_/.test(name));
    const base = (name: string) => name.replace(/_(bucket|sum|count)$/, '');
    expect(ours.filter((name) => !seen.some((other) => base(other) === base(name)))).toEqual([]);
  });
});

describe('alerts', () => {
  test('have unique names', () => {
    expect(new Set(alerts.map((rule) => rule.alert)).size).toBe(alerts.length);
  });

  test.each(alerts)('$alert has a summary, a description, an action, a severity and a runbook', (rule) => {
    expect(rule.alert).toMatch(/^([A-Z][a-z]+)+$/);
    expect(['critical', 'warning']).toContain(rule.labels.severity);
    expect(rule.annotations.summary).toMatch(/\.$/);
    expect(rule.annotations.description).toMatch(/\.$/);
    expect(rule.annotations.action).toMatch(/\.$/);
    // Not a URL, because the address of the repository is unknown, and Prometheus would resolve a path against itself.
    expect(rule.annotations.runbook).toBe(`docs/reference/alerts.md, section ${rule.alert}`);
    expect(rule.annotations).not.toHaveProperty('runbook_url');
  });

  const promtool = findOnPath('promtool');
  test.skipIf(!promtool)(
    `fire for the kind or the queue that is in trouble${promtool ? '' : ' (SKIPPED: promtool is not installed)'}`,
    async () => {
      const { stdout } = await promisify(execFile)('promtool', [
        'test',
        'rules',
        fileURLToPath(at('test/deployment/alerts.yml')),
      ]);
      expect(stdout).toContain('SUCCESS');
    },
  );

  test('have a section each in docs/reference/alerts.md', () => {
    const headings = [...read('docs/reference/alerts.md').matchAll(/^#+ (\w+)$/gm)].map((match) => match[1] ?? '');
    expect(alerts.filter(({ alert }) => !headings.includes(alert)).map(({ alert }) => alert)).toEqual([]);
  });
});

describe('Prometheus', () => {
  test('scrapes the services of the Compose file on the ports on which they listen', () => {
    const port = (service: string) => compose.services[service]?.environment?.HTTP_PORT ?? '';
    const targetsOf = (job: string) =>
      prometheus.scrape_configs
        .find(({ job_name }) => job_name === job)
        ?.static_configs?.flatMap((config) => config.targets);
    expect(targetsOf('source-api')).toEqual(
      ['api-system-1', 'api-system-2'].map((service) => `${service}:${port(service)}`),
    );
    // Resolved by name, because several copies may run.
    for (const [job, port] of [
      ['storefront', 'WEB_METRICS_PORT'],
      ['consumer', 'CONSUMER_HTTP_PORT'],
      ['kafka-relay', 'KAFKA_RELAY_HTTP_PORT'],
    ] as const) {
      const [copies, ...more] =
        prometheus.scrape_configs.find(({ job_name }) => job_name === job)?.dns_sd_configs ?? [];
      expect(more).toEqual([]);
      expect(copies?.names).toEqual([job]);
      expect(compose.services).toHaveProperty(job);
      const ofImage = new RegExp(`\\b${port}=(\\d+)`).exec(read('Dockerfile'))?.[1];
      expect(Number(compose.services[job]?.environment?.[port] ?? ofImage)).toBe(copies?.port);
    }
  });

  test('scrapes every node of RabbitMQ, also in a cluster', () => {
    const jobs = prometheus.scrape_configs.filter(({ job_name }) => job_name.startsWith('rabbitmq'));
    expect(jobs).toHaveLength(2);
    for (const { file_sd_configs } of jobs)
      expect(file_sd_configs).toEqual([{ files: ['/etc/prometheus/rabbitmq-nodes.yml'] }]);
    expect(parse(read('monitoring/rabbitmq-nodes.yml'))).toEqual([{ targets: ['rabbitmq:15692'] }]);
    expect(read('rabbitmq/enabled_plugins')).toContain('rabbitmq_prometheus');
  });

  test('does not aggregate queue metrics over the nodes, because only the leader reports them', () => {
    for (const [where, expression] of expressions)
      expect(expression, where).not.toMatch(/\b(sum|avg|min)\b[^(]*\([^)]*rabbitmq_detailed_queue/);
  });

  test('distinguishes errors of the storefront from those of a source', () => {
    expect(alerts.find(({ alert }) => alert === 'ApiErrors')?.expr).toContain('by (job, system)');
  });

  test('finds every file that it reads in its image', () => {
    const [, copied = ''] = /^FROM prom\/\S+ AS prometheus\nCOPY \S+ (.*) \/etc\/prometheus\/$/m.exec(image) ?? [];
    const read = ['prometheus.yml', ...prometheus.rule_files, 'rabbitmq-nodes.yml'];
    expect(copied.split(' ')).toEqual(read);
    for (const file of read) expect(existsSync(at(`monitoring/${file}`)), file).toBe(true);
  });
});

describe('the dashboard', () => {
  const panels = dashboard.panels.filter((panel) => panel.type !== 'row');

  test('queries the Prometheus of the Compose file', () => {
    const uids = panels.flatMap((panel) => [
      panel.datasource?.uid,
      ...(panel.targets ?? []).map((t) => t.datasource.uid),
    ]);
    expect([...new Set(uids)]).toEqual(datasources.map(({ uid }) => uid));
    expect(compose.services).toHaveProperty(new URL(datasources[0]?.url ?? '').hostname);
  });

  test('describes every panel', () => {
    expect(new Set(dashboard.panels.map((panel) => panel.id)).size).toBe(dashboard.panels.length);
    for (const panel of panels) expect(panel.description, panel.title).toMatch(/\.$/);
  });

  test('is the home dashboard of Grafana', () => {
    const home = compose.services.grafana?.environment?.GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH ?? '';
    expect(image).toMatch(/^FROM grafana\/\S+ AS grafana\nCOPY \S+ grafana \/etc\/grafana$/m);
    expect(existsSync(at(home.replace(/^\/etc/, 'monitoring'))), home).toBe(true);
  });
});
