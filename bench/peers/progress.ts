/** Keeps the finished rows of a run, so that the next run can continue after an interruption or a failure. */
import { existsSync } from 'node:fs';
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import type { Surroundings } from '../machine.ts';
import type { Outcome } from './table.ts';

interface Saved {
  surroundings: Surroundings;
  rows: Record<string, Outcome[]>;
}

/** Ignores uncommitted changes, because the result of a failed run is one. */
const setupOf = ({ commit, cpu, cores, node }: Surroundings) => [commit?.replace('+', ''), cpu, cores, node].join();

/** Continues with the rows in `file` if they are from the same commit, hardware and version of Node. Saves nothing without a file. */
export async function openProgress(current: Surroundings, file?: string) {
  const saved = file && existsSync(file) ? (JSON.parse(await readFile(file, 'utf8')) as Saved) : undefined;
  const fresh: Saved = { surroundings: current, rows: {} };
  const { surroundings, rows } = saved && setupOf(saved.surroundings) === setupOf(current) ? saved : fresh;
  if (current.commit?.endsWith('+')) surroundings.commit = current.commit;
  return {
    surroundings,
    rows,
    hasSucceeded: (row: string) => rows[row]?.every(({ error }) => error === undefined) ?? false,

    async add(row: string, outcomes: Outcome[]): Promise<void> {
      rows[row] = outcomes;
      if (!file) return;
      // An interrupted write must not destroy the earlier rows.
      await writeFile(`${file}.new`, JSON.stringify({ surroundings, rows }));
      await rename(`${file}.new`, file);
    },

    async remove(): Promise<void> {
      if (file) await rm(file, { force: true });
    },
  };
}
