import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { format, resolveConfig } from 'prettier';
import type { TProperties, TSchema } from 'typebox';
import { describe, expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { readWebConfiguration } from '../../apis/web/configuration.ts';
import { KNOWN_SETTINGS } from '../../config/settings.ts';
import { findOnPath } from '../../local/services/process.ts';
import { orderSourceSettings } from '../../config/order-settings.ts';
import { laneQueue, PRIMARY_QUEUE } from '../../rabbitmq/topology.ts';
import { createOriginCheck, listOrigins } from '../../runtime/allowed-origins.ts';
import { parseDuration, readConfiguration } from '../../runtime/configuration.ts';
import * as groups from '../../runtime/settings.ts';

const CHART = fileURLToPath(new URL('../../charts/order-ingestion', import.meta.url));
const read = (path: string) => readFileSync(`${CHART}/${path}`, 'utf8');

const { processSettings, databaseSettings, rabbitmqSettings, destinationSettings, attemptLogSettings } = groups;
const { consumerSettings, webSettings, sourceSettings, kafkaRelaySettings } = groups;
const all: Record<string, TSchema & { default?: unknown }> = KNOWN_SETTINGS;
const pick = (...names: string[]) => Object.fromEntries(names.map((name) => [name, all[name] ?? {}]));

const ofBoth = {
  ...processSettings,
  ...databaseSettings,
  ...rabbitmqSettings,
  ...destinationSettings,
  ...attemptLogSettings,
};
/** The settings that the containers of each component read. */
const READ: Record<string, TProperties> = {
  consumer: { ...ofBoth, ...consumerSettings, ...pick('PAYMENT_URL') },
  storefront: { ...ofBoth, ...webSettings, ...pick('SOURCE_API_TOKEN') },
  'source-api': {
    ...processSettings,
    ...databaseSettings,
    ...rabbitmqSettings,
    ...sourceSettings,
    ...orderSourceSettings,
  },
  'kafka-relay': { ...processSettings, ...rabbitmqSettings, ...kafkaRelaySettings },
  migrate: pick('DESTINATION_DATABASE_URL', 'ATTEMPT_LOG_URL'),
  'migrate-source': pick('SOURCE_DATABASE_URL'),
};
/** Settings that the chart determines itself. */
const OWN = /(^|_)HTTP_PORT$|^(WEB_METRICS_PORT|INTAKE_(PORT|HOST)|SYSTEM|MIGRATE|STOP_TIMEOUT|DESK_SECRETS_FOLDER)$/;

/**
 * What values.schema.json says about a setting. Secrets and URLs can also come from a Secret. They have no pattern, because Helm
 * would print a value that does not match, with its password.
 */
function schemaOf([name, schema]: [string, TSchema]) {
  const { description, type, enum: options, pattern, minimum, maximum, isSecret } = schema as Record<string, unknown>;
  if (type === 'integer') return { description, type: ['integer', 'string'], minimum, maximum, pattern: '^[0-9]+$' };
  if (type === 'number') return { description, type: ['number', 'string'], minimum, maximum, pattern: '^[0-9.]+$' };
  // YAML reads `on` and `off` as booleans.
  if (Array.isArray(options))
    return { description, enum: options.includes('on') ? [...(options as string[]), true, false] : options };
  if (isSecret !== true && !name.endsWith('_URL')) return { description, type: 'string', pattern };
  return { description, ...REFERENCE };
}
const REFERENCE = {
  type: ['string', 'object'],
  required: ['secret', 'key'],
  additionalProperties: false,
  properties: { secret: { type: 'string', minLength: 1 }, key: { type: 'string', minLength: 1 } },
};

test('the chart knows the current settings (npx vitest run test/deployment/chart.unit.test.ts --update)', async () => {
  const write = async (value: unknown, file: string) => {
    const options = await resolveConfig(`${CHART}/${file}`);
    const text = await format(JSON.stringify(value), { ...options, parser: 'json' });
    await expect(text).toMatchFileSnapshot(`${CHART}/${file}`);
  };
  const settable = Object.entries(READ).map(([component, settings]) => [
    component,
    Object.keys(settings).filter((name) => !OWN.test(name)),
  ]);
  await write(Object.fromEntries(settable), 'settings.json');

  const schema = JSON.parse(read('values.schema.json')) as { definitions: { settings: { properties: object } } };
  const names = new Set(settable.flatMap(([, of = []]) => of));
  const described = Object.entries(all).filter(([name]) => names.has(name));
  schema.definitions.settings.properties = {
    ...Object.fromEntries(described.map((setting) => [setting[0], schemaOf(setting)])),
    // A template refuses this name, because an error of the schema could not say what to write instead.
    ENDPUT_DATABASE_URL: { description: 'The chart refuses this name. Write DESTINATION_DATABASE_URL instead.' },
  };
  await write(schema, 'values.schema.json');
});

test('the chart has the version of the package and the current alerts', () => {
  const { version } = JSON.parse(read('../../package.json')) as { version: string };
  expect(parse(read('Chart.yaml'))).toMatchObject({ version, appVersion: version });
  expect(read('alerts.yml'), 'cp monitoring/alerts.yml charts/order-ingestion/').toBe(
    read('../../monitoring/alerts.yml'),
  );
});

test('the destination database of the example loses no commit in a failover', () => {
  const servers = parseAllDocuments(read('examples/servers.yaml')).map((document) => document.toJS() as Manifest);
  expect(servers.find(({ metadata }) => metadata.name === 'destination')?.spec).toMatchObject({
    instances: 3,
    postgresql: { synchronous: { number: 1, dataDurability: 'required', failoverQuorum: true } },
  });
});

interface Variable {
  name: string;
  value?: string;
  valueFrom?: { secretKeyRef: { name: string; key: string } };
}
interface Container {
  name: string;
  args: string[];
  env: Variable[];
  ports?: { name: string; containerPort: number }[];
  readinessProbe?: { httpGet: { path: string } };
  securityContext: object;
  volumeMounts: { mountPath: string }[];
}
interface Manifest {
  kind: string;
  metadata: { name: string; labels: Record<string, string>; annotations?: Record<string, string> };
  spec: {
    replicas?: number;
    strategy?: { type: string };
    ports?: { port: number }[];
    triggers?: object[];
    template: {
      metadata: { labels: Record<string, string> };
      spec: { containers: Container[]; terminationGracePeriodSeconds: number; nodeSelector?: object };
    };
  };
}

const helm = findOnPath('helm');
const run = promisify(execFile);

/** Renders the chart with the example's values and these. */
async function render(values: object = {}, ...options: string[]): Promise<Manifest[]> {
  const more = Object.entries(values).flatMap(([name, value]) => ['--set-json', `${name}=${JSON.stringify(value)}`]);
  const files = ['--values', `${CHART}/examples/values.yaml`];
  const { stdout } = await run('helm', [
    'template',
    'orders',
    CHART,
    '--namespace',
    'shop',
    ...files,
    ...more,
    ...options,
  ]);
  return parseAllDocuments(stdout).flatMap((document) => (document.toJS() as Manifest | null) ?? []);
}

const EVERYTHING = {
  'settings.REDIS_URL': 'redis://redis:6379',
  'settings.SIMULATED_FAILURES': true,
  'settings.SOURCE_API_TOKEN': { secret: 'sources', key: 'token' },
  'sources.system_1': {
    settings: { SOURCE_DATABASE_URL: { secret: 'system-1', key: 'uri' }, SIMULATED_FAILURES: false },
  },
  'sources.system_2': { settings: { SOURCE_DATABASE_URL: 'postgres://db/system_2' }, env: { LARGE: 12_345_678 } },
  kafkaRelay: { enabled: true, settings: { KAFKA_URL: 'kafka:9092' } },
  'web.ingress': { host: 'orders.example', tlsSecret: 'certificate' },
};
const named = (manifests: Manifest[], kind: string) =>
  new Map(manifests.filter((one) => one.kind === kind).map((one) => [one.metadata.name, one]));

/** The environment of a container, with a value that fits each setting in place of a secret. */
const environmentOf = ({ env }: Container) =>
  Object.fromEntries(
    env.map(({ name, value }) => [
      name,
      value ?? (name.endsWith('_URL') ? String(all[name]?.default) : 'x'.repeat(32)),
    ]),
  );

describe.skipIf(helm === undefined)(`the chart${helm ? '' : ' (SKIPPED: helm is not installed)'}`, () => {
  test('passes helm lint', async () => {
    await run('helm', ['lint', '--strict', CHART]);
    await run('helm', ['lint', '--strict', CHART, '--values', `${CHART}/examples/values.yaml`]);
  });

  test('gives each process settings that it reads and accepts, and enough time to stop', async () => {
    const deployments = named(await render(EVERYTHING), 'Deployment');
    expect([...deployments.keys()].sort()).toEqual(
      ['consumer', 'kafka-relay', 'source-system-1', 'source-system-2', 'storefront'].map((name) => `orders-${name}`),
    );
    for (const [name, { spec }] of deployments) {
      const { containers, terminationGracePeriodSeconds } = spec.template.spec;
      const [container] = containers as [Container];
      const settings = READ[spec.template.metadata.labels['app.kubernetes.io/component'] ?? ''] ?? {};
      const environment = environmentOf(container);
      const others = Object.keys(environment).filter((variable) => !(variable in settings));
      expect(others, name).toEqual(name === 'orders-source-system-2' ? ['LARGE'] : []);
      const configuration: Record<string, unknown> = readConfiguration(settings, environment);
      const port = Object.keys(settings).find((setting) => /(^|_)HTTP_PORT$/.test(setting)) ?? '';
      const ofMetrics =
        name === 'orders-storefront' ? [{ name: 'metrics', containerPort: configuration.WEB_METRICS_PORT }] : [];
      expect(container.ports).toEqual([{ name: 'http', containerPort: configuration[port] }, ...ofMetrics]);
      // The storefront has to reach a source that has a stopped table.
      expect(container.readinessProbe?.httpGet.path).toBe(
        `/health/ready${name.includes('source') ? '?partly=true' : ''}`,
      );
      expect(parseDuration(String(configuration.STOP_TIMEOUT)) / 1000).toBeLessThan(terminationGracePeriodSeconds - 5);
    }
    const valueOf = (name: string, variable: string) =>
      environmentOf(deployments.get(name)?.spec.template.spec.containers[0] as Container)[variable];
    expect(valueOf('orders-source-system-1', 'SIMULATED_FAILURES')).toBe('off');
    expect(valueOf('orders-source-system-2', 'SIMULATED_FAILURES')).toBe('on');
    expect(valueOf('orders-source-system-2', 'LARGE')).toBe('12345678');
  });

  test('runs the command desk in the web pods, and nothing else', async () => {
    const manifests = await render({
      desk: ['--take', '*'],
      sources: null,
      'settings.HANDLER_TIMEOUT': '10s',
      'monitoring.enabled': true,
    });
    const workloads = manifests.filter(({ kind }) => /Deployment|Job|Autoscaler/.test(kind));
    expect(workloads.map(({ metadata }) => metadata.name)).toEqual(['orders-storefront']);
    const container = workloads[0]?.spec.template.spec.containers[0] as Container;
    expect(container.args).toEqual(['desk', '--take', '*']);
    expect(environmentOf(container)).toMatchObject({ HANDLER_TIMEOUT: '10s', STOP_TIMEOUT: '17s' });
    expect(environmentOf(container)).not.toHaveProperty('MIGRATE');
    const alerts = JSON.stringify([...named(manifests, 'PrometheusRule').values()]);
    expect(alerts).toContain('ingestion.primary_queue');
    expect(alerts).not.toContain(String.raw`job=\"consumer\"`);
    await expect(render({ desk: ['--give-back'] })).rejects.toThrow('desk needs');
  });

  test('processes and browsers reach the storefront and the source APIs by their names', async () => {
    const manifests = await render(EVERYTHING);
    const containerOf = (name: string) =>
      named(manifests, 'Deployment').get(name)?.spec.template.spec.containers[0] as Container;
    const refusalOf = (name: string, headers: Record<string, string>) => {
      const environment = environmentOf(containerOf(name));
      const settings = readConfiguration({ ...groups.processSettings }, { ...environment, HTTP_HOST: '0.0.0.0' });
      return createOriginCheck(listOrigins(settings))({ method: 'POST', headers });
    };
    const { sourceApis } = readWebConfiguration(environmentOf(containerOf('orders-storefront')));
    expect(sourceApis.map(({ system }) => system)).toEqual(['system_1', 'system_2']);
    const services = named(manifests, 'Service');
    for (const { url } of sourceApis) {
      const { hostname, port, host } = new URL(url);
      expect(services.get(hostname)?.spec.ports).toMatchObject([{ port: Number(port) }]);
      expect(refusalOf(hostname, { host })).toBeUndefined();
    }
    for (const host of ['orders-storefront:8000', 'orders-storefront.shop.svc:8000', '10.0.0.7:8000'])
      expect(refusalOf('orders-storefront', { host }), host).toBeUndefined();
    const browser = { host: 'orders.example', origin: 'https://orders.example' };
    expect(refusalOf('orders-storefront', browser)).toBeUndefined();
    expect(refusalOf('orders-storefront', { host: 'other.example' })).toMatchObject({ code: 'HOST_REFUSED' });
  });

  test('Prometheus scrapes the web process on a port that its Service lacks', async () => {
    const manifests = await render({ 'monitoring.enabled': true });
    const skipsWeb = expect.arrayContaining([
      expect.objectContaining({ regex: 'storefront', action: 'drop' }),
    ]) as object;
    expect(named(manifests, 'PodMonitor').get('orders')?.spec).toMatchObject({
      podMetricsEndpoints: [{ port: 'http', relabelings: skipsWeb }, { port: 'metrics' }],
    });
    expect(named(manifests, 'Service').get('orders-storefront')?.spec.ports).toMatchObject([{ name: 'http' }]);
  });

  test('webhooks can have a separate port and Ingress', async () => {
    const manifests = await render({ 'web.intake': { enabled: true, ingress: { host: 'hooks.example' } } });
    const container = named(manifests, 'Deployment').get('orders-storefront')?.spec.template.spec
      .containers[0] as Container;
    const port = readWebConfiguration(environmentOf(container)).intake?.port;
    expect(container.ports).toContainEqual({ name: 'intake', containerPort: port });
    expect(named(manifests, 'Service').get('orders-storefront')?.spec.ports).toContainEqual({
      name: 'intake',
      port,
      targetPort: 'intake',
    });
    expect(named(manifests, 'NetworkPolicy').get('orders')?.spec).toMatchObject({
      ingress: [{ ports: [{ port: 'http' }, { port: 'metrics' }, { port: 'intake' }] }],
    });
    const backend = { service: { name: 'orders-storefront', port: { name: 'intake' } } };
    expect(named(manifests, 'Ingress').get('orders-intake')?.spec).toMatchObject({
      rules: [{ host: 'hooks.example', http: { paths: [{ backend }] } }],
    });
  });

  test('a source of attached tables gets no database of its own, and nothing migrates the one of the application', async () => {
    const billing = { attached: true, env: { BILLING_DATABASE_URL: { secret: 'billing', key: 'uri' } } };
    const manifests = await render({ 'sources.billing': billing, 'settings.SOURCE_API_OPEN': true });
    const containers = manifests.flatMap(({ kind, spec }) =>
      ['Deployment', 'Job'].includes(kind) ? spec.template.spec.containers : [],
    );
    expect(containers.map(({ name }) => name).sort()).toEqual([
      'consumer',
      'destination',
      'source-billing',
      'storefront',
    ]);
    const names = containers.find(({ name }) => name === 'source-billing')?.env.map(({ name }) => name);
    expect(names).toContain('BILLING_DATABASE_URL');
    expect(names).not.toContain('SOURCE_DATABASE_URL');
  });

  test('stops the old pods of a source of attached tables before it starts new ones, and rolls all others', async () => {
    const deployments = named(await render({ ...EVERYTHING, 'sources.billing': { attached: true } }), 'Deployment');
    expect([...deployments].flatMap(([name, { spec }]) => (spec.strategy ? [[name, spec.strategy]] : []))).toEqual([
      ['orders-source-billing', { type: 'Recreate' }],
    ]);
  });

  test('runs commands that exist', async () => {
    const commands = (await render(EVERYTHING)).flatMap(({ kind, spec }) =>
      ['Deployment', 'Job'].includes(kind)
        ? spec.template.spec.containers.map(({ args: [command = ''] }) => command)
        : [],
    );
    expect(new Set(commands)).toEqual(new Set(['consumer', 'web', 'source', 'kafka-relay', 'migrate']));
    const files = commands.map((command) => `${CHART}/../../cli/${command}.ts`);
    expect(files.filter((file) => !existsSync(file))).toEqual([]);
  });

  test('a secret reaches only the processes that need it', async () => {
    const manifests = await render(EVERYTHING);
    const readersOf = (setting: string) =>
      manifests.flatMap(({ kind, spec }) =>
        ['Deployment', 'Job'].includes(kind)
          ? spec.template.spec.containers
              .filter(({ env }) => env.some(({ name }) => name === setting))
              .map(({ name }) => name)
          : [],
      );
    expect(readersOf('DESK_SIGNING_SECRET')).toEqual(['storefront']);
    expect(readersOf('DESTINATION_DATABASE_URL').sort()).toEqual(['consumer', 'destination', 'storefront']);
    expect(readersOf('SOURCE_DATABASE_URL').sort()).toEqual([
      'source-system-1',
      'source-system-1',
      'source-system-2',
      'source-system-2',
    ]);
  });

  test('needs no RabbitMQ with broker: false, and refuses the processes that do', async () => {
    const values = { broker: false, 'consumer.autoscaling.by': 'queue' };
    const { settings } = parse(read('examples/values.yaml')) as Record<string, object>;
    const own = { ...values, settings: { ...settings, RABBITMQ_URL: undefined } };
    const manifests = await render(own);
    expect(JSON.stringify(manifests)).not.toContain('RABBITMQ_URL');
    expect(named(manifests, 'ScaledObject').get('orders-consumer')?.spec.triggers).toMatchObject([
      { type: 'postgresql' },
    ]);
    await expect(render({ ...own, broker: true })).rejects.toThrow('consumer has no RABBITMQ_URL');
    await expect(render({ ...EVERYTHING, ...values })).rejects.toThrow(/kafka-relay needs RabbitMQ[^]+system-1 needs/);
  });

  test('scales consumers by the length of their queue with KEDA, and by CPU without it', async () => {
    const withKeda = await render({}, '--api-versions', 'keda.sh/v1alpha1/ScaledObject');
    const [scaled] = named(withKeda, 'ScaledObject').values();
    expect(scaled?.spec).toMatchObject({
      scaleTargetRef: { name: 'orders-consumer' },
      triggers: [
        { type: 'rabbitmq', metadata: { queueName: PRIMARY_QUEUE.unprefixed, hostFromEnv: 'RABBITMQ_URL' } },
        { type: 'postgresql', metadata: { connectionFromEnv: 'DESTINATION_DATABASE_URL', targetQueryValue: '100' } },
      ],
    });
    expect(named(withKeda, 'HorizontalPodAutoscaler').size).toBe(0);
    expect(JSON.stringify(scaled)).toContain(`unnest(array['*'])`);
    const someLanes = await render({ 'consumer.autoscaling.by': 'queue', 'consumer.settings.LANES': 'primary' });
    expect(JSON.stringify(named(someLanes, 'ScaledObject').get('orders-consumer'))).toContain(`array['primary']`);
    const lanes = { 'consumer.autoscaling.by': 'queue', 'consumer.autoscaling.lanes': ['primary', 'payments'] };
    const triggers = named(await render(lanes), 'ScaledObject').get('orders-consumer')?.spec.triggers;
    expect(triggers).toMatchObject([
      ...['primary', 'payments'].map((lane) => ({ metadata: { queueName: laneQueue(lane).unprefixed } })),
      {
        metadata: {
          query: `select max(ingestion.runnable_messages(lane)) from unnest(array['primary', 'payments']) lane`,
        },
      },
    ]);
    const without = await render();
    expect(named(without, 'HorizontalPodAutoscaler').get('orders-consumer')).toBeDefined();
    // Otherwise each upgrade would undo the scaling.
    expect(named(without, 'Deployment').get('orders-consumer')?.spec).not.toHaveProperty('replicas');
    const fixed = await render({ 'consumer.autoscaling.enabled': false, 'consumer.replicas': 3 });
    expect(named(fixed, 'Deployment').get('orders-consumer')?.spec.replicas).toBe(3);
    expect(named(fixed, 'HorizontalPodAutoscaler').size).toBe(0);
  });

  test.each([
    ['rabbitmq', 'hostFromEnv', 'postgresql'],
    ['postgresql', 'connectionFromEnv', 'rabbitmq'],
  ])('the trigger %s can stand alone, with its own connection', async (type, field, other) => {
    const triggersWith = async (own: object) => {
      const values = { 'consumer.autoscaling': { by: 'queue', [type]: own, [other]: { enabled: false } } };
      return named(await render(values), 'ScaledObject').get('orders-consumer')?.spec.triggers;
    };
    expect(await triggersWith({ urlFromEnv: 'OWN' })).toMatchObject([{ type, metadata: { [field]: 'OWN' } }]);
    const authenticationRef = { name: 'own' };
    const triggers = await triggersWith({ authenticationRef });
    expect(triggers).toMatchObject([{ type, authenticationRef }]);
    expect(triggers).not.toHaveProperty([0, 'metadata', field]);
    await expect(triggersWith({ enabled: false })).rejects.toThrow('has no trigger');
  });

  test('the autoscaler and the alerts use the prefix of the queues', async () => {
    const values = { 'consumer.autoscaling.by': 'queue', 'monitoring.enabled': true };
    const all = await render({ ...values, 'settings.RABBITMQ_PREFIX': 'shop.' });
    expect(named(all, 'ScaledObject').get('orders-consumer')?.spec.triggers).toMatchObject([
      { metadata: { queueName: 'shop.primary_queue' } },
      { type: 'postgresql' },
    ]);
    const rules = JSON.stringify([...named(all, 'PrometheusRule').values()]);
    expect(new Set(Array.from(rules.matchAll(/(?:queue=~?|"queue\\", )\\"([^\\]+)/g), ([, name]) => name))).toEqual(
      new Set([
        'shop.primary_queue|shop.lane_.+|shop.intake_.+',
        'shop.lane_$1',
        'shop.primary_queue',
        'shop.attempt_log',
      ]),
    );
  });

  test('limits uploads to the size of their volume, which Kubernetes does not do', async () => {
    const spaceWith = async (values: object) => {
      const source = named(await render({ ...EVERYTHING, ...values }), 'Deployment').get('orders-source-system-1');
      return environmentOf(source?.spec.template.spec.containers[0] as Container).UPLOAD_SPACE;
    };
    expect(await spaceWith({})).toBe('1Gi');
    expect(await spaceWith({ 'settings.UPLOAD_SPACE': '5M' })).toBe('5M');
    const mounts = { '/uploads': { emptyDir: { sizeLimit: 2_000_000_000 } } };
    expect(await spaceWith({ mounts, 'env.TMPDIR': '/uploads' })).toBe('2000000000');
    expect(await spaceWith({ 'mounts./tmp.emptyDir': null, 'mounts./tmp.hostPath.path': '/a' })).toBeUndefined();
  });

  test('gives each process its own values', async () => {
    const values = {
      'web.settings.DESTINATION_DATABASE_URL': 'postgres://db/web',
      'consumer.settings.DESTINATION_DATABASE_URL': 'postgres://db/own',
      'web.replicas': 3,
    };
    const deployments = named(await render(values), 'Deployment');
    const urlsOf = (name: string) =>
      deployments.get(name)?.spec.template.spec.containers[0]?.env.filter(({ name }) => name.endsWith('DATABASE_URL'));
    expect(urlsOf('orders-consumer')).toEqual([{ name: 'DESTINATION_DATABASE_URL', value: 'postgres://db/own' }]);
    expect(urlsOf('orders-storefront')).toEqual([{ name: 'DESTINATION_DATABASE_URL', value: 'postgres://db/web' }]);
    expect(deployments.get('orders-storefront')?.spec.replicas).toBe(3);
    expect([...named(await render({ 'web.enabled': false }), 'Deployment').keys()]).toEqual(['orders-consumer']);
  });

  test('stops everything if asked to', async () => {
    const manifests = await render({ ...EVERYTHING, stopped: true });
    const replicas = [...named(manifests, 'Deployment').values()].map(({ spec }) => spec.replicas);
    expect(replicas).toEqual([0, 0, 0, 0, 0]);
    for (const kind of ['Job', 'HorizontalPodAutoscaler']) expect(named(manifests, kind).size).toBe(0);
  });

  test('completes pod templates with those of the values', async () => {
    const values = {
      pod: { spec: { nodeSelector: { disk: 'ssd' } } },
      'consumer.pod': { spec: { nodeSelector: { zone: 'a' } } },
    };
    const selected = (await render(values)).flatMap(({ kind, metadata: { name }, spec }) =>
      kind === 'Deployment' || kind === 'Job' ? [[name, spec.template.spec.nodeSelector]] : [],
    );
    expect(Object.fromEntries(selected)).toEqual({
      'orders-consumer': { disk: 'ssd', zone: 'a' },
      'orders-storefront': { disk: 'ssd' },
      'orders-migrate': { disk: 'ssd' },
    });
  });

  test.each([
    [{ 'settings.MAX_ATEMPTS': 5 }, "additional properties 'MAX_ATEMPTS' not allowed"],
    [{ 'settings.MAX_ATTEMPTS': 'many' }, "'many' does not match pattern"],
    [{ 'consumer.replica': 3 }, "additional properties 'replica' not allowed"],
    [{ 'settings.RABBITMQ_URL': { secret: 'rabbitmq' } }, "missing property 'key'"],
    [{ 'settings.RABBITMQ_URL': 5 }, 'got number, want string or object'],
    [{ 'settings.ENDPUT_DATABASE_URL': 'postgres://db/other' }, 'rename it to DESTINATION_DATABASE_URL'],
    [{ 'web.env.INGESTION_ENDPUT_DATABASE_URL': 'postgres://db/other' }, 'rename it to DESTINATION_DATABASE_URL'],
    [{ 'storefront.replicas': 3 }, 'storefront is not a value of this chart: rename it to web'],
    [{ 'image.tag': '' }, 'image.tag is missing'],
    [{ 'sources.shop': { attached: true } }, 'source-shop has no SOURCE_API_TOKEN'],
    [{ 'sources.shop': { attached: true }, 'settings.SOURCE_API_OPEN': false }, 'source-shop has no SOURCE_API_TOKEN'],
    [{ 'sources.shop': {} }, 'source-shop has no SOURCE_DATABASE_URL, REDIS_URL in its settings'],
    [{ 'consumer.settings.PUBLISH': 'continuously' }, 'consumer does not read PUBLISH'],
    [{ 'env.QUEUE_MEMBERS': 1 }, 'consumer already gets QUEUE_MEMBERS as a setting'],
    [{ 'env.INGESTION_QUEUE_MEMBERS': 1 }, 'consumer already gets INGESTION_QUEUE_MEMBERS as a setting'],
  ])('refuses %o', async (values, message) => {
    await expect(render(values)).rejects.toThrow(message);
  });

  test('never prints a secret that is invalid', async () => {
    const values = { 'settings.DESK_OPERATOR_PASSWORD': 'letmein', 'settings.RABBITMQ_URL': 'http://letmein' };
    await expect(render({ ...values, 'settings.MAX_ATEMPTS': 5 })).rejects.toThrow(
      expect.objectContaining({ stderr: expect.not.stringContaining('letmein') as string }),
    );
  });
});
