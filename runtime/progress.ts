/** Milliseconds between progress reports, on a terminal and in a log. */
const INTERVALS = { terminal: 200, log: 5_000 };

const ERASE_LINE = '\r\x1b[K';

type Output = Pick<NodeJS.WriteStream, 'write'> & Partial<Pick<NodeJS.WriteStream, 'isTTY' | 'columns'>>;

/**
 * Reports progress for a long-running command. On a terminal, updates a single line in place. Otherwise, prints a new line periodically.
 * Prints nothing if the command finishes within the first interval.
 */
export function createProgress(output: Output = process.stderr, now = () => performance.now()) {
  const isTerminal = output.isTTY === true && process.env.TERM !== 'dumb';
  let shownAt = now();
  /** The progress line currently shown on the terminal. */
  let shown = '';
  const draw = (text: string) => {
    if (shown !== '' || text !== '') output.write(`${ERASE_LINE}${text}`);
    shown = text;
  };
  return {
    /** Throttled, so it is safe to call often. Pass `share`, the fraction completed (0 to 1), to show a progress bar on terminals. */
    show: (text: string, share?: number): void => {
      if (now() - shownAt < INTERVALS[isTerminal ? 'terminal' : 'log']) return;
      shownAt = now();
      // Truncate to the terminal width, because a wrapped line cannot be erased.
      const width = (output.columns || 80) - 1;
      if (isTerminal) draw(`${share === undefined ? '' : barOf(share, width - text.length)}${text}`.slice(0, width));
      else output.write(`${text}\n`);
    },
    /** Erases the progress line. Call this before printing other output and when the command ends. */
    clear: (): void => draw(''),
    /** Prints a line above the progress line. */
    say: (line: string): void => {
      output.write(shown === '' ? `${line}\n` : `${ERASE_LINE}${line}\n${shown}`);
    },
  };
}

/** Formats a count with a pluralized noun, such as `1,200 rows`. */
export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${count.toLocaleString('en-US')} ${count === 1 ? one : many}`;

/** The bar is 10 to 30 cells wide, depending on the available `room`. */
function barOf(share: number, room: number): string {
  const cells = Math.max(10, Math.min(30, Math.floor((room - 3) / 10) * 10));
  return `[${'#'.repeat(Math.floor(cells * Math.max(0, Math.min(1, share)))).padEnd(cells, '-')}] `;
}
