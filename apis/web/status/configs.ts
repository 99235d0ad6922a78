// The rules for kinds that configs disagree about, or that none of them has, and for misspelled options.
import { findMismatches, isRunning, versionIn } from '../../../messages/config-summary.ts';
import { counted } from '../../../runtime/progress.ts';
import type { Facts } from './facts.ts';
import { eachKind, ifAny, rule } from './rule.ts';

/** Configs disagree during every rolling deploy, so it is only reported after this many milliseconds. */
const AFTER = { warning: 60_000, problem: 300_000 };

/** Whether a running consumer has this kind, for example one of another application. */
const hasOtherConsumer = (kind: string, { configs = [] }: Facts): boolean =>
  configs.some((config) => config.role === 'consumer' && isRunning(config) && versionIn(config, { names: [kind] }));

export const notConfigured = rule({
  severity: 'warning',
  find: (facts) =>
    eachKind(
      facts,
      (one) =>
        !one.configured &&
        !hasOtherConsumer(one.kind, facts) &&
        ifAny(one.backlog + one.retries + one.scheduled + one.in_waits),
    ),
  summary: ({ count }) => `${counted(count, 'message waits', 'messages wait')}, but the config lacks this kind`,
  text: ({ count, kind }) =>
    `${counted(count, 'message waits', 'messages wait')}, but the config lacks kind ${kind}. Add that kind, or add its name to the aliases of another one.`,
  absence: () => 'over',
  over: () => 'messages no longer wait for this kind to be configured',
});

export const configMismatch = rule({
  severity: 'problem',
  find: ({ configs = [], kinds }) =>
    findMismatches(configs).flatMap(({ kind, options, sides: [older, newer], age }) => {
      if (age < AFTER.warning) return [];
      const detail =
        `The config of ${older.join(', ')} differs from that of ${newer.join(', ')} in: ${options.join(', ')}. ` +
        'Finish the deploy. If these are two applications, rename the kind in one of them.';
      const affected = kinds.some((one) => one.kind === kind) ? [kind] : [];
      return { kinds: affected, kind, detail, ...(age < AFTER.problem && { severity: 'warning' as const }) };
    }),
  summary: ({ kind }) => `Processes disagree about kind ${kind}`,
  absence: () => 'over',
  over: ({ kind }) => `all processes agree about kind ${kind}`,
  many: ['Processes disagree about # kinds', 'all processes agree about # kinds'],
});

export const ignoredOption = rule({
  severity: 'problem',
  find({ configs = [] }) {
    const all = new Set(configs.filter(isRunning).flatMap(({ mistakes = [] }) => mistakes));
    return all.size > 0 ? [{ kinds: [], detail: [...all].map((one) => one.replace(/(?<!\?)$/, '.')).join(' ') }] : [];
  },
  summary: () => 'An option has a wrong name',
  text: ({ detail }) => `An option has a wrong name: ${detail}`,
  absence: () => 'over',
  over: () => 'no option has a wrong name',
});
