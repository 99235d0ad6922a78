// Servers to run and links to show in `order-ingestion start`, for orders and the shop.
import {
  type Database,
  databaseOf,
  DEMONSTRATION_NAMES,
  type LauncherPart,
  type Server,
} from '../../../local/service.ts';
import { redisUrlOf } from './redis-url.ts';

const redis: Server = {
  ...{ name: 'redis', title: 'Redis', variable: 'REDIS_PORT', container: 'redis:6379' },
  ...{ url: redisUrlOf, settings: ['REDIS_URL'], program: 'redis-server' },
  start: async (options) => (await import('./redis.ts')).startRedis({ ...options, persistent: true }),
  compose: {
    service: `  redis:
    image: redis:8.8.3
    restart: unless-stopped
    command: [redis-server, --requirepass, '\${SERVERS_PASSWORD:?}', --appendonly, 'yes', --save, '']
    ports: ['127.0.0.1:\${REDIS_PORT:-6379}:6379']
    volumes: ['redis-data:/data']
`,
    environment: `
      REDIS_URL: redis://:\${SERVERS_PASSWORD:?}@redis:6379
      # Set it to off for real orders.
      SIMULATED_FAILURES:`,
  },
};

function sourceDatabaseOf(source: string, index: number): Database {
  const number = index + 1;
  // The first two sources also get shorter setting names and fixed ports.
  const short = ['SOURCE_DATABASE_URL', 'SECOND_SOURCE_DATABASE_URL'].slice(index, number);
  const settings = [...short, `SOURCE_DATABASE_URL_${source.toUpperCase()}`];
  const database = databaseOf(`db${number}`, `db_postgres_${number}`, `DB${number}_PORT`, settings);
  return { ...database, port: [5432, 5433][index] ?? 0 };
}

export const ordersLauncher: LauncherPart = { names: DEMONSTRATION_NAMES, note: 'live orders; Swagger UI at /docs' };

export const sourceLauncher: LauncherPart = {
  saved: ['SIMULATED_FAILURES'],
  sources: { databaseOf: sourceDatabaseOf, servers: [redis], links: [['', '/import', 'import a file of orders']] },
};

export const shopLauncher: LauncherPart = { links: [['shop', '/shop', 'sign up and order something']] };
