/** Turns measurements into the table of the comparison. */
import { CONTENDERS, type Contender } from './plan.ts';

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
export const HEAD = ['', ...Object.values(CONTENDERS)];

/** Finds the contender whose worst round beats the best round of every other one. Lower is better, except for rates. */
function winnerOf(label: string, outcomes: readonly Outcome[]): Outcome | undefined {
  const sign = label.endsWith(RATE_UNIT) ? 1 : -1;
  const scoresOf = ({ rounds }: Outcome) => (rounds?.[label] ?? []).map((value) => sign * value);
  if (outcomes.length < 2 || outcomes.some((outcome) => scoresOf(outcome).length < 2)) return undefined;
  return outcomes.find((one) =>
    outcomes.every((other) => other === one || Math.min(...scoresOf(one)) > Math.max(...scoresOf(other))),
  );
}

/** Returns a line for each figure of a row. If there is a clear winner, its value is bold. */
export function linesOf(row: string, outcomes: readonly Outcome[]): string[][] {
  const labels = [...new Set(outcomes.flatMap(({ figures }) => Object.keys(figures)))];
  return (labels.length > 0 ? labels : [row]).map((label) => {
    const winner = winnerOf(label, outcomes);
    const cells = Object.keys(CONTENDERS).map((name) => {
      const outcome = outcomes.find(({ contender }) => contender === name);
      const value = outcome?.figures[label];
      if (value === undefined) return outcome?.error === undefined ? '' : 'failed';
      const text = value.toLocaleString('en-US', { maximumFractionDigits: value < 100 ? 1 : 0 });
      return outcome === winner ? `**${text}**` : text;
    });
    return [label, ...cells];
  });
}
