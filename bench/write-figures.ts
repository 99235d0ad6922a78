/** `npm run bench-figures`: writes the latest figures to the README and the manual. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { chartOf, latestRun, withResults, withSummary, withTable } from './figures.ts';

const rewrite = (path: string, change: (text: string) => string) => {
  const file = join(import.meta.dirname, '..', path);
  writeFileSync(file, change(readFileSync(file, 'utf8')));
};
rewrite('docs/orders/benchmarks.md', withResults);
rewrite('docs/performance.md', (text) =>
  (['groups', 'intake', 'copy'] as const).reduce((done, name) => withTable(name, done), withSummary(text)),
);
rewrite('docs/sizing.md', (text) => withTable('growth', withTable('costs', text)));
rewrite('README.md', withSummary);
rewrite('docs/orders/benchmarks.svg', () => chartOf(latestRun()));
