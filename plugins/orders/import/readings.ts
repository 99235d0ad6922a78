import { parseAmount, toDecimal } from './amounts.ts';
import type { Question } from './file.ts';
import { type Note, note } from './notes.ts';
import { shown } from './rows.ts';
import { parseTime, toIsoTime } from './times.ts';

/** A parameter that the client must set to resolve an ambiguity, with the reason. */
interface Undecided extends Question {
  reason: string;
  note: Note;
}

/** Tallies which format a column's unambiguous values use, to decide how to parse the ambiguous values. */
export function createReadings<Reading extends string>(one: Reading, other: Reading) {
  const counts = new Map<string, number>();
  let ambiguous: { line: number; text: string } | undefined;
  return {
    add(reading: Reading | 'either' | 'none', line: number, text: string): void {
      counts.set(reading, (counts.get(reading) ?? 0) + 1);
      if (reading === 'either') ambiguous ??= { line, text };
    },
    /** The format that nearly all unambiguous values share, or undefined. */
    decide(): Reading | undefined {
      const [ones = 0, others = 0] = [counts.get(one), counts.get(other)];
      if (others * 20 < ones) return one;
      return ones * 20 < others ? other : undefined;
    },
    /** If the format could not be inferred, or the caller distrusts the result (`isDoubtful`), returns the first ambiguous value to ask the client about. */
    undecided(isDoubtful = false): { line: number; text: string } | undefined {
      return isDoubtful || this.decide() === undefined ? ambiguous : undefined;
    },
  };
}

export function askForDecimal({ line, text }: { line: number; text: string }): Undecided {
  const amount = parseAmount(text);
  const [comma, point] = amount ? [toDecimal(amount, 'comma'), toDecimal(amount, 'point')] : [];
  return {
    parameter: 'decimal',
    choices: ['comma', 'point'],
    note: note('decimal', { line, value: shown(text) }),
    reason:
      `price ${shown(text)} in line ${line} may be ${comma} or ${point}, and the other prices do not tell which. ` +
      'Add decimal=comma for the first reading or decimal=point for the second',
  };
}

export function askForDates({ line, text }: { line: number; text: string }): Undecided {
  const time = parseTime(text);
  const [dmy, mdy] = time ? [toIsoTime(time, 'dmy'), toIsoTime(time, 'mdy')] : [];
  return {
    parameter: 'dates',
    choices: ['dmy', 'mdy'],
    note: note('dates', { line, value: shown(text) }),
    reason:
      `created_at ${shown(text)} in line ${line} may be ${dmy?.slice(0, 10)} or ${mdy?.slice(0, 10)}, and the other dates do not ` +
      'tell which. Add dates=dmy for the first reading (day first) or dates=mdy for the second (month first)',
  };
}
