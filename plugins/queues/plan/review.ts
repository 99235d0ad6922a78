// Shows a web process what the patterns of a kind take and leave. It stores nothing, so it also relies on what the consumers have seen.
import type { QueueNotice, QueueReport } from '../../../apis/web/plugin.ts';
import type { Pool } from '../../../db/pool.ts';
import { rivalOf } from '../../../rabbitmq/claims.ts';
import { countQueues } from '../../../rabbitmq/count-queues.ts';
import { type BrokerSettings, brokerOf } from '../../../rabbitmq/declare.ts';
import { describeHazard, type Hazard, unchecked } from '../../../rabbitmq/hazards/hazard.ts';
import type { Survey } from '../../../rabbitmq/survey.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { counted } from '../../../runtime/progress.ts';
import { rabbitmqSettings } from '../../../runtime/settings.ts';
import { shellWord } from '../../../runtime/shell.ts';
import { surveyorOf } from '../inspect.ts';
import { type ReadQueue, sourceOfQueue } from '../queue.ts';
import { connectTo } from '../reader.ts';
import { reportOf, viewOf } from '../report.ts';
import type { Match } from './matches.ts';
import { createObserver } from './observer.ts';
import { matchesOfKind, selectionOf } from './selection.ts';
import { COURTESY } from './verdict.ts';

interface Review {
  reports: QueueReport[];
  notices: QueueNotice[];
}

const reviewersByEnv = new WeakMap<NodeJS.ProcessEnv, Map<string, () => Promise<Review>>>();

/** The balance and the list of problems share one review of each survey. Rejects if a server is unavailable. */
export function reviewMatches(read: ReadQueue, env: NodeJS.ProcessEnv, pool: Pool): Promise<Review> {
  const reviewers = reviewersByEnv.get(env) ?? new Map<string, () => Promise<Review>>();
  const reviewer = reviewers.get(read.kind.name) ?? shareReading(createReviewer(read, env, pool), () => 0);
  reviewersByEnv.set(env, reviewers.set(read.kind.name, reviewer));
  return reviewer();
}

function createReviewer(read: ReadQueue, env: NodeJS.ProcessEnv, pool: Pool): () => Promise<Review> {
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const selection = selectionOf(read, rabbitmq);
  const observe = createObserver({ ...selection, url: read.queue.url, pool, stores: false });
  let last: (Review & { survey: Survey }) | undefined;

  async function review(survey: Survey): Promise<Review> {
    // Statistics lag, but cost no request for each queue.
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
          match: { name, source: sourceOfQueue(name) },
        })),
      notices: matches.flatMap((match) => [
        ...leftAlone(match, isOwnedByRival(match)),
        ...neverDied(match),
        ...missedByReader(match),
      ]),
    };
  }

  return async () => {
    const { survey, error } = await viewOf(surveyorOf(env, read.queue, rabbitmq));
    if (survey && survey !== last?.survey) last = { survey, ...(await review(survey)) };
    const { reports = [], notices = [] } = last ?? {};
    if (error === undefined) return { reports, notices };
    const hazards: Hazard[] = [{ ...unchecked('the patterns', error), verdict: 'refuse' }];
    return { reports: [...reports, { state: 'unreachable', backlog: null, hazards }], notices };
  };
}

async function countOnce({ queue }: ReadQueue, rabbitmq: BrokerSettings, names: readonly string[]) {
  const connection = await connectTo(queue, rabbitmq, `web: backlog of ${queue.source}`);
  return (await countQueues(connection, names).finally(() => connection.close())).counts;
}

/**
 * Whether an operator expects us to read the queue, so that an obstacle is worth a warning. A pattern also matches queues that are not for
 * us, such as delay queues. One that we have given up to another program counts again if its letters pile up without a reader.
 */
function isExpected({ from, verdict, evidence, isExact, objection, obstacle }: Match): boolean {
  if (!obstacle || isExact) return true;
  if (!evidence.isTaken || from.length === 0) return false;
  const isAbandoned = verdict.is === 'ask' || (evidence.readerSeenAgo ?? 0) > COURTESY;
  return objection ? isAbandoned && Number(evidence.ready) > 0 : obstacle.topic !== 'copies';
}

function leftAlone(match: Match, isOwnedByRival: boolean): QueueNotice[] {
  const { queue, verdict, evidence, objection, obstacle } = match;
  if (!obstacle || isExpected(match)) return [];
  const isQuestion = obstacle === objection ? verdict.is === 'ask' : obstacle.topic === 'copies';
  const { ready = 0 } = evidence;
  if (!isOwnedByRival && !(isQuestion && ready > 0)) return [];
  const what = ready > 0 ? `take the ${counted(ready, 'message')} in` : 'read';
  return [{ is: 'note', text: `We do not ${what} queue ${queue.name}: ${describeHazard(obstacle)}` }];
}

const giveBackRemedy = (queue: string): string =>
  `To return that queue's messages, stop the desk, and run: order-ingestion desk --give-back --queue ${shellWord(queue)}`;

/** A program that begins to read a taken queue misses the letters that we have stored until we noticed it. */
function missedByReader({ queue: { name }, evidence, objection }: Match): QueueNotice[] {
  const { dead, neverDied, readerSeenAgo = Infinity } = evidence;
  if (!objection || readerSeenAgo > COURTESY || dead === 0 || neverDied > 0) return [];
  const text = `We hold ${counted(dead, 'dead letter')} from queue ${name}, which another program now reads`;
  return [{ is: 'note', text: `${text}. ${giveBackRemedy(name)}` }];
}

/** A program may fill its error queue with messages that have no headers, so this is only a warning if we doubt the queue. */
function neverDied({ queue: { name }, verdict, evidence, isExact, from, objection }: Match): QueueNotice[] {
  const { neverDied: messages } = evidence;
  if (messages === 0) return [];
  const remedy = giveBackRemedy(name);
  const isAnswered = isExact || (from.length === 0 && !objection);
  const isDoubted = verdict.is === 'service' || (verdict.is === 'ask' && !isAnswered);
  if (isDoubted) return [{ is: 'never died', queue: name, messages, remedy }];
  const text = `We hold ${counted(messages, 'message')} of queue ${name} with no record of a death, which may never have died`;
  return [{ is: 'note', text: `${text}. ${remedy}` }];
}
