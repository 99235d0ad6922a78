// Delivers the notifications that are queued for a channel.
import type { ConfiguredChannel } from '../../../messages/channels.ts';
import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import type { Selection } from '../../../db/destination/dead-letters/selection.ts';
import { readVirtualHostNames } from '../../../desk/store/origins.ts';
import { findTopRetryError } from '../../../desk/store/queue-counts.ts';
import type { Where } from '../../../messages/fields/where.ts';
import {
  type Leased,
  leaseNotification,
  type Release,
  releaseNotification,
} from '../../../db/destination/notifications/outbox.ts';
import { findExample } from '../../../db/destination/notifications/problems.ts';
import type { Pool } from '../../../db/pool.ts';
import { isForeign, type Kinds, namesFor, namesOfForeign } from '../../../messages/message-kind.ts';
import { backoffDelay, inTime, unlessAborted } from '../../../runtime/abort.ts';
import { retry } from '../../../runtime/keep-running.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { currentName } from '../by-kind.ts';
import { findLargestGroup } from '../../../desk/explain/letters.ts';
import type { Masking } from '../masking.ts';
import type { WebMetrics } from '../metrics.ts';
import type { Counted } from './counted.ts';
import type { Notification } from './decide.ts';
import { post, POST_TIMEOUT, type Posted } from './post.ts';
import { type Details, reportOf } from './report.ts';
import { namesWanted, readScope } from './scope.ts';
import type { HealthCheck } from './select.ts';

export interface DeliveryContext {
  pool: Pool;
  kinds: Kinds;
  /** Lets an explanation read the bindings of a queue. */
  env?: NodeJS.ProcessEnv | undefined;
  masking?: Pick<Masking, 'isDone'> | undefined;
  checkHealth: () => Promise<HealthCheck>;
  deskUrl: () => string | undefined;
  metrics: Pick<WebMetrics, 'notifications'>;
  logger: Logger;
  /** Aborts an in-flight post. */
  stop: AbortSignal;
}

/** In milliseconds. `LEASE` must be long enough to read the details and post the notification. */
const DETAILS_TIMEOUT = 15_000;
const EXPLANATION_TIMEOUT = 8_000;
const LEASE = DETAILS_TIMEOUT + POST_TIMEOUT + 10_000;
/** Slack accepts one post per second. */
const SPACING = 1_000;
const BACKOFF = { shortest: 2_000, longest: 60_000 };
/** Drop a notification after this many rejections, so that it doesn't block later notifications. */
const MAX_REJECTIONS = 8;

/** Posts the oldest pending notification, if any, unless the channel is throttled. Rejects on database errors. */
export async function deliverNext(context: DeliveryContext, channel: ConfiguredChannel): Promise<void> {
  const { pool, logger, stop } = context;
  const leased = await leaseNotification<Notification>(pool, channel.name, LEASE);
  if (!leased) return;
  // If the details (such as an example dead letter) take too long to load, send the notification without them.
  const loaded = await inTime(load(context, channel, leased.content), DETAILS_TIMEOUT);
  const release = await send(context, channel, leased, loaded);
  // Keep trying to record the outcome. Otherwise, the notification would be posted again when its lease expires.
  await retry(() => releaseNotification(pool, leased, release), {
    stop,
    onFailure: (err) =>
      logger.debug({ err, channel: channel.name }, 'the result of a notification could not be recorded'),
  });
}

interface Loaded {
  details: Details;
  scope?: Counted;
}

export type Queued = Omit<Leased<Notification>, 'channel' | 'lease'>;

