// The rule for schedules that create no runs: those of the config, and those from `scheduleIn`.
import { isLate, LATE } from './late.ts';
import { eachKind, overIf, rule, STANDSTILL } from './rule.ts';

const OVERDUE = `more than ${LATE / 60} minutes overdue`;
const SUMMARY = `The next run is ${OVERDUE}. Another run has not ended, or no consumer has this schedule`;

export const scheduleOverdue = rule({
  severity: 'warning',
  find: (facts) =>
    eachKind(facts, ({ kind, schedule, configured }): { since: string; detail?: string } | false => {
      const own = schedule?.next_at ?? null;
      if (!schedule?.waits_until && isLate(own, facts)) return { since: own };
      const since = facts.overdue?.get(kind);
      const detail = configured
        ? 'Check that a consumer has the kind, and read its log.'
        : 'The config lacks this kind. Add it, add its name to the aliases of another one, or remove its schedules.';
      return since !== undefined && { since: since.toISOString(), detail };
    }),
  summary: () => SUMMARY,
  text: ({ kind, detail }) => (detail ? `A schedule of kind ${kind} is ${OVERDUE}. ${detail}` : `${SUMMARY}.`),
  absence: (_, { overdue }) => overIf(overdue),
  over: () => 'the schedule is no longer overdue',
  causes: STANDSTILL,
});
