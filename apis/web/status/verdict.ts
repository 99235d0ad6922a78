// Decides what is wrong. The pages and the terminal only show the result, so they always agree.
import type { Drift } from '../../../tables/schema/drift.ts';
import { counted } from '../../../runtime/progress.ts';
import type { KindOverview, Overview, Problem, TableOverview, Verdict } from './schema.ts';

type Judged = 'verdict' | 'problems';
export type KindFacts = Omit<KindOverview, Judged | 'tables' | 'top_cause'> & { heldGroups: number };
export type TableFacts = Omit<TableOverview, Judged> & {
  /** `unlisted`: SOURCE_API_URLS does not contain its source. */
  api: 'responds' | 'unavailable' | 'unlisted';
  /** Why it is stopped, and the remedy. */
  stopped: string | undefined;
  drift: readonly Pick<Drift, 'isStopped' | 'reason'>[];
};

export interface Facts {
  isBrokerUp: boolean;
  unavailableSources: readonly string[];
  /** Sources whose databases have the triggers of an earlier release, each with the remedy. */
  outdatedSources?: readonly { name: string; detail: string }[];
  /** Queues of other programs that are missing or unreachable. */
  unavailableQueues: readonly { name: string; state: string }[];
  kinds: readonly (KindFacts & Pick<KindOverview, 'top_cause'>)[];
  tables: readonly TableFacts[];
}

/** A message or a change that has waited for more seconds is late. The alerts use the same limit. */
const LATE = 300;
/** A kind is failing after so many failed attempts in a minute without a success. */
const FAILURES = 10;

const SEVERITIES: readonly Verdict[] = ['problem', 'warning', 'unknown'];
const worstOf = (verdicts: readonly Verdict[]): Verdict => SEVERITIES.find((one) => verdicts.includes(one)) ?? 'ok';

function judged(found: readonly Problem[]): Pick<KindOverview, Judged> {
  const distinct = [...new Map(found.map((problem) => [problem.text, problem])).values()];
  const problems = SEVERITIES.flatMap((severity) => distinct.filter((problem) => problem.severity === severity));
  return { verdict: problems[0]?.severity ?? 'ok', problems };
}

export function judge(facts: Facts, now: Date): Overview {
  const unsure = facts.isBrokerUp ? [] : [{ ...BROKER_UNAVAILABLE, severity: 'unknown' as const }];
  const kinds = facts.kinds.map((kind) => {
    const own = facts.tables.filter((table) => table.kind === kind.kind);
    return {
      ...kind,
      tables: own.map(({ source, table }) => ({ source, table })),
      ...judged([...own.flatMap(problemsOfTable), ...problemsOfLane(kind), ...problemsOfKind(kind, now), ...unsure]),
    };
  });
  const tables = facts.tables.map((table) => {
    const kind = facts.kinds.find((one) => one.kind === table.kind);
    const unwatched = table.api === 'unlisted' ? [notWatched(table)] : [];
    const ofMessages = [...(kind ? problemsOfLane(kind) : []), ...deadLetters(table.dead)];
    return { ...table, ...judged([...problemsOfTable(table), ...ofMessages, ...unwatched, ...unsure]) };
  });
  const { verdict, problems } = judged([
    ...(facts.isBrokerUp ? [] : [BROKER_UNAVAILABLE]),
    ...facts.unavailableSources.map(sourceUnavailable),
    ...(facts.outdatedSources ?? []).map(sourceOutdated),
    ...facts.unavailableQueues.map(queueUnavailable),
  ]);
  // A source without an API is a choice, and must not keep the system from ever being ok.
  const ofParts = [...kinds, ...tables].flatMap((part) => part.problems.filter(({ code }) => code !== 'not_watched'));
  const overall = worstOf([verdict, ...ofParts.map(({ severity }) => severity)]);
  return { as_of: now.toISOString(), verdict: overall, problems, kinds, tables };
}

const BROKER_UNAVAILABLE: Problem = {
  code: 'broker_unavailable',
  severity: 'problem',
  text: 'The broker does not respond.',
};

const sourceUnavailable = (name: string): Problem => ({
  code: 'source_unavailable',
  severity: 'problem',
  text: `The API of source ${name} does not respond, or cannot read its database.`,
  name,
});

const sourceOutdated = ({ name, detail }: { name: string; detail: string }): Problem => ({
  code: 'source_outdated',
  severity: 'warning',
  text: `Source ${name} needs an update. ${detail}`,
  name,
  detail,
});

