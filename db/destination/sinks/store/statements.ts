import { statementsIn, tokensOf } from '../../../sql-tokens.ts';

const MAY_CONTROL = /\b(begin|start|commit|end|rollback|abort|prepare|constraints)\b/i;

/**
 * How a query affects its transaction. `begin`, `commit` and `rollback` mean the query is just that statement, with no options. `other` is
 * any other query that begins or ends a transaction. `constraints` means SET CONSTRAINTS.
 */
export type Control = 'begin' | 'commit' | 'rollback' | 'other' | 'constraints';

const ALONE: [Control, RegExp][] = [
  ['begin', /^(begin( work| transaction)?|start transaction)$/],
  ['commit', /^(commit|end)( work| transaction)?$/],
  ['rollback', /^(rollback|abort)( work| transaction)?$/],
];
const BEGINS_OR_ENDS =
  /^(begin|start|commit|end|abort|prepare transaction \?|rollback(?!( work| transaction)? to ))( |$)/;

/** Returns undefined for ordinary statements and savepoint commands. */
export function controlOf(text: string): Control | undefined {
  if (!MAY_CONTROL.test(text)) return undefined;
  const statements = statementsIn(text);
  if (statements.some((statement) => BEGINS_OR_ENDS.test(statement)))
    return ALONE.find(([, pattern]) => pattern.test(statements.join(';')))?.[0] ?? 'other';
  return statements.some((statement) => statement.startsWith('set constraints ')) ? 'constraints' : undefined;
}

const ON_SAVEPOINT =
  /(?:^|; )(savepoint|release|rollback)(?: work| transaction)?(?: to)?(?: savepoint)? ([^;]+?)(?= ;|$)/g;

/** Extracts the savepoint commands from a query. `verb` is `savepoint`, `release` or `rollback`. */
export function savepointsIn(text: string): { verb: string; name: string }[] {
  if (!/\b(savepoint|release|rollback)\b/i.test(text)) return [];
  const words = tokensOf(text).map((token) => (token.endsWith("'") ? '?' : token.replaceAll('"', '')));
  return [...words.join(' ').matchAll(ON_SAVEPOINT)].map(([, verb = '', name = '']) => ({ verb, name }));
}
