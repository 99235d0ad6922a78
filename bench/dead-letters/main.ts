/** `make bench WHAT=dead-letters`: measures how fast the command `desk` moves another program's dead letters, and how much space and memory they take. */
import { parseArgs } from 'node:util';
import { inWords, keepResult } from '../figures.ts';
import { describeSurroundings } from '../machine.ts';
import { HEAD, linesOf } from '../peers/table.ts';
import { withServices } from '../system.ts';
import { measureMoving } from './moving.ts';
import { measureSizes } from './sizes.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { size: text, rounds: text, only: text } });
const [letters, rounds] = [Number(values.size ?? 100_000), Number(values.rounds ?? 3)];
if (![letters, rounds].every((value) => Number.isInteger(value) && value > 0))
  throw new RangeError('--size and --rounds must be positive integers');
if (![undefined, 'moving', 'sizes'].includes(values.only)) throw new RangeError('--only must be moving or sizes');

const before = await describeSurroundings();
await withServices(
  async (services) => {
    const outcomes = values.only === 'sizes' ? [] : await measureMoving(services, letters, rounds);
    const failure = outcomes.find(({ error }) => error !== undefined);
    if (failure) throw new Error(`${failure.contender} has failed: ${failure.error ?? ''}`);
    const [ours = { contender: 'ours' as const, figures: {} }, ...others] = outcomes;
    if (values.only !== 'moving') Object.assign(ours.figures, await measureSizes(services, letters));
    await keepResult(
      {
        name: 'dead-letters',
        of: `${inWords(letters)} letters in each of ${rounds} rounds`,
        surroundings: { ...before, ...services.versions },
        head: HEAD,
        rows: linesOf('dead letters', [ours, ...others]),
      },
      { name: 'latest-dead-letters', isLatest: Object.keys(values).length === 0 },
    );
  },
  { morePlugins: ['rabbitmq_shovel'], maxMessageSize: 16 * 1024 * 1024 },
);
process.exit(0);