const queueUnavailable = ({ name, state }: Facts['unavailableQueues'][number]): Problem => ({
  code: 'queue_unavailable',
  severity: 'problem',
  text: `Queue ${name} is ${state}.`,
  name,
});

const notWatched = ({ source, table }: TableFacts): Problem => ({
  code: 'not_watched',
  severity: 'unknown',
  text: `The state of table ${table} is unknown. Add source ${source} to SOURCE_API_URLS.`,
  name: table,
});

function deadLetters(count: number): Problem[] {
  const text = `${counted(count, 'dead letter needs', 'dead letters need')} a decision.`;
  return count > 0 ? [{ code: 'dead_letters', severity: 'problem', text, count }] : [];
}

function problemsOfLane({ lane, heldGroups: count }: KindFacts): Problem[] {
  if (!lane) return [];
  const { name, waits_for: service, waits_since: heldAt, paused_by: operator, paused_at: pausedAt } = lane;
  const problems: Problem[] = [];
  if (lane.consumers === 0)
    problems.push({ code: 'no_consumer', severity: 'problem', text: `No consumer reads lane ${name}.`, name });
  if (service !== null && heldAt !== null) {
    const text = `Lane ${name} waits for ${service.replace(/\.$/, '')}.`;
    problems.push({ code: 'lane_held', severity: 'problem', text, name, detail: service, since: heldAt });
  }
  if (pausedAt !== null) {
    const detail = operator ?? 'an operator';
    const text = `Lane ${name} was paused by ${detail}.`;
    problems.push({ code: 'lane_paused', severity: 'warning', text, name, detail, since: pausedAt });
  }
  if (count > 0) {
    const text = `Handlers hold ${counted(count, 'group')} of lane ${name}.`;
    problems.push({ code: 'groups_held', severity: 'warning', text, name, count });
  }
  return problems;
}

function problemsOfKind(kind: KindFacts, now: Date): Problem[] {
  const { blocked, last_minute: recent, oldest_waiting_at: since } = kind;
  const problems = deadLetters(kind.dead);
  if (blocked > 0) {
    const text = `${counted(blocked, 'message waits', 'messages wait')} behind a dead letter.`;
    problems.push({ code: 'blocked', severity: 'problem', text, count: blocked });
  }
  const failures = recent?.succeeded === 0 ? recent.retrying + recent.dead : 0;
  if (failures >= FAILURES) {
    const text = `${counted(failures, 'attempt')} failed in the last minute, and no message succeeded.`;
    problems.push({ code: 'failing', severity: 'warning', text, count: failures });
  }
  if (since !== null && now.getTime() - Date.parse(since) > LATE * 1_000) {
    const text = `The oldest message has waited for more than ${LATE / 60} minutes.`;
    problems.push({ code: 'late', severity: 'warning', text, since });
  }
  const waiting = kind.backlog + kind.retries + kind.scheduled;
  if (!kind.configured && waiting > 0) {
    const text = `${counted(waiting, 'message waits', 'messages wait')}, but the config lacks this kind.`;
    problems.push({ code: 'not_configured', severity: 'warning', text, count: waiting });
  }
  return problems;
}

function problemsOfTable(table: TableFacts): Problem[] {
  const { table: name, stopped, differences, verified_at: since, lag_seconds: lag } = table;
  const problems = table.api === 'unavailable' ? [sourceUnavailable(table.source)] : [];
  if (stopped !== undefined) {
    const text = `Table ${name} is stopped. ${stopped}`;
    problems.push({ code: 'table_stopped', severity: 'problem', text, name, detail: stopped });
  }
  for (const { waits } of table.added ?? [])
    if (waits !== null)
      problems.push({ code: 'column_waiting', severity: 'warning', text: `${waits}.`, name, detail: waits });
  if (differences !== null && differences > 0 && since !== null) {
    const text = `${counted(differences, 'row')} of table ${name} differed from the destination at the last comparison.`;
    problems.push({ code: 'differences', severity: 'problem', text, name, count: differences, since });
  }
  for (const { isStopped, reason } of table.drift)
    problems.push({
      code: 'drift',
      severity: isStopped ? 'problem' : 'warning',
      text: `The copy of table ${name} does not match its source: ${reason}`,
      name,
      detail: reason,
    });
  if (lag !== null && lag > LATE) {
    const text = `Changes of table ${name} have waited in the source for more than ${LATE / 60} minutes.`;
    problems.push({ code: 'lagging', severity: 'warning', text, name, count: Math.round(lag) });
  }
  return problems;
}
