/** `npm run bench-figures`: writes the latest figures to the README and the manual. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withPerformance, withResults, withSummary } from './documents.ts';
import { chartOf, latestRun, verifyLatest } from './figures.ts';

const rewrite = (path: string, change: (text: string) => string) => {
  const file = join(import.meta.dirname, '..', path);
  writeFileSync(file, change(readFileSync(file, 'utf8')));
};
verifyLatest();
rewrite('bench/README.md', withResults);
rewrite('docs/performance.md', withPerformance);
rewrite('README.md', withSummary);
rewrite('bench/benchmarks.svg', () => chartOf(latestRun()));
