/** Milliseconds between progress reports, on a terminal and in a log. */
const INTERVALS = { terminal: 200, log: 5_000 };

const ERASE_LINE = '\r\x1b[K';

type Output = Pick<NodeJS.WriteStream, 'write'> & Partial<Pick<NodeJS.WriteStream, 'isTTY' | 'columns'>>;

/**
 * Reports the progress of a long command. On a terminal, each report replaces the previous one. Otherwise, an occasional report is written as
 * a line. A command that finishes within the first interval reports nothing.
 */
export function createProgress(output: Output = process.stderr, now = () => performance.now()) {
  const isTerminal = output.isTTY === true && process.env.TERM !== 'dumb';
  let shownAt = now();
  /** The report that the last line of the terminal shows. */
  let shown = '';
  const draw = (text: string) => {
    if (shown !== '' || text !== '') output.write(`${ERASE_LINE}${text}`);
    shown = text;
  };
  return {
    /** May be called at any rate. If the command knows the `share` that is done, from 0 to 1, a terminal also shows a bar. */
    show: (text: string, share?: number): void => {
      if (now() - shownAt < INTERVALS[isTerminal ? 'terminal' : 'log']) return;
      shownAt = now();
      // A line that wraps could not be erased.
      const width = (output.columns || 80) - 1;
      if (isTerminal) draw(`${share === undefined ? '' : barOf(share, width - text.length)}${text}`.slice(0, width));
      else output.write(`${text}\n`);
    },
    /** Erases the report from the terminal. Call it before other output, and at the end. */
    clear: (): void => draw(''),
    /** Writes a line above the report. */
    say: (line: string): void => {
      output.write(shown === '' ? `${line}\n` : `${ERASE_LINE}${line}\n${shown}`);
    },
  };
}

/** A number with its noun, such as `1,200 rows`. */
export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${count.toLocaleString('en-US')} ${count === 1 ? one : many}`;

/** The bar has 10 to 30 cells, depending on the `room` that the text leaves. */
function barOf(share: number, room: number): string {
  const cells = Math.max(10, Math.min(30, Math.floor((room - 3) / 10) * 10));
  return `[${'#'.repeat(Math.floor(cells * Math.max(0, Math.min(1, share)))).padEnd(cells, '-')}] `;
}
