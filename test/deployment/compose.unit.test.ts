import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TProperties } from 'typebox';
import ts from 'typescript';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { listSourceApis } from '../../apis/web/configuration.ts';
import demonstration from '../../ingestion.config.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import { KNOWN_SETTINGS } from '../../config/settings.ts';
import { orderSourceSettings, shopSettings } from '../../config/order-settings.ts';
import { servicesInDocker } from '../../local/layout.ts';
import { connectionsFor } from '../../local/local-servers.ts';
import { NODE_OPTIONS } from '../../local/services/node-program.ts';
import { USER } from '../../local/service.ts';
import { postgresUser, rabbitmqUsers } from '../../local/services/users.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { createOriginCheck, listOrigins } from '../../runtime/allowed-origins.ts';
import { parseDuration, readConfiguration, splitUrls } from '../../runtime/configuration.ts';
import {
  attemptLogSettings,
  consumerSettings,
  databaseSettings,
  destinationSettings,
  kafkaRelaySettings,
  processSettings,
  rabbitmqSettings,
  sourceSettings,
  webSettings,
} from '../../runtime/settings.ts';
import { mostConnections } from '../../runtime/budgets.ts';

interface Service {
  image?: string;
  command?: string[];
  build?: { context: string; target: string };
  environment?: Record<string, string>;
  ports?: string[];
  volumes?: string[];
  healthcheck?: object;
  restart?: string;
  stop_grace_period?: string;
  container_name?: string;
  hostname?: string;
  extra_hosts?: string[];
  depends_on?: Record<string, { condition: string }>;
}
interface ComposeFile {
  services: Record<string, Service>;
  volumes: Record<string, null>;
  configs: Record<string, { content: string }>;
}

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');
const compose = parse(read('docker-compose.yml'), { merge: true }) as ComposeFile;
const newerBroker = parse(read('docker-compose.rabbitmq-4.3.yml')) as ComposeFile;
const cluster = parse(read('docker-compose.cluster.yml'), { merge: true }) as ComposeFile;
const storefronts = parse(read('docker-compose.storefronts.yml'), {
  customTags: [{ tag: '!override', collection: 'seq' }],
}) as ComposeFile;
const dockerfile = read('Dockerfile');
const brokerDockerfile = read('rabbitmq/Dockerfile');
const monitoringDockerfile = read('monitoring/Dockerfile');

/** The service that copies the old attempt log and exits. */
const { 'mongo-upgrade': upgrade, ...lasting } = compose.services;
const services = Object.entries(lasting);
const sourceApiSettings: TProperties = {
  ...processSettings,
  ...databaseSettings,
  ...rabbitmqSettings,
  ...sourceSettings,
  ...orderSourceSettings,
};
const settingsOfConsumer = {
  ...processSettings,
  ...databaseSettings,
  ...rabbitmqSettings,
  ...destinationSettings,
  ...consumerSettings,
  PAYMENT_URL: shopSettings.PAYMENT_URL,
  ...attemptLogSettings,
};
const settingsOf = new Map<string, TProperties>([
  ['api-system-1', sourceApiSettings],
  ['api-system-2', sourceApiSettings],
  [
    'storefront',
    {
      ...processSettings,
      ...databaseSettings,
      ...rabbitmqSettings,
      ...destinationSettings,
      ...attemptLogSettings,
      ...webSettings,
      SOURCE_API_TOKEN: sourceSettings.SOURCE_API_TOKEN,
    },
  ],
  ['consumer', settingsOfConsumer],
  ['kafka-relay', { ...processSettings, ...rabbitmqSettings, ...kafkaRelaySettings }],
]);

const programs = Object.entries(demonstration.programs);
const programPorts = Object.fromEntries(programs.map(([, { portVariable, port }]) => [portVariable, port]));
const ports: Record<string, unknown> = { ...readConfiguration(KNOWN_SETTINGS, {}), ...programPorts };

