// Selects the problems that warrant a notification, and converts them to their stored form.
import type { Facts } from '../status/facts.ts';
import { findProblems, RULES } from '../status/problems.ts';
import { type Absence, type Fields, type Finding, type ProblemType, SUBJECTS } from '../status/rule.ts';

/** Summarizes dead letters that share a cause. */
interface Digest {
  type: 'dead_letters';
  /** Null if this digest aggregates all causes that aren't tracked individually. */
  cause_key: string | null;
  causes: number;
  reason: string | null;
  count: number;
  /** Largest first. */
  by_kind: { kind: string; count: number }[];
}

/** A problem as we store it, without any message content. Its `key` never changes. The database and webhooks call it a "trouble". */
export type StoredProblem = Omit<Fields, 'detail'> & { key: string } & (
    Digest | { type: Exclude<ProblemType, 'dead_letters'> }
  );

export interface HealthCheck {
  /** `detail` may quote a message or a row, so it is never stored. */
  found: { problem: StoredProblem; detail?: string | undefined }[];
  absenceOf: (problem: StoredProblem) => Absence;
}

/** Selects the problems to notify about. If the facts could not be read, reports only `check_failed` and treats nothing as resolved. */
export function selectProblems(facts: Facts | undefined): HealthCheck {
  const all: Finding[] = facts ? findProblems(facts) : [{ type: 'check_failed', kinds: [] }];
  /** Returns undefined if the problem is reported under another type, or is a symptom of another problem. */
  function ruleOf({ type, kinds, table }: Finding) {
    const rule = RULES[type];
    if ('notifiedAs' in rule) return undefined;
    const affects = (cause: Finding) =>
      cause.table
        ? cause.table === table
        : cause.kinds.length === 0 || cause.kinds.some((kind) => kinds.includes(kind));
    return rule.causes && all.some((one) => rule.causes?.includes(one.type) && affects(one)) ? undefined : rule;
  }
  return {
    found: all.filter(ruleOf).map(({ detail, ...one }) => {
      const parts = [
        one.type,
        ...SUBJECTS.map((name) => one[name]),
        one.type === 'schema_added' ? one.since : undefined,
      ];
      return {
        problem: { ...one, key: parts.filter((part) => part !== undefined).join(':') } as StoredProblem,
        detail,
      };
    }),
    absenceOf: (problem) => (facts && ruleOf(problem)?.absence(problem, facts)) ?? 'unknown',
  };
}
