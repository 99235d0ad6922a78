// Finds the troubles other than dead letters, with the readers that the desk uses.
import { readLanes } from '../../../db/destination/lanes.ts';
import { readVerifications } from '../../../tables/verify/verifications.ts';
import type { Pool } from '../../../db/pool.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { Lanes } from '../../../messages/lanes.ts';
import type { ConfiguredSource } from '../../../messages/source-table.ts';
import { identityOf } from '../../../messages/table-names.ts';
import { laneQueue } from '../../../rabbitmq/topology.ts';
import { inTime, shareReading } from '../../../runtime/abort.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { REPORTED_FOR } from '../../../tables/read/table-state.ts';
import { isConclusive, type TableResult, unaccountedIn } from '../../../tables/verify/result.ts';
import { readSources, type SourceAnswer } from '../balance/source-apis.ts';
import type { SourceApi } from '../configuration.ts';
import type { QueueDepths } from '../queue-depths.ts';
import { type SchedulerCounts, linesOf } from '../scheduler/counts.ts';
import type { Absence, Trouble } from './trouble.ts';

export interface SurveyContext {
  pool: Pool;
  kinds: Kinds;
  lanes: Lanes;
  sources: Readonly<Record<string, ConfiguredSource>>;
  sourceApis: readonly SourceApi[];
  queues: Pick<QueueDepths, 'readQueue'>;
  readLines: () => Promise<SchedulerCounts>;
  logger: Logger;
}

export interface Survey {
  /** `detail` may quote a message or a row, so it is never stored. */
  found: { trouble: Trouble; detail?: string }[];
  absenceOf: (trouble: Exclude<Trouble, { type: 'dead_letters' }>) => Absence;
}

/** Milliseconds for which the channels share a reading. */
const SHARED_FOR = 8_000;
/** A reading that takes more milliseconds counts as unknown, so that it delays no digest. */
const TIMEOUT = 4_000;

/** Returns a function that never rejects. A state that cannot be read is unknown. */
export function createSurvey(context: SurveyContext): () => Promise<Survey> {
  const { pool, lanes, sourceApis, queues, logger } = context;
  const shared = <T>(read: () => Promise<T>) => {
    const reading = shareReading(read, () => SHARED_FOR);
    return () =>
      inTime(reading(), responseTimeout(TIMEOUT)).catch((err: unknown) => {
        logger.warn({ err }, 'a state could not be read for notifications');
        return undefined;
      });
  };
  const readers = {
    lanes: shared(async () => {
      const states = await readLanes(pool);
      const served = new Set<string>();
      for (const { name } of states.filter((state) => lanes.all.has(state.name))) {
        const queue = await queues.readQueue(laneQueue(name)).catch(() => undefined);
        // If the broker does not respond, each further lane would take as long.
        if (!queue) break;
        if (queue.consumers > 0) served.add(name);
      }
      return { states, served };
    }),
    lines: shared(async () => linesOf(await context.readLines(), context)),
    answers: shared(() => readSources(sourceApis, logger)),
    verifications: shared(() => readVerifications<TableResult>(pool)),
  };
  return async () => {
    const all = [readers.lanes(), readers.lines(), readers.answers(), readers.verifications()] as const;
    const [laneStates, lines, answers, verifications] = await Promise.all(all);
    return surveyOf({ laneStates, lines, answers, verifications }, context);
  };
}

/** Each reading is undefined if it has failed. */
export interface Readings {
  /** `served` are the lanes that are known to have a consumer. */
  laneStates:
    | { states: { name: string; service: string | null; pausedAt: Date | null }[]; served: ReadonlySet<string> }
    | undefined;
  lines: ReadonlyMap<string, { blockedGroups: number; blocked: number }> | undefined;
  /** A source that does not respond has the answer undefined. */
  answers: ReadonlyMap<string, Pick<SourceAnswer, 'stopped' | 'tables' | 'added'> | undefined> | undefined;
  verifications: { source: string; table: string; kind: string; result: TableResult }[] | undefined;
}