const stopTimeout = parseDuration(readConfiguration(processSettings, {}).STOP_TIMEOUT);

/** The user and password in the URLs of servers. */
const LOGIN = `${USER}:\${SERVERS_PASSWORD}`;

/** The environment variables of third-party images that the Compose files set. */
const knownVariables = [
  ...['POSTGRES_USER', 'POSTGRES_PASSWORD', 'POSTGRES_DB', 'POSTGRES_INITDB_ARGS'],
  'RABBITMQ_DEFAULT_PASS',
  ...['ME_CONFIG_MONGODB_URL', 'ME_CONFIG_BASICAUTH', 'ME_CONFIG_OPTIONS_READONLY'],
  ...['GF_AUTH_ANONYMOUS_ENABLED', 'GF_AUTH_ANONYMOUS_ORG_ROLE', 'GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH'],
  ...['GF_ANALYTICS_REPORTING_ENABLED', 'GF_ANALYTICS_CHECK_FOR_UPDATES', 'GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES'],
  ...['GF_NEWS_NEWS_FEED_ENABLED', 'GF_PLUGINS_PREINSTALL_DISABLED', 'GLIBC_TUNABLES'],
  ...['REDISCLI_AUTH', 'ME_CONFIG_BASICAUTH_USERNAME', 'ME_CONFIG_BASICAUTH_PASSWORD'],
  ...['GF_AUTH_DISABLE_LOGIN_FORM', 'GF_AUTH_BASIC_ENABLED'],
  ...['KAFKA_NODE_ID', 'KAFKA_PROCESS_ROLES', 'KAFKA_CONTROLLER_QUORUM_VOTERS', 'KAFKA_CONTROLLER_LISTENER_NAMES'],
  ...['KAFKA_LISTENERS', 'KAFKA_ADVERTISED_LISTENERS', 'KAFKA_LISTENER_SECURITY_PROTOCOL_MAP', 'KAFKA_LOG_DIRS'],
  ...['KAFKA_INTER_BROKER_LISTENER_NAME', 'KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR'],
  ...['KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR', 'KAFKA_TRANSACTION_STATE_LOG_MIN_ISR'],
];

/** Returns the stages of our Dockerfile that `target` consists of. */
function stages(target: string): string {
  const stage = new RegExp(`^FROM (\\S+) AS ${target}$[^]*?(?=^FROM|$(?![^]))`, 'm').exec(dockerfile);
  return stage ? `${stages(stage[1] ?? '')}${stage[0]}` : '';
}

const variablesOfImage = (target: string) =>
  [...stages(target).matchAll(/^ENV (.*)$/gm)].flatMap(([, line = '']) =>
    [...line.matchAll(/(\w+)=("[^"]*"|\S*)/g)].map(([, name = '', value = '']): [string, string] => [
      name,
      value.replaceAll('"', ''),
    ]),
  );

/** Returns the environment of one of our processes if the user has set `given`. */
function environmentOf(service: Service, given: Record<string, string> = {}): Record<string, string> {
  const filled = Object.entries(service.environment ?? {}).map(([name, value]): [string, string] => [
    name,
    value
      .replace(/\$\{(\w+):\+([^}]*)\}/g, (_, variable: string, text: string) => (given[variable] ? text : ''))
      .replace(/\$\{(\w+):-([^}]*)\}/g, (_, variable: string, preset: string) => given[variable] ?? preset)
      .replaceAll('${SERVERS_PASSWORD}', 'secret'),
  ]);
  return Object.fromEntries([...variablesOfImage(service.build?.target ?? ''), ...filled]);
}

/** Returns the top-level folders and files that contain the given programs and everything that they import. */
function placesOf(...programs: string[]): string[] {
  const files = new Set(programs);
  for (const file of files)
    for (const { fileName } of ts.preProcessFile(read(file)).importedFiles)
      if (/^\..*\.ts$/.test(fileName)) files.add(join(dirname(file), fileName));
  return [...new Set([...files].map((file) => file.split('/')[0] ?? ''))];
}

