// Recognizes letters that failed in a row because they belong together, such as the lines of one invoice. They are a single observation,
// which no test can tell from chance. But an outage rarely begins and ends with one invoice, so the value is worth naming.
import { type Fields, valuesOf } from '../../messages/fields/fields.ts';
import type { Where } from '../../messages/fields/where.ts';
import { mostCommonFields, textOfValue } from './candidates.ts';
import { countsOf, isTime } from './columns.ts';
import { shareOf } from './without-traffic.ts';

/** The other messages must have this many values of the field, so that a new value is not just what all messages have had for a while. */
const LEAST_VALUES = 3;

function textsOf(messages: readonly Fields[], field: string): string[] {
  return messages.flatMap(
    (one) => valuesOf(one, field)?.flatMap((value) => (isTime(value) ? [] : (textOfValue(value) ?? []))) ?? [],
  );
}

/** Returns the most specific value that `least` of the run's letters have, and at most `most` of the other messages. Both are shares. */
export function valueOfBurst(
  run: readonly Fields[],
  others: readonly Fields[],
  { least, most }: { least: number; most: number },
): Where | undefined {
  const found = mostCommonFields(run).flatMap((field) => {
    const [[value] = []] = [...countsOf(textsOf(run, field))].sort(([, a], [, b]) => b - a);
    if (value === undefined) return [];
    const where: Where = { field, operator: '=', value };
    if (shareOf([where], run) < least || shareOf([where], others) > most) return [];
    const { size } = new Set(textsOf(others, field));
    return size >= LEAST_VALUES ? [{ where, size }] : [];
  });
  return found.sort((a, b) => b.size - a.size)[0]?.where;
}
