import { pino } from 'pino';
import { createApp as createSourceApi } from '../../apis/source/app.ts';
import { ATTACHED_API } from '../../apis/source/attached.ts';
import type { OwnApi } from '../../apis/source/source.ts';
import { createApp as createStorefront } from '../../apis/web/app.ts';
import { createFeed } from '../../apis/web/feed/feed.ts';
import { createFeedClients } from '../../apis/web/feed/socket.ts';
import { createTeamFeeds } from '../../apis/web/feed/teams.ts';
import { createOwnershipReader } from '../../desk/teams/ownership.ts';
import { NO_TEAMS } from '../../messages/teams.ts';
import { createWebMetrics } from '../../apis/web/metrics.ts';
import { createHealth } from '../../apis/web/status/facts.ts';
import config from '../../ingestion.config.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { ordersApi } from '../../plugins/orders/source/api.ts';
import { createMetricsRegistry } from '../../runtime/meters.ts';
import type { ApiDocument } from './documented-requests.ts';

/** Stands for a service that only a request would need. */
const unused = undefined as never;
const logger = pino({ level: 'silent' });

export function sourceApi(api: OwnApi, token = '') {
  const registry = createMetricsRegistry({ system: 'system_1' });
  return createSourceApi({
    system: 'system_1',
    pool: unused,
    database: unused,
    inlet: unused,
    publishing: unused,
    openTables: unused,
    api,
    token,
    registry,
    logger,
  });
}

/** The server of a web process. Without `services`, it can only answer requests that need neither a database nor a broker. */
export async function webApp(kinds: Kinds, services: Partial<Parameters<typeof createStorefront>[0]> = {}) {
  const registry = createMetricsRegistry();
  const metrics = createWebMetrics(registry, kinds);
  const all: Omit<Parameters<typeof createStorefront>[0], 'health'> = {
    kinds,
    lanes: lanesOf(kinds),
    pool: unused,
    deskPool: unused,
    userSessions: unused,
    attemptLog: unused,
    attemptLogTtl: 1,
    maxAttempts: 5,
    feed: createFeed({ copyId: 'a', maxAttempts: 5, now: 0 }),
    feedOfTeams: createTeamFeeds(5).of,
    readOwnership: createOwnershipReader(services.pool ?? unused, kinds, services.login?.teams ?? NO_TEAMS),
    clients: createFeedClients({ metrics, logger }),
    metrics,
    registry,
    logger,
    notReady: () => undefined,
    maxClients: 1,
    queues: unused,
    readSchedulerCounts: () => Promise.resolve({ backlogs: [], scheduled: [], blocked: [], inWaits: [] }),
    monitor: {
      read: () => Promise.resolve({ reports: [], standstills: [] }),
      probeWrites: () => Promise.resolve(undefined),
    },
    record: unused,
    tickets: unused,
    repeats: unused,
    passwords: unused,
    login: { signingSecret: 'x'.repeat(32), sessionTtl: 1_000, reading: 'anyone', loginsPerMinute: 1 },
    sourceApis: [],
    ...services,
  };
  return createStorefront({ health: await createHealth(all), ...all });
}

async function documentOf(app: Awaited<ReturnType<typeof sourceApi>>): Promise<ApiDocument> {
  const { body } = await app.inject({ url: '/docs/json' });
  await app.close();
  return JSON.parse(body) as ApiDocument;
}

/** The OpenAPI documents of all APIs. No database and no broker is needed. */
export const readApiDocuments = async () => ({
  'source API': await documentOf(await sourceApi(ordersApi({ imports: unused, redis: unused, metrics: unused }))),
  'source of attached tables': await documentOf(await sourceApi(ATTACHED_API)),
  storefront: await documentOf(await webApp(config.kinds)),
});