/** Matches a management client with these addresses. */
const managed = (...addresses: string[]): unknown => expect.objectContaining({ addresses });

describe('images', () => {
  const named = [
    ...Object.values(compose.services).flatMap(({ image }) => image ?? []),
    ...[dockerfile, brokerDockerfile, monitoringDockerfile].flatMap((text) =>
      [...text.matchAll(/^FROM (\S+:\S+)/gm)].map((match) => match[1] ?? ''),
    ),
  ];

  test.each(named)('%s is pinned to a full version', (image) => {
    // PostgreSQL versions have two numbers.
    expect(image).toMatch(/^postgres:\d+\.\d+$|:v?\d+\.\d+\.\d+(-slim|-management)?$/);
  });

  // Under umask 077, only the owner can read the files of the checkout. Our processes, Prometheus and Grafana run as other
  // users.
  test('files copied from the checkout are readable by every user of a container', () => {
    const copies = [stages('demonstration'), brokerDockerfile, monitoringDockerfile].flatMap((text) =>
      [...text.matchAll(/^COPY (?!.*--from=).*$/gm)].map(([copy]) => copy),
    );
    expect(copies.length).toBeGreaterThan(4);
    // Symbolic modes need a newer engine than the oldest supported one.
    for (const copy of copies) expect(copy).toMatch(/^COPY --chmod=(755|644) /);
    const mounts = [compose, newerBroker, cluster].flatMap(({ services }) =>
      Object.values(services).flatMap(({ volumes = [] }) => volumes),
    );
    expect(mounts.filter((mount) => /^[./~]/.test(mount))).toEqual([]);
    for (const path of ['docker-compose.yml', 'docker-compose.cluster.yml'])
      expect(read(path)).toContain('target: /etc/rabbitmq/users.json, mode: 0444 }');
  });

  test('the image is built from every folder that our programs import from', () => {
    const places = placesOf('cli/main.ts', 'index.ts', 'build/build.ts', 'ingestion.config.ts');
    expect(places).toContain('messages');
    const included = read('.dockerignore').split('\n');
    for (const place of places) expect(included).toContain(`!${place}`);
  });

  test('every process of the demonstration runs a command of the same image', () => {
    const commands = [...settingsOf.keys()].map((name) => {
      const { build, command = [] } = compose.services[name] ?? {};
      expect(build).toEqual({ context: '.', target: 'demonstration' });
      return command.join(' ');
    });
    expect(commands).toEqual(['source system_1', 'source system_2', 'web', 'consumer', 'kafka-relay']);
  });

  test('MongoDB starts on Linux 6.19 to 7.0.13', () => {
    for (const { environment } of [compose.services.mongo ?? {}, upgrade ?? {}])
      expect(environment?.GLIBC_TUNABLES).toBe('glibc.pthread.rseq=1');
  });

  test('Grafana does not download plug-ins when it starts', () => {
    expect(compose.services.grafana?.environment?.GF_PLUGINS_PREINSTALL_DISABLED).toBe('true');
  });

  test('the delayed-message plugin is pinned by its checksum and enabled', () => {
    expect(brokerDockerfile).toMatch(/^ADD .*--checksum=sha256:[0-9a-f]{64} /m);
    expect(brokerDockerfile).toContain('/v4.2.0/rabbitmq_delayed_message_exchange-4.2.0.ez');
    expect(read('rabbitmq/enabled_plugins')).toContain('rabbitmq_delayed_message_exchange');
  });

  test('RabbitMQ has the same configuration with and without Docker', () => {
    const local = read('local/services/servers.ts');
    const settings = ['rabbitmq/rabbitmq.conf', 'rabbitmq/advanced.config'].flatMap((path) =>
      read(path)
        .split('\n')
        .filter((line) => line !== '' && !/^(#|%%)/.test(line)),
    );
    // Without Docker, the files are in the data folder.
    for (const setting of settings) expect(local).toContain(setting.replace('/etc/rabbitmq/', '${folder}/'));
  });

  test('the servers have the same users with and without Docker', () => {
    const { configs } = compose;
    expect(configs['postgres-user']?.content.replaceAll('$$', () => '$')).toBe(postgresUser('${SERVERS_PASSWORD}'));
    expect(configs['rabbitmq-users']?.content).toBe(rabbitmqUsers('${SERVERS_PASSWORD}'));
  });

  test('PostgreSQL allows enough connections for the maximum number of consumers and two storefronts', () => {
    const most = mostConnections(50, 2).connections;
    for (const name of ['db1', 'db2', 'endput']) {
      const [program, , setting = ''] = compose.services[name]?.command ?? [];
      expect(program).toBe('postgres');
      const connections = Number(/^max_connections=(\d+)$/.exec(setting)?.[1]);
      expect(connections).toBeGreaterThan(most);
      expect(connectionsFor(50)).toBeGreaterThan(most);
    }
  });

  test('our images are labeled with the version of the package', () => {
    const { version } = JSON.parse(read('package.json')) as { version: string };
    expect(dockerfile).toContain(`ARG VERSION=${version}\n`);
  });

  test('our images run Node with the same options as without Docker', () => {
    const options = Object.fromEntries(variablesOfImage('demonstration')).NODE_OPTIONS?.split(' ');
    expect(options).toEqual([...NODE_OPTIONS, '--enable-source-maps']);
  });

  test('our processes do not run as root', () => {
    const users = [...stages('demonstration').matchAll(/^USER (\S+)$/gm)];
    expect(users.at(-1)?.[1]).toBe('node');
  });
});

describe('settings', () => {
  test.each([...settingsOf])('%s gets all of its settings and no other variables', (name, settings) => {
    const service = compose.services[name] ?? {};
    expect(Object.keys(service.environment ?? {}).filter((variable) => !(variable in settings))).toEqual([]);
    // The Dockerfile says why the image does not set this port.
    const given = ['WEB_HTTP_PORT', ...Object.keys(environmentOf(service))];
    expect(Object.keys(settings).filter((setting) => !given.includes(setting))).toEqual([]);
  });

  test.each([...settingsOf.keys()])('settings of the user are passed to %s under the same name', (name) => {
    for (const [variable, value] of Object.entries(compose.services[name]?.environment ?? {}))
      if (['SOURCE_API_URLS', 'ALLOWED_ORIGINS'].includes(variable))
        expect(value).toMatch(new RegExp(`:800\\d\\$\\{${variable}:\\+,\\}\\$\\{${variable}:-\\}$`));
      else if (variable === 'PAYMENT_URL') expect(value).toMatch(/^\$\{PAYMENT_URL:-http:/);
      else if (value.replaceAll('${SERVERS_PASSWORD}', '').includes('$')) expect(value).toBe(`\${${variable}:-}`);
  });

  test('without any settings, every process uses its defaults', () => {
    const { consumer = {} } = compose.services;
    const environment = environmentOf(consumer);
    const { ALLOWED_ORIGINS } = environment;
    expect(readConfiguration(settingsOfConsumer, environment)).toEqual({
      ...readConfiguration(settingsOfConsumer, {}),
      ...{ HTTP_HOST: '0.0.0.0', ALLOWED_ORIGINS },
      RABBITMQ_URL: 'amqp://ingestion:secret@rabbitmq:5672',
      RABBITMQ_MANAGEMENT_URL: 'http://rabbitmq:15672',
      DESTINATION_DATABASE_URL: 'postgres://ingestion:secret@endput:5432/db_postgres_endput',
      ATTEMPT_LOG_URL: 'mongodb://mongo:27017/attempt_log',
      PAYMENT_URL: 'http://payment-provider:8090/payments',
    });
    for (const [name, system] of [
      ['api-system-1', 'system_1'],
      ['api-system-2', 'system_2'],
    ] as const) {
      const configuration = readConfiguration(sourceApiSettings, environmentOf(compose.services[name] ?? {}));
      expect(configuration).toMatchObject({ SYSTEM: system, HTTP_HOST: '0.0.0.0', LOG_LEVEL: 'info' });
    }
  });

  test('settings of the user take effect', () => {
    const environment = environmentOf(compose.services.consumer ?? {}, { RETRY_DELAYS: '1s,5s', BATCH_SIZE: '7' });
    const { BATCH_SIZE, MAX_ATTEMPTS, RETRY_DELAYS } = readConfiguration(settingsOfConsumer, environment);
    expect(BATCH_SIZE).toBe(7);
    expect(retryPolicyOf(MAX_ATTEMPTS, RETRY_DELAYS).delays).toEqual([1_000, 5_000]);
  });

  test('every URL points to a service of the file, and to the database that it creates', () => {
    const urls = services.flatMap(([, service]) =>
      // Without URLs given by the user.
      Object.entries(service.environment ?? {}).filter(([name, url]) => name.endsWith('_URL') && !url.startsWith('${')),
    );
    expect(urls.length).toBeGreaterThan(8);
    for (const [, url] of urls) {
      const { hostname, pathname, protocol } = new URL(url);
      expect(Object.keys(compose.services)).toContain(hostname);
      if (protocol === 'postgres:')
        expect(pathname.slice(1)).toBe(compose.services[hostname]?.environment?.POSTGRES_DB);
    }
  });

  test('the storefront knows the API of each source by the name of its system', () => {
    const { storefront = {} } = compose.services;
    for (const { system, url } of listSourceApis(environmentOf(storefront).SOURCE_API_URLS ?? '')) {
      const { SYSTEM, HTTP_PORT } = compose.services[new URL(url).hostname]?.environment ?? {};
      expect([SYSTEM, HTTP_PORT]).toEqual([system, new URL(url).port]);
    }
    expect(listSourceApis(environmentOf(storefront).SOURCE_API_URLS ?? '')).toHaveLength(2);
    const own = 'system_1=http://127.0.0.1:8001,warehouse=http://host.docker.internal:8004';
    const more = listSourceApis(environmentOf(storefront, { SOURCE_API_URLS: own }).SOURCE_API_URLS ?? '');
    expect(more.map(({ system, url }) => `${system} ${url}`)).toEqual([
      'system_1 http://api-system-1:8001',
      'system_2 http://api-system-2:8002',
      'warehouse http://host.docker.internal:8004',
    ]);
    expect(storefront.extra_hosts).toEqual(['host.docker.internal:host-gateway']);
  });

  test('no server has a default password: all use SERVERS_PASSWORD, and Grafana does not allow logins', () => {
    const files = ['docker-compose.yml', 'docker-compose.cluster.yml'].map(read).join();
    const logins = [...files.matchAll(/:\/\/([^\s/]+)@/g)].map(([, login]) => login);
    // Redis has a password, but no user name.
    expect(new Set(logins)).toEqual(new Set([LOGIN, ':${SERVERS_PASSWORD}']));
    const given = [...Object.values(compose.services), ...Object.values(cluster.services)].flatMap(({ environment }) =>
      Object.entries(environment ?? {}).filter(([name]) => /^(?!DESK_).*PASSWORD$|^REDISCLI_AUTH$/.test(name)),
    );
    expect(new Set(given.map(([, password]) => password))).toEqual(new Set(['${SERVERS_PASSWORD}']));
    const { users } = JSON.parse(rabbitmqUsers('secret')) as { users: object[] };
    expect(users).toMatchObject([
      { name: USER, password: 'secret' },
      { name: 'guest', password_hash: '' },
    ]);
    expect(compose.services['mongo-express']?.environment).toMatchObject({ ME_CONFIG_BASICAUTH: 'true' });
    expect(compose.services.grafana?.environment).toMatchObject({
      GF_AUTH_DISABLE_LOGIN_FORM: 'true',
      GF_AUTH_BASIC_ENABLED: 'false',
    });
  });

  test('the APIs accept the host names that storefront and Prometheus use', () => {
    const { storefront = {} } = compose.services;
    const { scrape_configs: jobs } = parse(read('monitoring/prometheus.yml')) as {
      scrape_configs: { job_name: string; static_configs?: { targets: string[] }[] }[];
    };
    const named = jobs.filter(({ job_name }) => settingsOf.has(job_name) || job_name === 'source-api');
    const hosts = [
      ...listSourceApis(environmentOf(storefront).SOURCE_API_URLS ?? '').map(({ url }) => new URL(url).host),
      ...named.flatMap(({ static_configs = [] }) => static_configs.flatMap(({ targets }) => targets)),
    ];
    expect(hosts).toHaveLength(4);
    for (const host of hosts) {
      const service = compose.services[host.split(':')[0] ?? ''] ?? {};
      const refusalOf = createOriginCheck(
        listOrigins({ ALLOWED_ORIGINS: environmentOf(service).ALLOWED_ORIGINS ?? '', HTTP_HOST: '0.0.0.0' }),
      );
      expect(refusalOf({ headers: { host } }), host).toBeUndefined();
    }
  });

  test('servers get only variables that their images support', () => {
    const others = services.filter(
      ([name]) => !settingsOf.has(name) && !(name.replace('-', '_') in demonstration.programs),
    );
    const variables = others.flatMap(([, { environment }]) => Object.keys(environment ?? {}));
    expect(variables.filter((variable) => !knownVariables.includes(variable))).toEqual([]);
  });

  test('every variable that the file reads is a documented setting', () => {
    const all = {
      ...sourceApiSettings,
      ...destinationSettings,
      ...consumerSettings,
      ...attemptLogSettings,
      ...webSettings,
      ...KNOWN_SETTINGS,
      ...programPorts,
    };
    const asked = [...read('docker-compose.yml').matchAll(/\$\{(\w+)/g)].map((match) => match[1] ?? '');
    expect(asked.filter((name) => !(name in all))).toEqual([]);
  });
});

describe('services', () => {
  test('every port is published on 127.0.0.1 only, can be changed, and has the documented default', () => {
    const published = services.flatMap(([, service]) => service.ports ?? []);
    const defaults = published.map((port) => {
      const [, variable = '', preset] = /^127\.0\.0\.1:\$\{(\w+):-(\d+)\}:\d+$/.exec(port) ?? [];
      expect(Number(preset), port).toBe(ports[variable]);
      return preset;
    });
    expect(new Set(defaults).size).toBe(defaults.length);
  });

  test('the launcher knows every published port and its setting', () => {
    const published = services.flatMap(([service, { ports = [] }]) =>
      ports.map((port) => {
        const [, variable = '', target = ''] = /\$\{(\w+):-\d+\}:(\d+)$/.exec(port) ?? [];
        return [`${service}:${target}`, variable];
      }),
    );
    const known = servicesInDocker(demonstration).map(({ container, variable }) => [container, variable]);
    expect(published.sort()).toEqual(known.sort());
  });

  test('several copies of the consumer can run', () => {
    expect(compose.services.consumer).not.toHaveProperty('ports');
    expect(compose.services.consumer).not.toHaveProperty('container_name');
  });

  test.each(services)('%s has a health check, restarts after a failure and has time to stop', (_name, service) => {
    expect(service.healthcheck !== undefined || stages(service.build?.target ?? '').includes('\nHEALTHCHECK ')).toBe(
      true,
    );
    expect(service.restart).toBe('unless-stopped');
    const grace = parseDuration(service.stop_grace_period ?? '0s');
    expect(grace).toBeGreaterThan(stopTimeout);
  });

  test('only Mongo Express waits until the attempt log is healthy', () => {
    const waiting = services.filter(([, { depends_on }]) => depends_on?.mongo?.condition === 'service_healthy');
    expect(waiting.map(([name]) => name)).toEqual(['mongo-express']);
  });

  test('all data is in named volumes, which PostgreSQL 18 expects at the parent of its data directory', () => {
    const mounts = Object.values(compose.services).flatMap(({ volumes = [] }) => volumes);
    const names = mounts.map((mount) => mount.split(':')[0]);
    expect([...new Set(names)].sort()).toEqual(Object.keys(compose.volumes).sort());
    for (const name of ['db1', 'db2', 'endput'])
      expect(compose.services[name]?.volumes).toEqual([`${name}-data:/var/lib/postgresql`]);
  });

  test('MongoDB 8.0 has a new volume, and only the upgrade uses the volume of 8.2', () => {
    expect(upgrade).toMatchObject({ profiles: ['mongo-upgrade'], volumes: ['mongo-data:/data/db'] });
    expect(upgrade?.image).toMatch(/^mongo:8\.2\./);
    expect(compose.services.mongo?.image).toMatch(/^mongo:8\.0\./);
    expect(services.flatMap(([, { volumes = [] }]) => volumes).join()).not.toContain('mongo-data');
  });

  test('the file for RabbitMQ 4.3 changes only the image and the volume of the broker', () => {
    expect(Object.keys(newerBroker.services)).toEqual(['rabbitmq']);
    const { build, volumes } = newerBroker.services.rabbitmq ?? {};
    expect(brokerDockerfile).toMatch(new RegExp(`^FROM rabbitmq:4\\.3\\S* AS ${build?.target ?? ''}$`, 'm'));
    expect(volumes).not.toEqual(compose.services.rabbitmq?.volumes);
  });
});

describe('the file for a cluster', () => {
  const NODES = ['rabbitmq', 'rabbitmq-2', 'rabbitmq-3'];
  const nodes = NODES.map((name) => cluster.services[name] ?? {});
  const conf = read('rabbitmq/cluster.conf');

  test('runs three nodes of RabbitMQ 4.3 with separate names and volumes', () => {
    expect(brokerDockerfile).toMatch(/^FROM rabbitmq:4\.3\S* AS rabbitmq-4\.3$/m);
    expect(brokerDockerfile).toMatch(/^FROM rabbitmq-4\.3 AS rabbitmq-4\.3-cluster$/m);
    for (const { build } of nodes) expect(build?.target).toBe('rabbitmq-4.3-cluster');
    expect(nodes.map(({ hostname }) => hostname)).toEqual(NODES);
    const data = nodes.flatMap(({ volumes = [] }) => volumes.filter((mount) => mount.endsWith(':/var/lib/rabbitmq')));
    expect(new Set(data).size).toBe(3);
    const volumes = nodes.flatMap(({ volumes = [] }) => volumes.map((mount) => mount.split(':')[0]));
    expect([...new Set(volumes)].sort()).toEqual(Object.keys(cluster.volumes).sort());
    expect(Object.keys(compose.volumes).filter((name) => name in cluster.volumes)).toEqual([]);
  });

  test('lets the nodes find each other and share a generated cookie, and publishes no further ports', () => {
    const named = [...conf.matchAll(/^cluster_formation\.classic_config\.nodes\.\d = rabbit@(\S+)$/gm)];
    expect(named.map(([, host]) => host)).toEqual(NODES);
    const cookies = nodes.map(({ volumes = [] }) => volumes.filter((mount) => mount.includes('cookie')));
    expect(new Set(cookies.flat()).size).toBe(1);
    expect(cookies.every((mounts) => mounts.length === 1)).toBe(true);
    for (const { environment = {}, ports } of nodes) {
      expect(Object.keys(environment).filter((name) => !knownVariables.includes(name))).toEqual([]);
      expect(ports).toBeUndefined();
    }
  });

  test.each(NODES.slice(1))(
    '%s has the same health check, restart policy and time to stop as the first node',
    (name) => {
      const { healthcheck, restart, stop_grace_period } = cluster.services[name] ?? {};
      const { rabbitmq = {} } = compose.services;
      expect({ healthcheck, restart, stop_grace_period }).toEqual({
        healthcheck: rabbitmq.healthcheck,
        restart: rabbitmq.restart,
        stop_grace_period: rabbitmq.stop_grace_period,
      });
    },
  );

  test.each([...settingsOf.keys()])('%s knows all nodes and replicates each queue to all of them', (name) => {
    const environment = { ...compose.services[name]?.environment, ...cluster.services[name]?.environment };
    const settings = readConfiguration(rabbitmqSettings, {
      RABBITMQ_URL: environment.RABBITMQ_URL,
      RABBITMQ_MANAGEMENT_URL: environment.RABBITMQ_MANAGEMENT_URL,
      QUEUE_MEMBERS: environment.QUEUE_MEMBERS,
    });
    expect(splitUrls(settings.RABBITMQ_URL)).toEqual(NODES.map((node) => `amqp://${LOGIN}@${node}:5672`));
    expect(brokerOf(settings).replication).toMatchObject({
      members: 3,
      management: managed(...NODES.map((node) => `http://${node}:15672`)),
    });
  });

  test('changes nothing else', () => {
    expect(Object.keys(cluster.services).sort()).toEqual(
      [...NODES, 'teams-desk', ...settingsOf.keys(), 'prometheus'].sort(),
    );
    expect(cluster.services.prometheus).toEqual({ build: { target: 'prometheus-cluster' } });
    // Replaces the file that lists a single node.
    expect(monitoringDockerfile).toMatch(
      /^FROM prometheus AS prometheus-cluster\nCOPY .* rabbitmq-nodes-cluster\.yml \/etc\/prometheus\/rabbitmq-nodes\.yml$/m,
    );
    const [{ targets }] = parse(read('monitoring/rabbitmq-nodes-cluster.yml')) as [{ targets: string[] }];
    expect(targets).toEqual(NODES.map((node) => `${node}:15692`));
  });
});

describe('the file for several storefronts', () => {
  const { storefront = {}, ...others } = storefronts.services;

  test('changes only the number of copies and the range of their ports', () => {
    expect(others).toEqual({});
    expect(Object.keys(storefront).sort()).toEqual(['depends_on', 'deploy', 'ports']);
    expect(compose.services.storefront).not.toHaveProperty('container_name');
    const [port = '', ...more] = storefront.ports ?? [];
    expect(more).toEqual([]);
    const [, first, last, target] = /^127\.0\.0\.1:\$\{STOREFRONT_PORTS:-(\d+)-(\d+)\}:(\d+)$/.exec(port) ?? [];
    expect([first, last, target]).toEqual(['8000', '8009', '8000']);
    expect(ports.STOREFRONT_PORTS).toBe('8000-8009');
    expect(ports.WEB_PORT).toBe(8000);
  });

  test('starts other services with a port of that range first', () => {
    const within = services.filter(([name, service]) =>
      (service.ports ?? []).some((port) => name !== 'storefront' && /:-800\d\}/.test(port)),
    );
    expect(Object.keys(storefront.depends_on ?? {}).sort()).toEqual(within.map(([name]) => name).sort());
  });

  test('keeps the volume with the secrets that all copies share', () => {
    expect(compose.services.storefront?.volumes).toEqual(['desk-secrets:/var/lib/order-ingestion/desk']);
    expect(stages('demonstration')).toContain('ENV DESK_SECRETS_FOLDER=/var/lib/order-ingestion/desk\n');
    expect(stages('demonstration')).toMatch(/ install -d -m 700 -o node -g node \/var\/lib\/order-ingestion\/desk /);
  });
});
