/**
 * `make bench WHAT=sizing`: measures what a message costs in each store, and how that changes up to `--size` messages. `--only costs` or
 * `--only growth` runs one part.
 */
import { parseArgs } from 'node:util';
import { inWords, keepResult } from '../figures.ts';
import { withSystem } from '../groups/stage.ts';
import { describeSurroundings } from '../machine.ts';
import { withServices } from '../system.ts';
import { COSTS_HEAD, measureCosts, MESSAGES } from './costs.ts';
import { GROWTH_HEAD, measureGrowth } from './growth.ts';

const SIZE = 10_000_000;
const { values } = parseArgs({
  options: { size: { type: 'string', default: String(SIZE) }, only: { type: 'string' } },
});
const size = Number(values.size);
if (![undefined, 'costs', 'growth'].includes(values.only)) throw new RangeError('--only must be costs or growth');

const before = await describeSurroundings();
await withServices(async (services) => {
  const surroundings = { ...before, ...services.versions };
  if (values.only !== 'growth') {
    const rows = await measureCosts(services);
    await keepResult(
      { name: 'costs', of: `${inWords(MESSAGES)} messages in each state`, surroundings, head: COSTS_HEAD, rows },
      { name: 'latest-costs', isLatest: true },
    );
  }
  if (values.only !== 'costs') {
    const rows = await withSystem(services, (system) => measureGrowth(system, size), { ATTEMPT_LOG_TTL: '10m' });
    await keepResult(
      { name: 'growth', of: `One run of ${inWords(size)} messages`, surroundings, head: GROWTH_HEAD, rows },
      { name: 'latest-growth', isLatest: size === SIZE },
    );
  }
});
process.exit(0);
