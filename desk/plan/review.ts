// Tells a web process which queues the patterns of a kind take, and which they leave. It stores nothing, and uses the evidence that
// consumers have stored.
import { learnVirtualHosts } from '../store/origins.ts';
import { listKindsWithOpenLetters } from '../store/queue-counts.ts';
import type { Pool } from '../../db/pool.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { shownName, splitKindName } from '../../messages/virtual-hosts.ts';
import { rivalOf } from '../../rabbitmq/claims.ts';
import { countQueues } from '../../rabbitmq/count-queues.ts';
import { type BrokerSettings, brokerOf } from '../../rabbitmq/declare.ts';
import { describeHazard, unchecked } from '../../rabbitmq/hazards/hazard.ts';
import { ManagementError } from '../../rabbitmq/management.ts';
import { NO_ANSWER_YET, type Survey } from '../../rabbitmq/survey.ts';
import { listVirtualHosts } from '../../rabbitmq/virtual-hosts.ts';
import { shareReading } from '../../runtime/abort.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { counted } from '../../runtime/progress.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { shellWord } from '../../runtime/shell.ts';
import { managementOfQueue, surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { kindIn, type Place, type ReadQueue, readQueueOf, sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';
import { type QueueNotice, type QueueReport, reportOf, viewOf } from '../../rabbitmq/foreign/report.ts';
import type { Match } from './matches.ts';
import { createObserver } from './observer.ts';
import { matchesOfKind, selectionOf } from './selection.ts';
import { COURTESY } from './verdict.ts';

interface Review {
  reports: QueueReport[];
  notices: QueueNotice[];
}

const reviewersByEnv = new WeakMap<NodeJS.ProcessEnv, Map<string, () => Promise<Review>>>();

/** How long the list of virtual hosts is reused, in milliseconds. */
const LIST_LASTS = 5_000;

/** Reviews all virtual hosts of a kind. The balance and the list of problems share one review of each survey. Rejects if a server is unavailable. */
export function reviewMatches(kinds: Kinds, base: AnyKind, env: NodeJS.ProcessEnv, pool: Pool): Promise<Review> {
  const reviewers = reviewersByEnv.get(env) ?? new Map<string, () => Promise<Review>>();
  const reviewer = reviewers.get(base.name) ?? shareReading(createKindReviewer(kinds, base, env, pool), () => 0);
  reviewersByEnv.set(env, reviewers.set(base.name, reviewer));
  return reviewer();
}

const unreachable = (subject: string, error: string): QueueReport => ({
  state: 'unreachable',
  backlog: null,
  hazards: [{ ...unchecked(subject, error), verdict: 'refuse' }],
});

/** Reports the virtual hosts whose letters we hold, although the flags or the config no longer name them. */
async function unreadVirtualHosts(pool: Pool, base: AnyKind, listed: readonly string[]): Promise<QueueNotice[]> {
  return (await listKindsWithOpenLetters(pool, base.name)).flatMap((kind): QueueNotice[] => {
    const virtualHost = splitKindName(kind)?.virtualHost;
    if (virtualHost === undefined || listed.includes(virtualHost)) return [];
    const text = `We hold letters of virtual host ${virtualHost}, but do not read it, so we miss its new failures`;
    return [{ is: 'note', text: `${text}. Unless it has been deleted, add it to --vhost or to virtualHosts` }];
  });
}

function createKindReviewer(kinds: Kinds, base: AnyKind, env: NodeJS.ProcessEnv, pool: Pool): () => Promise<Review> {
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const reviewerOf = rememberingAll((name: string) =>
    createReviewer(readQueueOf(kinds, kinds.get(name) ?? base, rabbitmq), rabbitmq, env, pool),
  );
  const queue = base.reads?.queue;
  const patterns = queue?.virtualHosts;
  if (!patterns)
    return async () => {
      const { reports, notices } = await reviewerOf(base.name)();
      return { reports, notices: [...notices, ...(await unreadVirtualHosts(pool, base, []))] };
    };
  const management = managementOfQueue(queue, rabbitmq);
  const list = shareReading(
    () => listVirtualHosts(management, patterns, queue.leave),
    () => LIST_LASTS,
  );
  return async () => {
    const entered = await learnVirtualHosts(pool, kinds);
    const listed = await list().catch((error: unknown) => {
      if (error instanceof ManagementError) return error;
      throw error;
    });
    if (!Array.isArray(listed)) return { reports: [unreachable('the virtual hosts', listed.message)], notices: [] };
    const reviews = await Promise.all(
      listed.map(async (virtualHost): Promise<Review> => {
        const { name } = kindIn(kinds, base, virtualHost, rabbitmq);
        if (entered.has(name)) return reviewerOf(name)();
        const text = `We have not entered virtual host ${virtualHost} yet. If that lasts, give our RabbitMQ user permissions there`;
        return { reports: [], notices: [{ is: 'note', text }] };
      }),
    );
    const notices = [...reviews.flatMap((one) => one.notices), ...(await unreadVirtualHosts(pool, base, listed))];
    return { reports: reviews.flatMap(({ reports }) => reports), notices };
  };
}

function createReviewer(
  read: ReadQueue,
  rabbitmq: BrokerSettings,
  env: NodeJS.ProcessEnv,
  pool: Pool,
): () => Promise<Review> {
  const selection = selectionOf(read, rabbitmq);
  const observe = createObserver({ ...selection, place: read.queue, pool, stores: false });
  let last: (Review & { survey: Survey }) | undefined;

  async function review(survey: Survey): Promise<Review> {
    // We prefer the statistics, although they lag, because counting over AMQP takes a request for each queue.
    const evidenceOf = await observe(survey, async (names) =>
      survey.hasStatistics ? new Map() : countOnce(read, rabbitmq, names),
    );
    const matches = matchesOfKind(read, survey, selection, evidenceOf);
    const isOwnedByRival = ({ queue }: Match) => rivalOf(survey, queue.name, selection.desk) !== undefined;
    return {
      reports: matches
        .filter(isExpected)
        .map(({ queue: { name }, evidence, hazards }) => ({
          ...reportOf(evidence.ready, hazards),
          match: { name: shownName(name, read.queue), source: sourceOfQueue(name, read.queue) },
        })),
      notices: matches.flatMap((match) => [
        ...leftAlone(match, read.queue, isOwnedByRival(match)),
        ...neverDied(match, read.queue),
        ...missedByReader(match, read.queue),
      ]),
    };
  }

  return async () => {
    const { survey, error } = await viewOf(surveyorOf(env, read.queue, rabbitmq));
    if (survey && survey !== last?.survey) last = { survey, ...(await review(survey)) };
    const { reports = [], notices = [] } = last ?? {};
    const { virtualHost } = read.queue;
    // The surveys of many virtual hosts take turns, so a missing first survey is not a problem yet.
    if (error === undefined || (virtualHost !== undefined && error === NO_ANSWER_YET)) return { reports, notices };
    const subject = virtualHost === undefined ? 'the patterns' : `virtual host ${virtualHost}`;
    return { reports: [...reports, { ...unreachable(subject, error), kind: read.kind.name }], notices };
  };
}

async function countOnce({ queue }: ReadQueue, rabbitmq: BrokerSettings, names: readonly string[]) {
  const connection = await connectTo(queue, rabbitmq, `web: backlog of ${queue.source}`);
  return (await countQueues(connection, names).finally(() => connection.close())).counts;
}

/**
 * Whether an operator expects us to read the queue, so that an obstacle is worth a warning. A pattern also matches queues that are not for
 * us, such as delay queues. One that we have taken counts until an operator gives it back.
 */
function isExpected({ from, evidence, isExact, isConventional, obstacle }: Match): boolean {
  if (!obstacle || isExact) return true;
  // Two cases need no warning: we read the same letters from another queue, or it is an error queue that only `*` matches.
  return evidence.isTaken && obstacle.topic !== 'copies' && (from.length > 0 || isConventional);
}

function leftAlone(match: Match, place: Place, isOwnedByRival: boolean): QueueNotice[] {
  const { queue, verdict, evidence, objection, obstacle } = match;
  if (!obstacle || isExpected(match)) return [];
  const isQuestion = obstacle === objection ? verdict.is === 'ask' : obstacle.topic === 'copies';
  const { ready = 0 } = evidence;
  if (!isOwnedByRival && !(isQuestion && ready > 0)) return [];
  const what = ready > 0 ? `take the ${counted(ready, 'message')} in` : 'read';
  return [{ is: 'note', text: `We do not ${what} queue ${shownName(queue.name, place)}: ${describeHazard(obstacle)}` }];
}

function giveBackRemedy(queue: string, { virtualHost }: Place): string {
  const flags = `${virtualHost === undefined ? '' : `--vhost ${shellWord(virtualHost)} `}--queue ${shellWord(queue)}`;
  return `To return that queue's messages, stop the desk, and run: order-ingestion desk --give-back ${flags}`;
}

/** Reports a program that has begun to read a queue that we had taken. It lacks the letters that we stored before we noticed it. */
function missedByReader({ queue: { name }, evidence, objection }: Match, place: Place): QueueNotice[] {
  const { dead, neverDied, readerSeenAgo = Infinity } = evidence;
  if (!objection || readerSeenAgo > COURTESY || dead === 0 || neverDied > 0) return [];
  const text = `We hold ${counted(dead, 'dead letter')} from queue ${shownName(name, place)}, which another program now reads`;
  return [{ is: 'note', text: `${text}. ${giveBackRemedy(name, place)}` }];
}

/**
 * Reports letters that have no record of a death. Some programs publish to their error queue without such headers, so we only warn if the
 * queue may also be a service's own.
 */
function neverDied(
  { queue: { name }, verdict, evidence, isExact, from, objection }: Match,
  place: Place,
): QueueNotice[] {
  const { neverDied: messages } = evidence;
  if (messages === 0) return [];
  const remedy = giveBackRemedy(name, place);
  const isAnswered = isExact || (from.length === 0 && !objection);
  const isDoubted = verdict.is === 'service' || (verdict.is === 'ask' && !isAnswered);
  if (isDoubted) return [{ is: 'never died', queue: shownName(name, place), messages, remedy }];
  const text = `We hold ${counted(messages, 'message')} of queue ${shownName(name, place)} with no record of a death, which may never have died`;
  return [{ is: 'note', text: `${text}. ${remedy}` }];
}
