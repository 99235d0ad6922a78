import type { Registry } from 'prom-client';
import { hasBroker, isOnlyForeign, type Kinds, namesOfForeign } from '../../messages/message-kind.ts';
import { pluginSourceOf } from '../../messages/plugin.ts';
import { sampleOf } from '../../messages/sample.ts';
import type { MoreMetrics } from '../../runtime/lifecycle.ts';
import { createHttpServer } from '../http/http-server.ts';
import { registerIntake } from './accept.ts';
import { registerBalance } from './balance/route.ts';
import { registerUnaccounted } from './balance/unaccounted.ts';
import { registerDeadLetters } from './dead-letters/dead-letters.ts';
import { registerExplanation } from './desk/explanation.ts';
import { registerErasures } from './erasure/routes.ts';
import { type FeedLogin, type FeedServices, registerFeedSocket } from './feed/socket.ts';
import { registerLanes } from './lanes/lanes.ts';
import { type LoginServices, registerLogin } from './access/routes.ts';
import { registerCommands } from './dead-letters/commands.ts';
import { registerOperations } from './dead-letters/operations.ts';
import { createQueueLister } from './desk/queue-list.ts';
import { createQueueViewReader } from './desk/queue-view.ts';
import { registerKnownCauses } from './desk/known.ts';
import { registerQueues } from './desk/queues.ts';
import { registerRetries } from './desk/retries.ts';
import { registerMessageDetails } from './messages/details.ts';
import { registerSearch } from './messages/search.ts';
import type { Health } from './status/facts.ts';
import { exportQueues } from './desk/metrics.ts';
import { exportKinds } from './status/metrics.ts';
import { registerOverview } from './status/overview.ts';
import { type RouteContext, webPartsOf } from './plugin.ts';
import { onDestination } from './requests.ts';
import { PAGE_POLICY, registerPages } from '../pages/files.ts';
import { type Pages, webPages } from '../pages/markup.ts';
import type { Services } from './services.ts';
import { registerTotals } from './totals/totals.ts';
import { exportSchedulerMetrics } from './scheduler/counts.ts';
import { registerGroups } from './scheduler/groups.ts';
import { registerScheduled } from './scheduler/scheduled.ts';
import { registerKeyedSchedules } from './scheduler/keyed-schedules.ts';
import { registerSchedules } from './scheduler/schedules.ts';
import { registerHistory } from './history.ts';
import { examplesFor } from './examples.ts';

const USES_DESTINATION = /^(POST|PUT|PATCH|DELETE) |\/v0\//;
const SHOWS_CONTENT =
  /^GET .*\/v0\/([a-z-]*(messages|dead-letters|groups)|operations|queues?|running-jobs)\b|^POST .*\/v0\/dead-letters\b/;

