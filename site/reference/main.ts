/** Writes docs/reference. Usage: `node --import tsx site/reference/main.ts [api|rest]`. Without an argument, it writes all pages. */
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** Maps the path of a page, relative to the root of the repository, to its text. */
type Pages = Record<string, string>;

const HALVES: Record<string, () => Promise<Pages>> = {
  api: async () => (await import('./api.ts')).apiPages(),
  rest: async () => (await import('./pages.ts')).pages(),
};

const [chosen] = process.argv.slice(2);
const halves = Object.entries(HALVES).filter(([name]) => chosen === undefined || name === chosen);
if (halves.length === 0) throw new Error(`"${chosen}" is not a part of the reference. Choose api or rest.`);

for (const [, generate] of halves) {
  for (const [path, text] of Object.entries(await generate())) {
    const file = join(import.meta.dirname, '../..', path);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
  }
}
