import { randomUUID } from 'node:crypto';
import { redisUrl } from './context.ts';
import { addOperator, createDatabase, createDestination, createEndput, queryOnce } from './databases.ts';
import { embedConsumer, embedSource, embedStorefront } from './embedded.ts';
import { eventually } from './eventually.ts';
import {
  type OurService,
  startConsumer,
  startRelay,
  startSource,
  startStorefront,
  startTreacherousConsumer,
} from './processes.ts';
import { createVhost, installedBroker, messagesIn, type RunningBroker } from './vhosts.ts';

/** The servers of a system under test. */
export interface SystemUrls {
  rabbitmq: string;
  /** The broker's management API. */
  management: string;
  redis: string;
  sources: string[];
  endput: string;
  attemptLog: string;
}

/** The number of rows in a source, and of its messages in each state. */
export interface SourceCounts {
  rows: number;
  stored: number;
  dead: number;
  waiting: number;
}

/**
 * Runs the services of a system on existing servers, and queries their results. The `embed` methods run them inside the test worker. The
 * `start` methods run processes with the config in `folder`, by default that of the demonstration.
 */
export function createSystem(urls: SystemUrls, env: Record<string, string> = {}, folder?: string) {
  const services: OurService[] = [];
  // The Redis server is shared, so source names must be unique.
  const suffix = randomUUID().replaceAll('-', '').slice(0, 8);
  const shared = {
    RABBITMQ_URL: urls.rabbitmq,
    RABBITMQ_MANAGEMENT_URL: urls.management,
    // A busy machine must not break connections. Tests of silent outages set a shorter one.
    RABBITMQ_HEARTBEAT: '60',
    RETRY_DELAYS: '200ms',
    ATTEMPT_LOG_TTL: '1h',
    ...env,
  };
  const consumerEnv = { ...shared, DESTINATION_DATABASE_URL: urls.endput, ATTEMPT_LOG_URL: urls.attemptLog };
  const apis = new Map<string, string>();
  const track = async <Service extends OurService>(starting: Promise<Service>) => {
    const service = await starting;
    services.push(service);
    return service;
  };
  const endput = <Row extends object>(text: string, values: unknown[] = []) =>
    queryOnce<Row>(urls.endput, text, values);
  const systemName = (index: number) => `system_${index + 1}_${suffix}`;
  const addSource = async <Service extends OurService>(
    index: number,
    start: (env: Record<string, string>) => Promise<Service>,
  ) => {
    const database = urls.sources[index];
    if (database === undefined) throw new Error(`this system has only ${urls.sources.length} sources`);
    const own = { SYSTEM: systemName(index), SOURCE_DATABASE_URL: database, REDIS_URL: urls.redis, RUN_LEASE: '2s' };
    const source = await track(start({ ...own, ...shared }));
    apis.set(systemName(index), source.url);
    return source;
  };
  /** A storefront is configured with the source APIs that were started before. */
  const webEnv = () => ({ ...consumerEnv, SOURCE_API_URLS: [...apis].map((api) => api.join('=')).join(',') });

  const self = {
    urls,
    systemName,
    endput,
    embedSource: (index: number, more: Record<string, string> = {}) =>
      addSource(index, (env) => embedSource({ ...env, ...more })),
    embedConsumer: (more: Record<string, string> = {}) => track(embedConsumer({ ...consumerEnv, ...more })),
    embedStorefront: (more: Record<string, string> = {}) => track(embedStorefront({ ...webEnv(), ...more })),
    startSource: (index: number, more: Record<string, string> = {}) =>
      addSource(index, (env) => startSource({ ...env, ...more }, true, folder)),
    startConsumer: (more: Record<string, string> = {}, waits = true, main?: string, project = folder) =>
      track(startConsumer({ ...consumerEnv, ...more }, waits, main, project)),
    startTreacherousConsumer: (more: Record<string, string> = {}, waits = true) =>
      track(startTreacherousConsumer({ ...consumerEnv, ...more }, waits)),
    startRelay: (kafkaUrl: string, waits = true) => track(startRelay({ ...shared, KAFKA_URL: kafkaUrl }, waits)),
    startStorefront: (more: Record<string, string> = {}, waits = true, main?: string) =>
      track(startStorefront({ ...webEnv(), ...more }, waits, main, folder)),

    async books(index: number): Promise<SourceCounts> {
      const [source] = await queryOnce<{ rows: number }>(
        urls.sources[index] ?? '',
        'select count(*)::int as rows from orders',
      );
      const [books] = await endput<Omit<SourceCounts, 'rows'>>(
        `select (select count(*)::int from orders where system = $1) as stored,
                (count(*) filter (where state = 'dead'))::int as dead,
                (count(*) filter (where state = 'waiting'))::int as waiting
           from messages where source = $1`,
        [systemName(index)],
      );
      if (!source || !books) throw new Error('no books');
      return { ...source, ...books };
    },
    /** Waits until every source row is stored or dead and the work queue is empty. */
    async untilBalanced(timeout?: number): Promise<SourceCounts[]> {
      return eventually(
        async () => {
          const books = await Promise.all(urls.sources.map((_, index) => self.books(index)));
          for (const { rows, stored, dead, waiting } of books) {
            if (stored + dead !== rows || waiting !== 0) throw new Error(`not balanced: ${JSON.stringify(books)}`);
          }
          const ready = await messagesIn(urls.rabbitmq, 'primary_queue');
          if (ready !== 0) throw new Error(`${ready} messages are left in primary_queue`);
          return books;
        },
        timeout,
        200,
      );
    },
    /** Messages whose recorded attempts are not 1, 2, 3, ... up to `min(processing_times, max)`. */
    async wrongAttempts(maxAttempts = 5): Promise<object[]> {
      return queryOnce(
        urls.attemptLog,
        `select message_id, array_agg(attempt order by attempt) as attempts,
                max((document -> 'processing' ->> 'processing_times')::int) as processing_times
           from ingestion_log.attempts
          where (document -> 'order') is not null
          group by message_id
         having array_agg(attempt order by attempt)
             <> (select array_agg(n) from generate_series(1, least($1, max((document -> 'processing' ->> 'processing_times')::int))) n)`,
        [maxAttempts],
      );
    },
    async recordedMessages(): Promise<number> {
      const [row] = await queryOnce<{ n: number }>(
        urls.attemptLog,
        'select count(distinct message_id)::int as n from ingestion_log.attempts',
      );
      return row?.n ?? 0;
    },
    async recordedAttempts(): Promise<number> {
      const [row] = await queryOnce<{ n: number }>(
        urls.attemptLog,
        'select count(*)::int as n from ingestion_log.attempts',
      );
      return row?.n ?? 0;
    },
    async stop(): Promise<void> {
      await Promise.all(services.splice(0).map((service) => service.stop()));
    },
    /** The warnings, errors and last lines of all processes, for the error message of a test. */
    logs: () =>
      services
        .map(({ name, logLines }) => {
          const lines = logLines();
          const bad = lines.filter((line) => !line.startsWith('{"level":30')).slice(-60);
          return [`== ${name}: warnings and errors`, ...bad, `== ${name}: last lines`, ...lines.slice(-15)].join('\n');
        })
        .join('\n'),
  };
  return self;
}
export type System = ReturnType<typeof createSystem>;

