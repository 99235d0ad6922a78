/** `make bench WHAT=jobs`: measures what keeping costs, and how fast jobs are found among `--size` messages. `--only` selects a part. */
import { parseArgs } from 'node:util';
import { keepResult } from '../figures.ts';
import { describeSurroundings } from '../machine.ts';
import { withFolder } from '../system.ts';
import { withStage } from '../peers/stage.ts';
import { measureKeeping } from './keeping.ts';
import { measureLookups } from './lookups.ts';
import { openServers } from './servers.ts';

const SIZE = 10_000_000;
const PARTS = { keeping: measureKeeping, lookups: measureLookups };
const { values } = parseArgs({
  options: { size: { type: 'string', default: String(SIZE) }, only: { type: 'string' } },
});
const size = Number(values.size);
const names = (['keeping', 'lookups'] as const).filter((name) => name === (values.only ?? name));
if (names.length === 0) throw new RangeError('--only must be keeping or lookups');

const machine = await describeSurroundings();
await withFolder(async (folder) => {
  for (const name of names)
    await withStage(folder, async (stage) => {
      const servers = await openServers(stage);
      const result = { name, surroundings: { ...machine, ...servers.versions }, ...(await PARTS[name](servers, size)) };
      await keepResult(result, { name: `latest-${name}`, isLatest: size === SIZE });
    });
});
process.exit(0);
