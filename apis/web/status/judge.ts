// Turns findings into the problems and the verdict that an overview shows.
import { RULES } from './problems.ts';
import type { Finding } from './rule.ts';
import type { Overview, Problem } from './schema.ts';

export function judge(
  found: readonly Finding[],
  notes: readonly Problem[] = [],
): Pick<Overview, 'verdict' | 'problems'> {
  const distinct = [...new Map(found.map(problemOf).map((one) => [one.text, one])).values(), ...notes];
  const problems = ['problem', 'warning', 'unknown'].flatMap((one) =>
    distinct.filter(({ severity }) => severity === one),
  );
  return { verdict: problems[0]?.severity ?? 'ok', problems };
}

function problemOf(found: Finding): Problem {
  const rule = RULES[found.type];
  const { type: code, severity = rule.severity, count, since, detail } = found;
  const text = rule.text?.(found) ?? `${rule.summary(found)}. ${detail ?? ''}`.trim();
  const name =
    found.table ??
    found.lane ??
    found.queue ??
    found.source ??
    found.process ??
    found.operation ??
    found.known_cause?.slice(0, 8);
  const section = found.message_id ? `message=${found.message_id}` : rule.section;
  return { code, severity, text, name, count, since, detail, section } as Problem;
}