/** Starts the processes of a project whose only kind of message is `reading`, see `own-kind.ts`. */
export async function startSystemWithOwnKind(broker: RunningBroker, webSettings: Record<string, string> = {}) {
  const system = await createSharedSystem({ broker, createDestination });
  const program = 'test/harness/own-kind.ts';
  const [storefront] = await Promise.all([
    system.startStorefront(webSettings, true, program),
    system.startConsumer({}, true, program),
  ]);
  return { ...system, storefront };
}

interface SharedOptions {
  broker?: RunningBroker;
  /** Settings of all services. */
  env?: Record<string, string>;
  /** The number of source databases. */
  sources?: number;
  createDestination?: typeof createEndput;
}

/** Creates a system on the shared servers, with a new virtual host and new databases. The attempt log is in the destination. */
export async function createSharedSystem(options: SharedOptions = {}) {
  const { broker = installedBroker(), env, createDestination = () => createEndput().then(addOperator) } = options;
  const [vhost, destination, ...sources] = await Promise.all([
    createVhost(broker),
    createDestination(),
    ...Array.from({ length: options.sources ?? 0 }, createDatabase),
  ]);
  const urls = {
    rabbitmq: vhost.url,
    management: broker.managementUrl,
    redis: redisUrl(),
    sources: sources.map(({ url }) => url),
    endput: destination.url,
    attemptLog: destination.url,
  };
  // A stall must not cost a source its lease.
  const system = createSystem(urls, { RUN_LEASE: '1m', ...env });
  return {
    ...system,
    vhost,
    async stop(): Promise<void> {
      await system.stop();
      await Promise.all([vhost.delete(), ...[destination, ...sources].map(({ drop }) => drop())]);
    },
  };
}

/** Sends a JSON request to one of our APIs. */
export async function call(
  api: { url: string },
  method: 'GET' | 'POST',
  path: string,
  body?: unknown,
  token?: string,
): Promise<{ status: number; body: unknown }> {
  const response = await fetch(`${api.url}${path}`, {
    method,
    headers: {
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
    },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, body: text === '' ? undefined : (JSON.parse(text) as unknown) };
}
