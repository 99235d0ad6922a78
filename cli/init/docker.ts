import { readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { findSourceConfig, isModule } from '../../config/toolchain.ts';
import { BASE_IMAGE } from '../../local/docker/base-image.ts';
import { chooseNames, INTAKE_IN_DOCKER, type Project, servicesOf } from '../../local/layout.ts';
import type { Database } from '../../local/service.ts';
import { serversPassword } from '../../local/settings.ts';
import { hasBroker } from '../../messages/message-kind.ts';
import { isError } from '../../runtime/errors.ts';
import { saveSourceToken } from './dot-env.ts';

const DOCKERFILE = `# The image with your kinds of messages. Build the one below it first, after each update of the package:
#   docker build -t ${BASE_IMAGE} node_modules/order-ingestion
FROM ${BASE_IMAGE}
# If your kinds import further packages: USER root, RUN npm install NAME, USER node
# .dockerignore lists the files to copy.
COPY --chmod=755 . ./
`;

const AS_COMMONJS = `# Your package.json does not have "type": "module", unlike that of the image.
USER root
RUN sed -i 's/"type": "module", //' package.json
USER node
`;

const IGNORED = `# The image gets only these files. Add any others that your config imports.
*
!ingestion.config.*
!tsconfig*.json
!*.ts
!*.sql
!kinds
!src
`;

const WEB_PORT = "'127.0.0.1:${WEB_PORT:-8000}:8000'";
const WITH_INTAKE = `environment:
      <<: *environment
      INTAKE_PORT: '${INTAKE_IN_DOCKER}'
    ports:
      - ${WEB_PORT}
      # This port serves only webhooks. Point your proxy or tunnel here.
      - '127.0.0.1:\${INTAKE_PORT:-${INTAKE_IN_DOCKER}}:${INTAKE_IN_DOCKER}'`;

const BROKER = {
  environment: `
    RABBITMQ_URL: amqp://ingestion:\${SERVERS_PASSWORD:?}@rabbitmq:5672
    RABBITMQ_MANAGEMENT_URL: http://rabbitmq:15672`,
  dependency: '\n    rabbitmq: { condition: service_healthy }',
  service: `
  rabbitmq:
    image: rabbitmq:4.3.6-management
    restart: unless-stopped
    # The data folder is named after the host.
    hostname: rabbitmq
    user: rabbitmq
    environment:
      RABBITMQ_DEFAULT_USER: ingestion
      RABBITMQ_DEFAULT_PASS: \${SERVERS_PASSWORD:?}
    ports:
      - '127.0.0.1:\${RABBITMQ_PORT:-5672}:5672'
      - '127.0.0.1:\${RABBITMQ_MANAGEMENT_PORT:-15672}:15672'
    volumes: ['rabbitmq-data:/var/lib/rabbitmq']
    healthcheck:
      test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/5672']
      interval: 30s
      timeout: 20s
      start_period: 120s
      start_interval: 1s
`,
  volume: '  rabbitmq-data:\n',
};

/** Builds the config-dependent parts of the Compose file. Service and variable names must match what the launcher expects. */
function partsOf(project: Project) {
  const { sources } = project;
  const { web, intake, destination, systems, attached, shared } = servicesOf(project);
  const apis = [...systems, ...attached].map(({ name, api }) => {
    const [service = ''] = api.container.split(':');
    const port = sources[name]?.port || 8001;
    const system = systems.find((one) => one.name === name)?.server;
    return { name, service, port, system, published: `\${${api.variable}:-${api.port ?? 0}}` };
  });
  const services = apis.map(
    ({ name, service, port, published, system }) => `
  ${service}:
    <<: *process
    command: [source, ${name}]
    environment:
      <<: *environment
      HTTP_PORT: '${port}'
      ALLOWED_ORIGINS: http://${service}:${port}${
        system
          ? `
      SOURCE_DATABASE_URL: ${urlOf(system)}${shared.map(({ compose }) => compose.environment).join('')}
    depends_on:
      ${system.name}: { condition: service_healthy }
      rabbitmq: { condition: service_healthy }${shared.map((server) => `\n      ${server.name}: { condition: service_started }`).join('')}`
          : ''
      }
    ports: ['127.0.0.1:${published}:${port}']
`,
  );
  const databases = systems.map(({ server }) => server);
  const servers = [
    ...databases.map((server) => postgres(server, server.port)),
    ...shared.map(({ compose }) => compose.service),
  ];
  const urls = apis.map(({ name, service, port }) => `${name}=http://${service}:${port}`);
  return {
    environment:
      urls.length > 0 ? `\n    SOURCE_API_URLS: ${urls.join(',')}\n    SOURCE_API_TOKEN: \${SOURCE_API_TOKEN:-}` : '',
    services: [...services, ...servers.map((server) => `\n${server}`)].join(''),
    volumes: [...databases, ...shared].map(({ name }) => `  ${name}-data:\n`).join(''),
    web: web.title,
    webPorts: intake.length > 0 ? WITH_INTAKE : `ports: [${WEB_PORT}]`,
    destination,
    broker: hasBroker(project.kinds) ? BROKER : undefined,
  };
}

const urlOf = ({ container, database }: Database): string =>
  `postgres://ingestion:\${SERVERS_PASSWORD:?}@${container}/${database}`;

const postgres = ({ name: service, database, variable }: Database, port = 0): string => `  ${service}:
    image: postgres:18.6
    restart: unless-stopped
    environment:
      POSTGRES_USER: ingestion
      POSTGRES_PASSWORD: \${SERVERS_PASSWORD:?}
      POSTGRES_DB: ${database}
    ports: ['127.0.0.1:\${${variable}:-${port}}:5432']
    volumes: ['${service}-data:/var/lib/postgresql']
    healthcheck:
      test: [CMD, pg_isready, -q, -h, 127.0.0.1, -U, ingestion, -d, ${database}]
      interval: 15s
      timeout: 10s
      start_period: 120s
      start_interval: 1s
`;

/** Forwards environment variables referenced in the config's code, such as source URLs. Skips variables that the Compose file already sets. */
function variablesOf(config: string): string {
  const names = [...config.matchAll(/process\.env(?:\.|\[['"])([A-Za-z_]\w*)/g)].map(([, name = '']) => name);
  const alreadySet =
    /^(RABBITMQ(_MANAGEMENT)?_URL|DESTINATION_DATABASE_URL|ATTEMPT_LOG_URL|SOURCE_API_(URLS|TOKEN)|WEB_METRICS_PORT|NODE_ENV)$/;
  const lines = [...new Set(names)].filter((name) => !alreadySet.test(name)).map((name) => `\n    ${name}:`);
  const comment = `
    # List the variables that your config reads. Their values come from .env or your shell.
    # In a container, this machine is host.docker.internal instead of localhost.`;
  return comment + lines.join('');
}

const composeFile = (
  { web, webPorts, destination, broker, ...sources }: ReturnType<typeof partsOf>,
  variables: string,
): string => `# Runs everything in containers: docker compose up --build
# Compose reads SERVERS_PASSWORD from .env. All ports are published on 127.0.0.1 only.

x-process: &process
  build: .
  restart: unless-stopped
  init: true
  stop_grace_period: 30s
  environment: &environment${broker?.environment ?? ''}
    DESTINATION_DATABASE_URL: ${urlOf(destination)}
    # Every attempt is recorded in the same database, in a schema of its own.
    ATTEMPT_LOG_URL: ${urlOf(destination)}
    # Prometheus can scrape the web process on this port from another container, without a login.
    WEB_METRICS_PORT: '8004'${sources.environment}${variables}
  extra_hosts: ['host.docker.internal:host-gateway']
  depends_on:
    ${destination.name}: { condition: service_healthy }${broker?.dependency ?? ''}

services:
  # Its command says which process a container runs.
  consumer:
    <<: *process
    command: [consumer]
    deploy: { replicas: '\${CONSUMERS:-1}' }

  ${web}:
    <<: *process
    command: [web]
    # The secrets of the dead-letter desk.
    volumes: ['desk-secrets:/var/lib/order-ingestion/desk']
    ${webPorts}
${sources.services}
  # The destination database. To use one that you have, change DESTINATION_DATABASE_URL.
${postgres(destination, 5434)}${broker?.service ?? ''}
volumes:
  desk-secrets:
  ${destination.name}-data:
${broker?.volume ?? ''}${sources.volumes}`;

const NEXT = `
Run everything in containers:

  docker build -t ${BASE_IMAGE} node_modules/order-ingestion
  docker compose up --build

npx order-ingestion start does both if ingestion.config.ts contains compose: 'docker-compose.yml'.
After you add a source or the broker to the config, rename docker-compose.yml to docker-compose.old.yml and run this command again.
`;

/** Writes the project's Docker files to `folder`, without overwriting existing files. Resolves with the message to print. */
export async function initDocker(folder: string, project: Project): Promise<string> {
  // Scan the kinds too, because they also read environment variables, such as webhook secrets.
  const config = findSourceConfig(folder) ?? 'ingestion.config.ts';
  const base = dirname(config);
  const inKinds = await readdir(join(folder, base, 'kinds'), { recursive: true }).catch(() => []);
  const code = [
    config,
    ...inKinds.filter((name) => /(?<!\.test)\.[cm]?[jt]s$/.test(name)).map((name) => join(base, 'kinds', name)),
  ];
  const configs = await Promise.all(code.map((name) => readFile(join(folder, name), 'utf8').catch(() => '')));
  // If an old Compose file was moved aside, reuse its service names so that the new file keeps the same data volume.
  const others = (await readdir(folder)).filter((name) => name.includes('compose'));
  const earlier = await Promise.all(others.map((name) => readFile(join(folder, name), 'utf8').catch(() => '')));
  const names = chooseNames(project, (name) => earlier.some((text) => text.includes(`\n  ${name}:`)));
  const compose = composeFile(partsOf({ ...project, names }), variablesOf(configs.join('\n')));
  const files = {
    Dockerfile: isModule(join(folder, 'any.js')) ? DOCKERFILE : DOCKERFILE + AS_COMMONJS,
    '.dockerignore': ['.', 'src'].includes(base) ? IGNORED : `${IGNORED}!${base}\n`,
    'docker-compose.yml': compose,
  };
  const lines: string[] = [];
  for (const [file, text] of Object.entries(files))
    try {
      await writeFile(join(folder, file), text, { flag: 'wx' });
      lines.push(`  created ${file}`);
    } catch (error) {
      if (!(isError(error) && 'code' in error && error.code === 'EEXIST')) throw error;
      lines.push(`  ${file} exists and was left as it is`);
    }
  // In a container, a source listens on all addresses, and so needs a token.
  if (Object.keys(project.sources).length > 0)
    lines.push(...(await saveSourceToken(folder)).map((line) => `  ${line}`));
  serversPassword({}, join(folder, '.env')).savePassword();
  return `${lines.join('\n')}\n${NEXT}`;
}
