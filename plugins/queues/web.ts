import type { QueueInspector, QueueReport, WebPart } from '../../apis/web/plugin.ts';
import { type BrokerConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { type Hazard, hazard, obstacleIn, unchecked } from '../../rabbitmq/hazards/hazard.ts';
import type { Survey, Surveyor } from '../../rabbitmq/survey.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { inTime } from '../../runtime/abort.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { inspectQueue, type Probe, probeQueue, surveyorOf, useBy } from './inspect.ts';
import { createMatcher } from './plan/matches.ts';
import { queuesOf, type ReadQueue, sourceOfQueue } from './queue.ts';
import { connectTo } from './reader.ts';

/** If a survey takes longer than this many milliseconds, the previous one is used. */
const SURVEY_TIMEOUT = 2_000;
/** Every probe makes the broker log an error, so its result is reused for this many milliseconds. */
const PROBE_INTERVAL = 60_000;

export const queuesPart: WebPart = {
  sources(kinds) {
    return queuesOf(kinds).map((one) => ({
      source: one.queue.source,
      by: 'queue',
      queue: {
        name: realName({ prefix: '' }, one.queue.name),
        inspect: (one.queue.patterns ? inspectorOfMatches : inspectorOf)(one),
        sendsBack: one.kind.sendsBack !== undefined,
      },
    }));
  },
};

const viewOf = async (surveyor: Surveyor) =>
  (await inTime(surveyor.read(), responseTimeout(SURVEY_TIMEOUT))) ?? surveyor.last();

const reportOf = (backlog: number | undefined, hazards: Hazard[]): QueueReport =>
  obstacleIn(hazards)?.verdict === 'refuse'
    ? { state: 'unsupported', backlog: null, hazards }
    : { state: backlog === undefined ? 'unreachable' : 'readable', backlog: backlog ?? null, hazards };

/** The counts come from the survey, so they lag, but cost no request for each queue. The patterns get a report only if that fails. */
function inspectorOfMatches(read: ReadQueue): QueueInspector {
  const match = createMatcher(read);
  let known: Set<string> | undefined;
  let last: { survey: Survey; reports: QueueReport[] } | undefined;
  function reportsOf(survey: Survey): QueueReport[] {
    // A pattern is expected to match queues that are not for us, such as delay queues.
    const matches = match(survey, known).matches.filter(({ isAccepted }) => isAccepted);
    if (matches.some(({ queue }) => !queue.statistics))
      return [failed(hazard('refuse', 'RabbitMQ collects no statistics', 'Enable its metrics collector'))];
    return matches.map(({ queue: { name, statistics }, hazards }) => ({
      ...reportOf(statistics?.ready, hazards),
      match: { name, source: sourceOfQueue(name) },
    }));
  }
  const failed = (why: Hazard): QueueReport => ({ state: 'unreachable', backlog: null, hazards: [why] });
  return async (env, readKnownSources) => {
    const { survey, error } = await viewOf(
      surveyorOf(env, read.queue, brokerOf(readConfiguration(rabbitmqSettings, env))),
    );
    known ??= new Set(await readKnownSources());
    if (survey && survey !== last?.survey) last = { survey, reports: reportsOf(survey) };
    const failures = error === undefined ? [] : [failed({ ...unchecked('the patterns', error), verdict: 'refuse' })];
    return [...(last?.reports ?? []), ...failures];
  };
}

function inspectorOf(read: ReadQueue): QueueInspector {
  const { queue } = read;
  let probed: { found: Probe; until: number } | undefined;
  async function probe(connection: BrokerConnection, name: string): Promise<Probe> {
    if (probed && performance.now() < probed.until) return probed.found;
    // The probe needs more permissions than counting does.
    const found = await probeQueue(connection, name).catch(() => ({ type: 'classic' }));
    probed = { found, until: performance.now() + PROBE_INTERVAL };
    return found;
  }
  return async (env) => {
    const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
    const connection = await connectTo(queue, rabbitmq, `web: backlog of ${queue.source}`);
    try {
      const view = await viewOf(surveyorOf(env, queue, rabbitmq));
      const { counts, hazards } = await inspectQueue(connection, queue, view, useBy(read), probe);
      return [reportOf(counts?.ready, hazards)];
    } catch (error) {
      probed = undefined;
      if (replyCodeOf(error) === 404) return [{ state: 'missing', backlog: null }];
      throw error;
    } finally {
      await connection.close();
    }
  };
}
