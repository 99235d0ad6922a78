/** Collects the evidence of a run, passes it to the checker, and explains what the checker has found. */
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { LONGEST_WAIT } from '../../harness/eventually.ts';
import type { DeviationKind } from '../checker/deviation.ts';
import { type Effect, groupBy, judgeHistory, judgeLimits } from '../checker/history.ts';
import {
  type Deaths,
  judgeDeaths,
  judgeDebounce,
  judgePriorities,
  judgeKeyedSchedules,
  judgeSchedule,
  type Keyed,
  judgeUnique,
  type Recurring,
  withReplaced,
} from '../checker/jobs.ts';
import { lookOnce } from '../checker/look.ts';
import { readOptions } from '../checker/options.ts';
import { judgeSteps } from '../checker/steps.ts';
import {
  compareRows,
  findErasedSecrets,
  findRevertedRows,
  findShownSecrets,
  findUnmasked,
  judgeStates,
  type RowWrite,
  type StoredMessage,
  type Texts,
} from '../checker/stored.ts';
import { SETTLED_ONCE, whereabouts } from '../checker/system.fixture.ts';
import { isFinal, type Violation, VIOLATIONS } from '../checker/violation.ts';
import { judgeWaits, type LoggedAttempt } from '../checker/waits.ts';
import { despiteOutage } from '../outage.ts';
import { BURST_KINDS, type Bursts } from './bursts.ts';
import { RETRIES } from './kinds.ts';
import { MIRROR_RULES } from './mirror.ts';
import type { Operator } from './operator.ts';
import { type KindPlan, TIMES } from './options.ts';
import type { Planned } from './planned.ts';
import { readContinuations, readIndex, readRuns, readSteps } from './reports.ts';
import type { Stage } from './stage.ts';
import { TICK_TIMEOUT } from './tick.ts';
import { roleOf, rulesIn, type Version } from './versions.ts';
import { watchOutcomes } from './outcomes.ts';

/** A run gives up after this many milliseconds without progress. Retention may wait two minutes for a consumer that was killed. */
export const MAX_STALL = 180_000;
const EXAMPLES = 5;
/** These routes say what the system waits for. */
const WAITS = ['/v0/lanes', '/v0/held-groups'];

const EFFECTS = `select name, attempt, content, run, sent_by as "sentBy", extract(epoch from at)::float8 * 1000 as at from effects order by n`;
const MESSAGES = `
  select message_id as id, kind, state, cycle, title, replaced_by as other, error_message as error, concat_ws(' ', title, error_message, error_stack) as shown,
         (select count(*)::int from cleanups where message_id = m.message_id) as writes,
         (select state from ingestion.jobs where id = m.message_id) as "publicState"
    from ingestion.messages m`;
const ATTEMPTS = `
  select message_id as id, document ->> 'step' as step, document ->> 'outcome' as outcome,
         extract(epoch from (document ->> 'processed_at')::timestamptz)::float8 * 1000 as at
    from ingestion_log.attempts order by cycle, attempt`;
const SCHEDULE_CHANGES =
  'select key, version, extract(epoch from at)::float8 * 1000 as at from schedule_changes order by version';
const WAIT_TABLES = ['ingestion.waits', 'ingestion.awaited', 'ingestion.wait_changes'];
const DELETED = 'select kind, sum(messages)::int as count from ingestion.forgotten group by kind';