export function surveyOf(
  { laneStates, lines, answers, verifications }: Readings,
  { lanes, sources }: Pick<SurveyContext, 'lanes' | 'sources'>,
): Survey {
  const found: Survey['found'] = [];
  for (const { name: lane, service } of laneStates?.states ?? []) {
    if (service === null || !lanes.all.has(lane)) continue;
    const kinds = lanes.kindsIn(lane);
    found.push({ trouble: { type: 'lane_held', key: `lane_held:${lane}`, kinds, lane }, detail: service });
  }
  for (const [lane, { blockedGroups: groups, blocked: messages }] of lines ?? []) {
    const [key, kinds] = [`groups_blocked:${lane}`, lanes.kindsIn(lane)];
    if (groups > 0) found.push({ trouble: { type: 'groups_blocked', key, kinds, lane, groups, messages } });
  }
  for (const [source, answer] of answers ?? []) {
    const { tables = [], patterns = [] } = sources[source]?.attached ?? {};
    if (!answer) {
      const kinds = patterns.length > 0 ? [] : [...new Set(tables.map(({ kind }) => kind.name))];
      found.push({ trouble: { type: 'source_unavailable', key: `source_unavailable:${source}`, kinds, source } });
    }
    const kindsOf = (table: string) =>
      tables.flatMap((one) => (identityOf(one.table) === identityOf(table) ? one.kind.name : []));
    const added = answer?.added ?? [];
    for (const addition of added) {
      const { table, column, since, waits } = addition;
      const about = { kinds: kindsOf(table), source, table };
      if (waits !== null && column !== null)
        found.push({
          trouble: { type: 'column_waiting', key: `column_waiting:${source}:${table}:${column}`, ...about, column },
          detail: waits,
        });
      // The columns that a table has got together are reported together.
      const together = added.filter((one) => one.table === table && one.since === since);
      if (since === null || together[0] !== addition) continue;
      const columns = together.flatMap((one) => one.column ?? []);
      found.push({
        trouble: { type: 'schema_added', key: `schema_added:${source}:${table}:${since}`, ...about, columns, since },
      });
    }
    for (const { table, problem, reason } of answer?.stopped ?? []) {
      const kinds = kindsOf(table);
      const key = `table_stopped:${source}:${table}`;
      found.push({ trouble: { type: 'table_stopped', key, kinds, source, table, problem }, detail: reason });
    }
  }

  // The result of a table that its source no longer has stays until the table is retired.
  const current = verifications?.filter(({ source, table, kind }) => {
    const { tables, stopped = [] } = answers?.get(source) ?? {};
    const isListed = tables?.some((one) => one.table === table && one.kind === kind) ?? true;
    return isListed || stopped.some((one) => one.table === table);
  });
  const results = new Map<string, TableResult>();
  for (const { source, table, kind, result } of current ?? []) {
    const [key, { missing, different, surplus }] = [`differences:${source}:${table}:${kind}`, result];
    results.set(key, result);
    if (unaccountedIn(result) > 0)
      found.push({ trouble: { type: 'differences', key, kinds: [kind], source, table, missing, different, surplus } });
  }

  const absenceOf: Survey['absenceOf'] = (trouble) => {
    switch (trouble.type) {
      case 'lane_held': {
        if (!lanes.all.has(trouble.lane)) return 'unwatched';
        // A hold also ends with its consumer, and a paused lane does not try its service.
        const isRunning = laneStates?.states.some(({ name, pausedAt }) => name === trouble.lane && pausedAt === null);
        return isRunning && laneStates?.served.has(trouble.lane) ? 'over' : 'unknown';
      }
      case 'groups_blocked':
        return lines ? 'over' : 'unknown';
      case 'schema_added':
        // It is never over, and is remembered for as long as its source could report it again.
        return answers?.get(trouble.source) && Date.now() - Date.parse(trouble.since) > REPORTED_FOR
          ? 'unwatched'
          : 'unknown';
      case 'column_waiting': {
        if (answers?.has(trouble.source) === false) return 'unwatched';
        const answer = answers?.get(trouble.source);
        return answer && !answer.stopped?.some(({ table }) => table === trouble.table) ? 'over' : 'unknown';
      }
      case 'table_stopped':
      case 'source_unavailable':
        if (answers?.has(trouble.source) === false) return 'unwatched';
        return answers?.get(trouble.source) ? 'over' : 'unknown';
      case 'differences': {
        const result = results.get(trouble.key);
        if (!result) return current ? 'unwatched' : 'unknown';
        return isConclusive(result) ? 'over' : 'unknown';
      }
    }
  };
  return { found, absenceOf };
}
