import { counted } from '../../../runtime/progress.ts';
import { eachKind, overIf, rule, STANDSTILL } from './rule.ts';

/** A kind is failing after `many` failed attempts without a success, or after a `few` once the first is `LASTING` milliseconds old. */
const FAILURES = { many: 10, few: 3 };
const LASTING = 60_000;

export const failing = rule<{ kinds: string[]; kind: string; count: number; detail?: string }>({
  severity: 'warning',
  find: (facts) =>
    eachKind(facts, ({ kind, retrying, running, last_minute: last }) => {
      // We never see another program succeed, so a few bad messages would look like an outage.
      if (last?.succeeded || facts.sendingBack?.includes(kind)) return false;
      const streak = retrying + running > 0 ? facts.failures?.find((one) => one.kind === kind) : undefined;
      const count = Math.max(streak?.count ?? 0, last ? last.retrying + last.dead : 0);
      const isLasting = streak && facts.now.getTime() - streak.since.getTime() >= LASTING;
      return count >= FAILURES[isLasting ? 'few' : 'many'] && { count, ...(streak?.error && { detail: streak.error }) };
    }),
  summary: ({ count }) => `The last ${counted(count, 'attempt')} failed`,
  // Discarding some of the messages can end the problem, too. So don't report recovery while retries are pending and nothing succeeds.
  absence: ({ kind }, { kinds }) =>
    overIf(!kinds.some((one) => one.kind === kind && one.retries > 0 && !one.last_minute?.succeeded)),
  over: () => 'attempts no longer keep failing',
  causes: STANDSTILL,
});