export function createVerdict(
  stage: Stage,
  kinds: readonly KindPlan[],
  sent: readonly Planned[],
  { operator, bursts }: { operator: Operator; bursts: Bursts },
) {
  const { pools, reports, pauses, desk, urls } = stage;
  const lanesIn = (version: Version) => ({
    ...Object.fromEntries(kinds.map((kind) => [kind.lane, rulesIn(version, kind)])),
    mirror: MIRROR_RULES,
    beat: { perGroup: { concurrency: 1 } },
    tick: { total: { concurrency: 1 } },
  });
  /** The names of messages and rows, by message ID. */
  const names = new Map<string, string>();
  const outcomes = watchOutcomes(stage, sent);
  const plannedAs = (name: string | undefined) => sent.find((message) => message.name === name);

  async function judgeMessages(): Promise<Violation[]> {
    const continuations = readContinuations(reports);
    const attempts = await read<LoggedAttempt>(pools.attemptLog, ATTEMPTS);
    const effects = await read<Effect>(pools.destination, EFFECTS);
    const rows = await read<Omit<StoredMessage & Deaths, 'name'> & { id: string; shown: string; other: string }>(
      pools.destination,
      MESSAGES,
    );
    const counts = await read<{ kind: string; count: number }>(pools.destination, DELETED);
    const ticks = await read<Recurring['effects'][number]>(pools.destination, 'table ticks');
    const beats = await read<{ name: string }>(pools.destination, 'table beats');
    const runs = readRuns(reports);
    const changes = await read<Keyed['changes'][number]>(pools.destination, SCHEDULE_CHANGES);
    for (const { id, name } of sent) if (id) names.set(id, name);
    for (const { messageId, name } of runs) names.set(messageId, name);
    const messages = rows.map((row) => ({ ...row, name: names.get(row.id) ?? row.title?.split(' ')[0] ?? row.id }));
    const deleted = Object.fromEntries(counts.map(({ kind, count }) => [kind, count]));
    const history = {
      // After the first deploy, the limits of either version may apply, and the new ones are higher.
      lanes: lanesIn('new'),
      sent: withReplaced(sent, runs),
      effects,
      runs,
      pauses,
      leaseTime: TIMES.lease,
      handlerTimeout: TIMES.handlerTimeout,
    };
    const beforeDeploy = {
      ...history,
      lanes: lanesIn('old'),
      runs: runs.filter(({ start }) => start < stage.firstDeployAt()),
    };
    const replaced = messages.filter(({ state }) => state === 'deleted');
    const nameOf = (id: string) => messages.find((one) => one.id === id)?.name;
    const replacedBy = new Map(replaced.map(({ name, other }) => [name, nameOf(other)]));
    return [
      ...judgeHistory(history),
      ...judgeLimits(beforeDeploy),
      ...judgePriorities(beforeDeploy),
      ...judgeSteps({ sent, effects, attempts, names, runs: readSteps(reports), roleOf }),
      ...judgeWaits({ ...history, continuations, attempts, names }),
      ...outcomes.found,
      ...bursts.judge(),
      ...judgeDebounce(history, [...replacedBy.keys()]),
      ...judgeUnique(history, replacedBy),
      ...judgePriorities(history),
      ...judgeDeaths(sent, messages),
      ...judgeSchedule({
        runs: runs.filter(({ lane }) => lane === 'tick'),
        effects: ticks,
        timeout: TICK_TIMEOUT,
        count: rows.filter(({ kind }) => kind === 'tick').length + (deleted.tick ?? 0),
      }),
      ...judgeKeyedSchedules({
        runs: runs.filter(({ lane }) => lane === 'beat'),
        effects: beats,
        changes,
        count: rows.filter(({ kind }) => kind === 'beat').length + (deleted.beat ?? 0),
      }),
      ...judgeStates({ ...history, messages, deleted, readAt: Date.now() }),
      ...findShownSecrets(sent, {
        'a title or an error': rows.map(({ shown }) => shown).join(),
        'the desk': operator.seen.join(),
      }),
    ];
  }

  async function judgeRows(): Promise<Violation[]> {
    const source = await read<RowWrite>(pools.source, 'table items');
    const stored = await read<RowWrite>(pools.destination, 'table row_writes order by n');
    // The copy does not exist until the source has run.
    if (source.length + stored.length === 0) return [];
    return [
      ...compareRows(source, 'the copy', await read(pools.destination, 'table items')),
      ...compareRows(source, 'the index', readIndex(reports)),
      ...compareRows(source, 'the table of store', stored),
      ...findRevertedRows(stored),
    ];
  }

  /** Reads every store in full, so it only runs once all messages and rows are in place. */
  async function judgeStores(): Promise<Violation[]> {
    await outcomes.lookAtAll();
    const options = readOptions([...whereabouts({ urls, systemName: () => 'shop' }), ...SETTLED_ONCE], {});
    if (options === 'help') throw new Error('the checker has not read its options');
    const runs = readRuns(reports);
    const all = await read<{ id: string; kind: string }>(
      pools.destination,
      'select message_id as id, kind from ingestion.messages',
    );
    const ofBursts = new Set(all.flatMap(({ id, kind }) => (BURST_KINDS.includes(kind) ? id : [])));
    const isExpected = ({ kind, about, detail }: { kind: DeviationKind; about: string; detail: string }) => {
      // That rule assumes one list of steps. `judgeSteps` takes its place.
      if (kind === 'attempt_differs' && detail.includes(' at step ')) return true;
      const { keep = Infinity, isErased = ofBursts.has(about) } = plannedAs(names.get(about)) ?? {};
      // Retention deletes a message, its history and its copies in `dlq_queue` at different times, and leaves the attempt log.
      if (keep < Infinity || runs.some(({ lane, messageId }) => ['tick', 'beat'].includes(lane) && messageId === about))
        return true;
      if (kind === 'dead_letter_not_in_queue' && stage.earlyDeaths.has(about)) return true;
      // An erased message has no body, and a record that a fault has delayed is no longer written.
      return isErased && (kind === 'wrong_content' || kind === 'attempt_missing');
    };
    // It only knows sources of orders.
    const { deviations } = await despiteOutage(() =>
      lookOnce({ ...options, sources: [], maxAttempts: RETRIES.attempts }),
    );
    const differences = Object.values(deviations)
      .flatMap(({ kept }) => kept.filter((deviation) => !isExpected(deviation)))
      .map(({ kind, about, detail }) => ({ about: names.get(about) ?? about, detail: `${kind}, ${detail}` }));
    const balance = await despiteOutage(() =>
      desk<{ balanced: boolean; sources: { replaced?: number }[] }>('GET', '/v0/balance'),
    );
    if (!balance.balanced) differences.push({ about: 'the balance', detail: JSON.stringify(balance) });
    const replacedBursts = await read(
      pools.destination,
      `select from ingestion.messages where kind = 'debounced-burst' and reason = 'replaced'`,
    );
    const counted = balance.sources.reduce((sum, { replaced = 0 }) => sum + replaced, 0) - replacedBursts.length;
    const extra = counted - withReplaced(sent, runs).filter(({ end }) => end === 'replaced').length;
    if (extra < 0 || extra > sent.filter(({ mayRepeat }) => mayRepeat).length)
      differences.push({ about: 'the balance', detail: `${counted} replaced instead of ${counted - extra}` });
    for (const { id } of await read<{ id: string }>(
      pools.destination,
      'select message_id as id from ingestion.debounced',
    ))
      differences.push({ about: names.get(id) ?? id, detail: 'it still holds its debounce key' });
    const attemptLog = await dumpTables(pools.attemptLog);
    const tables = await dumpTables(pools.destination);
    return [
      ...WAIT_TABLES.filter((table) => tables[table] !== '').map((about): Violation => ({
        kind: 'wait_left',
        about,
        detail: String(tables[about]),
      })),
      ...differences.map((difference): Violation => ({ kind: 'stores_differ', ...difference })),
      ...findShownSecrets(sent, { ...attemptLog, 'the log of a process': stage.logs() }),
      ...findErasedSecrets(sent, { ...attemptLog, ...tables }),
      ...findErasedSecrets(sent, await dumpTables(pools.source)),
      ...findUnmasked(sent, tables['ingestion.jobs'] ?? ''),
    ];
  }

  const judge = async () => [...(await judgeMessages()), ...(await judgeRows())];
  const ask = (path: string) =>
    desk<Record<string, unknown>>('GET', path).catch((error: unknown): Record<string, unknown> => ({
      error: String(error),
    }));

  /** Adds what was planned for a message, and why the system says that it waits. */
  async function explain({ about, detail }: Violation): Promise<string> {
    const lines = [`  ${about}: ${detail}`];
    const message = plannedAs(about);
    if (message) {
      const { fate, kind, way, job } = message;
      lines.push(
        `planned: ${fate}, ${kind} by ${way}, ${JSON.stringify(job)}`,
        `operator: ${operator.lastActions.get(about) ?? 'no action'}`,
      );
    }
    for (const [id] of [...names].filter(([, name]) => name === about)) {
      const { state, reason, error, next_attempt_at, line } = await ask(`/v0/messages/${id}`);
      lines.push(`desk: ${JSON.stringify({ id, state, reason, error, next_attempt_at, line })}`);
    }
    return lines.join('\n      ');
  }

  async function fail(headline: string, found: readonly Violation[], paths: string[] = []): Promise<never> {
    const lines = [headline];
    for (const [meaning, own] of groupBy(found, ({ kind }) => `${kind}: ${VIOLATIONS[kind]}`))
      lines.push(`${own.length} x ${meaning}`, ...(await Promise.all(own.slice(0, EXAMPLES).map(explain))));
    for (const path of paths)
      lines.push(`${path}: ${JSON.stringify(await ask(path), (_, value: unknown) => value ?? undefined)}`);
    throw new Error(lines.join('\n'));
  }

  async function refuseFinal(found: readonly Violation[]): Promise<void> {
    if (found.some(isFinal)) await fail('The system has broken a guarantee.', found.filter(isFinal));
  }

  return {
    shownStates: outcomes.states,
    /** Waits for a part of the run. Rejects if that fails, or if something has happened that no further work can correct. */
    async checkAfter(work: readonly Promise<unknown>[]): Promise<void> {
      const errors = (await Promise.allSettled(work.map(unlessHung))).flatMap((result) =>
        result.status === 'rejected' ? [String(result.reason)] : [],
      );
      const found = await judge();
      if (errors.length > 0)
        await fail([...errors.slice(0, EXAMPLES), 'At that point, the checker found:'].join('\n'), found, WAITS);
      await refuseFinal(found);
    },
    /** Resolves when the checker finds nothing. Only a new low in the number of violations counts as progress, so the wait always ends. */
    async untilDrained(): Promise<void> {
      const fewest = { judge: Infinity, stores: Infinity };
      for (let progressAt = Date.now(); ;) {
        await sleep(2_000);
        let found = await judge();
        const phase = found.length > 0 ? 'judge' : 'stores';
        // Once the queues are empty, a late second effect would show.
        if (phase === 'stores') found = [...(await judgeStores()), ...(await judge())];
        if (found.length === 0) return;
        await refuseFinal(found);
        if (found.length < fewest[phase]) [fewest[phase], progressAt] = [found.length, Date.now()];
        if (Date.now() - progressAt > MAX_STALL)
          await fail(`The system has not drained, and made no progress for ${MAX_STALL / 1_000} s.`, found, WAITS);
      }
    },
  };
}

