/** Turns measurements into the table of the comparison. */
import { CONTENDERS, type Contender, isOurs } from './plan.ts';

export interface Outcome {
  contender: Contender;
  /** The cells of the table, by the label of their line. */
  figures: Record<string, number>;
  /** The value in each round, for the figures that were measured in rounds. */
  rounds?: Record<string, number[]>;
  /** Measurements that only the result file keeps, such as the CPU time and memory of each process. */
  details?: string;
  error?: string;
}

export const RATE_UNIT = 'messages/s';
export const SHARE_UNIT = '% of the limit';
export const HEAD = ['', ...Object.values(CONTENDERS)];

/** Whether the worst round of `one` beats the best round of every other tool. Lower is better, except for rates. */
function isWinner(one: Outcome, label: string, outcomes: readonly Outcome[]): boolean {
  const sign = label.endsWith(RATE_UNIT) ? 1 : -1;
  const scoresOf = ({ rounds }: Outcome) => (rounds?.[label] ?? []).map((value) => sign * value);
  // Our two columns do not compete with each other.
  const rivals = outcomes.filter((other) => other !== one && !(isOurs(one.contender) && isOurs(other.contender)));
  if (rivals.length === 0 || outcomes.some((outcome) => scoresOf(outcome).length < 2)) return false;
  return Math.min(...scoresOf(one)) > Math.max(...rivals.flatMap(scoresOf));
}

/** Returns a line for each figure of a row. The value of a clear winner is bold. */
export function linesOf(row: string, outcomes: readonly Outcome[]): string[][] {
  const labels = [...new Set(outcomes.flatMap(({ figures }) => Object.keys(figures)))];
  return (labels.length > 0 ? labels : [row]).map((label) => {
    const cells = Object.keys(CONTENDERS).map((name) => {
      const outcome = outcomes.find(({ contender }) => contender === name);
      const value = outcome?.figures[label];
      if (value === undefined) return outcome?.error === undefined ? '' : 'failed';
      const text = value.toLocaleString('en-US', { maximumFractionDigits: value < 100 ? 1 : 0 });
      return outcome && isWinner(outcome, label, outcomes) ? `**${text}**` : text;
    });
    return [label, ...cells];
  });
}