/** Builds the web server (pages, the `/ws` feed and the API) without starting it. */
export async function createApp(
  services: Omit<Services, 'guard'> &
    FeedServices &
    Pick<FeedLogin, 'feedOfTeams'> &
    LoginServices & {
      registry: Registry;
      moreMetrics?: MoreMetrics;
      health: Health;
      notReady: () => string | undefined;
      locate?: () => Promise<unknown> | undefined;
      learnHidden?: () => Promise<unknown>;
      requireUpgraded?: () => Promise<void>;
      allowedOrigins?: readonly string[];
      trustedProxies?: string;
      isMounted?: boolean;
    },
) {
  const { kinds, userSessions, login, health } = services;
  const parts = await webPartsOf(kinds);
  const app = await createHttpServer({
    ...services,
    api: {
      title: parts.find(({ api }) => api?.title !== undefined)?.api?.title ?? 'Messages',
      description:
        'Shows what happened to each message. The page is at `/`, the live feed at `/ws` (see docs/events.md#live-feed).',
      version: '0',
      examples: examplesFor(services.kinds),
      tags: [
        {
          name: 'messages',
          description: 'Sending messages over HTTP, where each kind has its own path, and following them.',
        },
        ...parts.flatMap(({ api }) => api?.tags ?? []),
        { name: 'login', description: 'Sessions of users, such as the operators at the dead-letter desk.' },
        { name: 'desk', description: 'The dead-letter desk: why messages failed, and what to do with them.' },
        { name: 'balance', description: 'Checks that every row of every source is accounted for.' },
        { name: 'health', description: 'Health and metrics of the process.' },
      ],
      securitySchemes: { token: { type: 'http', scheme: 'bearer', bearerFormat: 'session token or API token' } },
    },
    notReady: () => Promise.resolve(services.notReady()),
    contentSecurityPolicy: PAGE_POLICY,
  });
  app.addHook('onRequest', async ({ method, routeOptions }) => {
    if (USES_DESTINATION.test(`${method} ${routeOptions.url ?? ''}`)) await services.requireUpgraded?.();
  });
  app.addHook('preHandler', async ({ method, routeOptions }) => {
    if (method === 'POST') await services.locate?.();
    if (!SHOWS_CONTENT.test(`${method} ${routeOptions.url ?? ''}`)) return;
    await services.learnHidden?.();
    await services.masking?.requireDone();
  });
  const isPrivate = login.reading === 'private';
  const pages = await pagesOf(kinds, services.sourceApis, isPrivate);
  // Must come first, because compression only applies to routes registered afterward.
  await registerPages(app, withLoginNoted(pages, login, services.isMounted));
  const { guard, signUp } = await registerLogin(app, services);
  await registerFeedSocket(app, services, isPrivate ? { ...services, guard } : undefined);
  app.get('/v0/sample', { schema: { hide: true } }, () => ({ command: sampleOf(kinds) }));
  const desk = { ...services, guard };
  const accept = registerIntake(app, desk);
  const query: RouteContext['query'] = (work) => onDestination(() => userSessions.use(work));
  for (const part of parts) part.routes?.(app, { ...desk, accept, query, signUp });
  const added = parts.flatMap(({ details }) => details ?? []);
  registerMessageDetails(app, desk, added);
  registerSearch(app, desk);
  registerTotals(
    app,
    services,
    parts.flatMap(({ totals }) => totals ?? []),
  );
  registerDeadLetters(app, desk);
  registerCommands(app, desk);
  registerOperations(app, desk);
  registerErasures(app, desk);
  registerLanes(app, desk);
  registerGroups(app, desk);
  registerScheduled(app, desk);
  registerSchedules(app, desk);
  registerKeyedSchedules(app, desk);
  exportSchedulerMetrics(services);
  const listQueues = createQueueLister(desk, parts, health.readFacts);
  const readView = createQueueViewReader(desk, listQueues);
  registerOverview(app, desk, health.readFacts, readView);
  registerHistory(app, desk);
  exportKinds(services, health.readKinds);
  exportQueues(desk);
  registerBalance(app, desk, health.readBalance, listQueues);
  registerQueues(app, desk, readView);
  registerExplanation(app, desk, readView);
  registerRetries(app, desk, readView);
  registerKnownCauses(app, desk, readView);
  const listings = parts.flatMap(({ sourceListing }) => sourceListing ?? []);
  registerUnaccounted(app, desk, listings);
  return app;
}

/** Anyone can load the pages. So if `isPrivate`, they lack the sample command, which names a kind, and get it from `/v0/sample` after the login. */
export async function pagesOf(
  kinds: Kinds,
  sourceApis: Services['sourceApis'] = [],
  isPrivate = false,
): Promise<Pages> {
  const additions = (await webPartsOf(kinds)).flatMap((part) => part.pages?.(kinds) ?? []);
  // A source that only SOURCE_API_URLS names belongs to another config, and may have tables.
  const hasTables = pluginSourceOf(kinds) !== undefined || (kinds.ofTables ?? sourceApis).length > 0;
  const hasJobs = !isOnlyForeign(kinds) || hasTables;
  const has = {
    // Without a broker, the pages speak of jobs. The letters of other programs stay messages.
    broker: hasBroker(kinds) || !hasJobs,
    sources: hasTables || kinds.ofTables !== undefined,
    tables: hasTables,
    jobs: hasJobs,
    letters: namesOfForeign(kinds).length > 0,
  };
  const lacks = (['broker', 'jobs', 'letters', 'sources', 'tables'] as const).filter((feature) => !has[feature]);
  const sample = sampleOf(kinds);
  return webPages(isPrivate && sample !== undefined ? '' : sample, additions, lacks, has.letters);
}

/** Adds `<body>` attributes that tell page scripts whether a login is required, and whether a proxy, a host or a link handles logins. */
function withLoginNoted(pages: Pages, { reading, outside, link }: LoginServices['login'], isMounted = false): Pages {
  const by = isMounted ? 'host' : link ? 'link' : outside && 'sso';
  const notes = `${reading === 'private' ? ' data-reading="private"' : ''}${by ? ` data-login="${by}"` : ''}`;
  const html = Object.entries(pages.html).map(
    ([path, markup]) => [path, markup.replace('<body', `<body${notes}`)] as const,
  );
  return { ...pages, html: Object.fromEntries(html) };
}