/** Posts a notification, logs and counts the outcome, and decides whether to retry. Works even if the destination is down. */
export async function send(context: DeliveryContext, channel: ConfiguredChannel, queued: Queued, loaded?: Loaded) {
  const { kinds, deskUrl, metrics, logger, stop } = context;
  const isConfigured = (kind: string) => kinds.has(kind);
  const report = reportOf(queued.content, loaded?.details ?? new Map(), {
    deskUrl: deskUrl(),
    isConfigured,
    isForeign: (kind) => isForeign(kinds, kind),
    scope: loaded?.scope ?? { queues: channel.queues && [], kinds: channel.kinds },
    quotes: channel.quotes,
  });
  const posted = await post(channel, report, queued, stop);
  const release = releaseOf(posted, queued);

  const fields = { channel: channel.name, notification_id: queued.id, type: report.event };
  const outcome = posted.outcome === 'sent' ? 'sent' : release.isDone ? 'dropped' : 'failed';
  metrics.notifications.inc({ channel: channel.name, outcome });
  if (posted.outcome === 'sent') logger.info(fields, `sent a notification: ${report.title}`);
  else if (release.isDone) logger.error(fields, `dropped the notification "${report.title}": ${posted.problem}`);
  else
    logger[posted.outcome === 'unavailable' ? 'warn' : 'error'](
      { ...fields, retry_in_ms: release.wait },
      `a notification could not be sent, and will be retried: ${posted.problem}`,
    );
  return release;
}

function releaseOf(posted: Posted, { failures, rejections }: Queued): Release {
  if (posted.outcome === 'sent') return { isDone: true, isRejected: false, problem: undefined, wait: SPACING };
  const isRejected = posted.outcome === 'rejected';
  return {
    isDone: isRejected && rejections + 1 >= MAX_REJECTIONS,
    isRejected,
    problem: posted.problem,
    wait: Math.max(posted.retryAfter ?? 0, backoffDelay(failures + 1, BACKOFF)),
  };
}

/** Resolves with the conditions of the largest group. The notification must not wait long for them, or fail with them. */
async function findCommon(
  selection: Selection,
  { pool, kinds, env, logger }: Pick<DeliveryContext, 'pool' | 'kinds' | 'env' | 'logger'>,
): Promise<Where[] | undefined> {
  const signal = AbortSignal.timeout(EXPLANATION_TIMEOUT);
  try {
    const group = await unlessAborted(findLargestGroup(selection, { pool, kinds, env, signal }), signal);
    return group && [...group.where];
  } catch (err) {
    logger.warn({ err }, 'a notification lacks what its dead letters have in common');
    return undefined;
  }
}

async function load(context: DeliveryContext, channel: ConfiguredChannel, notification: Notification): Promise<Loaded> {
  const { pool, kinds } = context;
  const { queues } = await readScope(pool, kinds, channel.queues);
  const wanted = channel.kinds && namesWanted(channel.kinds, kinds, await readVirtualHostNames(pool));
  const scope = { queues, kinds: wanted && [...new Set(wanted.map((name) => currentName(name, kinds)))] };
  return { scope, details: await readDetails(context, queues, notification) };
}

/** Loads the details that may quote a message. They aren't stored with the notification, so erasing a message leaves no copy there. */
async function readDetails(
  { pool, kinds, env, masking, checkHealth, logger }: DeliveryContext,
  queues: string[] | undefined,
  { type, status, troubles }: Notification,
): Promise<Details> {
  if (status === 'over') return new Map();
  if (type !== 'dead_letters' && type !== 'service_failing')
    return new Map((await checkHealth()).found.map(({ problem, detail }) => [problem.key, { detail }]));
  if ((await masking?.isDone()) === false) return new Map();
  if (type === 'service_failing') {
    const described = troubles.map(async ({ key, queue = '' }) => {
      const filter = { state: 'retrying', queue, known: false } as const;
      const common = await findCommon({ scope: [queue], filter }, { pool, kinds, env, logger });
      return [key, { common, detail: await findTopRetryError(pool, namesOfForeign(kinds), queue) }] as const;
    });
    return new Map(await Promise.all(described));
  }
  const examples = troubles.map(async (problem) => {
    const causeKey = problem.type === 'dead_letters' ? problem.cause_key : null;
    const names = problem.kinds.flatMap((name) => namesFor(name, kinds));
    const example = causeKey === null ? undefined : await findExample(pool, causeKey, names, queues);
    const filter = { state: 'dead', cause_key: causeKey ?? '', kinds: names, known: false } as const;
    const common = example?.death
      ? await findCommon({ scope: queues ?? EVERYTHING, filter }, { pool, kinds, env, logger })
      : undefined;
    return [problem.key, { example, common }] as const;
  });
  return new Map(await Promise.all(examples));
}
