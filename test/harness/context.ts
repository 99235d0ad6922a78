import { inject } from 'vitest';

/** A broker for tests, or the reason why it is missing. */
export type TestBroker =
  | {
      available: true;
      series: string;
      version: string;
      /** The folder with its script rabbitmq-server, to start more nodes of this version. */
      serverDir: string;
      /** RABBITMQ_PLUGINS_DIR if its plugins are compatible with this version. */
      pluginsDir: string | undefined;
      url: string;
      managementUrl: string;
      hasDelayedExchange: boolean;
    }
  | { available: false; series: string; why: string };

/** Provided to every test by the global setup. */
export interface TestServices {
  /** The data folder of this run's servers. Processes started by tests carry its name, so that they can be found and stopped. */
  folder: string;
  /** One PostgreSQL cluster for each test file that runs in parallel. */
  postgresUrls: string[];
  /** One server with a database for each test file that runs in parallel. */
  redisUrl: string;
  brokers: TestBroker[];
  /** Undefined without MONGO_URL. */
  mongoUrl: string | undefined;
  /** Undefined without KAFKA_URL. */
  kafkaUrl: string | undefined;
}

declare module 'vitest' {
  export interface ProvidedContext {
    services: TestServices;
    /** True if broker tests run on all brokers except the installed one. */
    onOtherBrokers?: boolean;
  }
}

/** The index of this test worker, unique among those that run in parallel. */
const worker = () => Number(process.env.VITEST_POOL_ID ?? 1) - 1;

/** The PostgreSQL cluster of this test worker. */
export function postgresUrl(): string {
  const { postgresUrls } = inject('services');
  const url = postgresUrls[worker() % postgresUrls.length];
  if (url === undefined) throw new Error('no PostgreSQL was started');
  return url;
}

/** The Redis database of this test worker. A server has 16 databases. */
export const redisUrl = (): string => `${inject('services').redisUrl}/${worker() % 16}`;
