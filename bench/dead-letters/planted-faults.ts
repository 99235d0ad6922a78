/** `make bench WHAT=planted-faults`: plants faults in order lines, and counts how often an explanation leads with them. It needs no servers. */
import { parseArgs } from 'node:util';
import { HAS_REAL_LINES, type Line, orderLines, seededRandom } from '../../desk/explain/order-lines.fixture.ts';
import { type Plant, PLANTS, type Scene, spoil, tryFault, when } from '../../desk/explain/planted.fixture.ts';
import { aligned, inWords, say, tableOf } from '../figures.ts';
import { medianBy } from '../result.ts';

const { values } = parseArgs({ options: { seed: { type: 'string' }, rounds: { type: 'string' } } });
const [seed, rounds] = [Number(values.seed ?? 100), Number(values.rounds ?? 3)];
if (![seed, rounds].every((value) => Number.isInteger(value) && value > 0))
  throw new RangeError('--seed and --rounds must be positive integers');

const random = seededRandom(seed);
const lines = orderLines(random);
/** The service handles this many lines, and the sample begins somewhere after them. */
const HANDLED = 5_000;
/** Each round has this many scenes without a fault, for each sort. */
const HARMLESS = 20;

const customerOf = ({ body }: Line) => body.customer;
const commonCodes = [...new Set(lines.slice(0, 40).map(({ body }) => body.code))];
const isCode = (n: number) => (line: Line) => line.body.code === commonCodes[n];

/** The unit tests have none of these. No condition can select a long text or all decimals, so those two show a limit. */
const OTHER_PLANTS: Record<string, Plant> = {
  'one country': when((line) => customerOf(line).country === 'France'),
  'all other countries': when((line) => customerOf(line).country !== 'United Kingdom'),
  'one customer': when((line) => customerOf(line).id === lines[0]?.body.customer.id),
  'one invoice': when(({ body }) => body.invoice === lines[1_080]?.body.invoice),
  'one article': when(isCode(0)),
  'three articles': when(isCode(0), isCode(7), isCode(8)),
  'canceled invoices': when(({ body }) => body.invoice.startsWith('C')),
  'a price of zero': when(({ body }) => body.price === 0),
  'a high price': when(({ body }) => body.price > 12),
  'a low price': when(({ body }) => body.price < 0.5),
  'a word': when(({ body }) => body.name.includes('CHRISTMAS')),
  'an apostrophe': when(({ body }) => body.name.includes("'")),
  'an accent': spoil(0.01, ({ body }, line) => (body.name = `${line.body.name} CAFÉ`)),
  'lower case': spoil(0.05, ({ body }) => (body.currency = 'gbp')),
  'another format of time': spoil(0.1, ({ body }, line) => (body.time = line.body.time.replaceAll('-', '/'))),
  'an extra header': spoil(0.04, ({ headers }) => (headers['x-test'] = true)),
  'a missing header': spoil(0.2, ({ headers }) => (headers.tenant = undefined)),
  'an array for an object': spoil(0.02, ({ body }) => (body.customer = [])),
  'an overflow': spoil(0.01, ({ body }, line) => (body.quantity = 2 ** 31 + Number(line.body.quantity) + 100)),
  'a key and a limit': when(({ key, body }) => key === 'order.paid' && Number(body.quantity) > 10),
  'a long text': when(({ body }) => body.name.length > 34),
  'a decimal': spoil(0.03, ({ body }, line) => (body.quantity = Number(line.body.quantity) + 0.5)),
};

const SAMPLES: Record<string, { size: number; chance?: number; isReplay?: boolean }> = {
  '5,000, of the same period': { size: 5_000, isReplay: true },
  '3,000, later': { size: 3_000 },
  '3,000, later, and 1% fail by chance': { size: 3_000, chance: 0.01 },
  '300, later': { size: 300 },
  '50, later': { size: 50 },
  none: { size: 0 },
};

const between = (low: number, high: number) => low + Math.floor(random() * (high - low));
const misses = new Map<string, number>();
const times: number[] = [];

function sceneOf({ size, chance = 0, isReplay }: (typeof SAMPLES)[string], handled: Scene['handled']): Scene {
  const start = isReplay ? 0 : between(handled[1], lines.length - size);
  return { seed: between(1, 1e6), handled, sampled: [start, start + size], chance };
}

/** Resolves with the number of right and wrong leads, and of all scenes. */
async function count(label: string, scenes: readonly (readonly [name: string, Plant, Scene])[]) {
  const counts = { right: 0, wrong: 0, none: 0 };
  for (const [name, plant, scene] of scenes) {
    const { verdict, lead, planted, milliseconds } = await tryFault(lines, plant, scene);
    counts[verdict] += 1;
    times.push(milliseconds);
    if (verdict === 'right' || (verdict === 'none' && (planted === 0 || label === 'none'))) continue;
    const miss = `${label}: ${name}: ${lead || 'no lead'}`;
    misses.set(miss, (misses.get(miss) ?? 0) + 1);
  }
  return { ...counts, all: scenes.length };
}

const rows: string[][] = [];
for (const [label, sample] of Object.entries(SAMPLES)) {
  const row = [label];
  for (const plants of [PLANTS, OTHER_PLANTS]) {
    const scenes = Array.from({ length: rounds }).flatMap(() =>
      Object.entries(plants).map(([name, plant]) => [name, plant, sceneOf(sample, [0, HANDLED])] as const),
    );
    const { right, wrong, all } = await count(label, scenes);
    row.push(`${right} right and ${wrong} wrong of ${all}`);
  }
  for (const [name, chance, length] of [
    ['chance', 0.03, 3_000],
    ['an outage', 1, 500],
  ] as const) {
    const scenes = Array.from({ length: rounds * HARMLESS }, () => {
      const start = between(0, HANDLED - length);
      return [name, () => false, sceneOf({ ...sample, chance }, [start, start + length])] as const;
    });
    const { wrong, all } = await count(label, scenes);
    row.push(`${wrong} of ${all}`);
  }
  rows.push(row);
}

say(
  `${inWords(lines.length)} ${HAS_REAL_LINES ? 'real' : 'made-up'} order lines, seed ${seed}, no recovered letters\n`,
);
const heads = ['sampled messages', "the unit tests' faults", 'other faults', 'leads for chance', 'leads for an outage'];
say(aligned(tableOf(heads, rows)));
say(
  `An explanation took ${inWords(medianBy(times, Number) ?? NaN)} ms at the median, and ${inWords(Math.max(...times))} ms at most.\n`,
);
for (const [miss, often] of misses) say(`${often} × ${miss}`);