/** Senders and faults give up by themselves after `LONGEST_WAIT`, unless a call never returns. */
function unlessHung(work: Promise<unknown>, index: number): Promise<unknown> {
  const timeout = sleep(LONGEST_WAIT + 60_000, undefined, { ref: false });
  return Promise.race([work, timeout.then(() => Promise.reject(new Error(`sender or fault ${index} hangs`)))]);
}

/** A pooled connection may have broken in the last outage. */
const read = async <Row extends object>(pool: pg.Pool, text: string): Promise<Row[]> =>
  (await despiteOutage(() => pool.query<Row>(text))).rows;

/** Reads all our tables and the view `jobs` as text, whatever their names and columns are. */
export async function dumpTables(pool: pg.Pool): Promise<Texts> {
  const tables = await read<{ name: string }>(
    pool,
    `select format('%I.%I', schemaname, tablename) as name from pg_tables where starts_with(schemaname, 'ingestion')
      union all select 'ingestion.jobs' where to_regclass('ingestion.jobs') is not null`,
  );
  const queries = tables.map(({ name }) => `select '${name}' as name, string_agg(t::text, ' ') as text from ${name} t`);
  const rows = await read<{ name: string; text: string | null }>(pool, queries.join(' union all '));
  return Object.fromEntries(rows.map(({ name, text }) => [name, text ?? '']));
}
