import { describe, expect, test } from 'vitest';
import { writeWhere } from '../../messages/fields/where.ts';
import { type Evidence, explain } from './explain.ts';
import { longInvoiceIn, orderLines, seededRandom } from './order-lines.fixture.ts';
import { type Plant, PLANTS, type Scene, spoil, stage, tryFault, when } from './planted.fixture.ts';

const NO_FAULT: Plant = () => false;
const SCENE: Scene = { seed: 1, handled: [0, 5_000], sampled: [5_000, 7_000] };

async function written(evidence: Evidence) {
  const findings = await explain(evidence, () => Promise.resolve());
  return { ...findings, groups: findings.groups.map(({ where }) => where.map(writeWhere).sort().join(' ')) };
}

describe.each([
  ['the order lines', undefined],
  ['made-up lines', true],
])('in %s', (_, isMadeUp) => {
  const lines = orderLines(seededRandom(1), isMadeUp);

  test.each(Object.entries(PLANTS))('a later sample shows the fault with %s', async (_name, plant) => {
    expect(await tryFault(lines, plant, SCENE)).toMatchObject({ verdict: 'right' });
  });

  test.each([40, 300, 3_000])('failures by chance get no lead from %i sampled messages', async (size) => {
    const scene: Scene = { seed: size, handled: [0, 4_000], sampled: [7_000, 7_000 + size], chance: 0.05 };
    expect(await tryFault(lines, NO_FAULT, scene)).toMatchObject({ lead: '' });
  });

  test.each([0, 1_700, 3_000, 6_200])('an outage from line %i gets no lead', async (start) => {
    const scene: Scene = { seed: 1, handled: [start, start + 500], sampled: [8_000, 9_000], chance: 1 };
    expect(await tryFault(lines, NO_FAULT, scene)).toMatchObject({ lead: '' });
  });
});

const lines = orderLines(seededRandom(1));
const refunds = PLANTS['a routing key'];

test('a group says how often the sample has it, and that it rests on the sample', async () => {
  const { groups, comparedWith } = await explain(stage(lines, refunds, SCENE).evidence, () => Promise.resolve());
  const sampled = lines.slice(5_000, 7_000).filter(({ key }) => key === 'order.refunded').length;
  expect(groups).toMatchObject([{ basis: 'sample', sampled, recovered: 0 }]);
  expect(comparedWith).toEqual(['sample']);
});

test('forty sampled messages are enough for a routing key', async () => {
  const { evidence } = stage(lines, refunds, { seed: 1, handled: [0, 500], sampled: [500, 540] });
  expect((await written(evidence)).groups).toEqual(['key=order.refunded']);
});

test('a fault is found among failures by chance', async () => {
  const { evidence } = stage(lines, PLANTS['two conditions'], { ...SCENE, chance: 0.02 });
  expect((await written(evidence)).groups).toEqual(['header.tenant=acme key=order.refunded']);
});

test('each of two faults gets its own group', async () => {
  const plant = when(
    ({ key }) => key === 'order.paid',
    ({ tenant }) => tenant === 'acme',
  );
  const { groups } = await written(stage(lines, plant, SCENE).evidence);
  expect(groups.toSorted()).toEqual(['header.tenant=acme', 'key=order.paid']);
});

test('the lines of one invoice form a group', async () => {
  const invoice = longInvoiceIn(lines);
  const { evidence } = stage(
    lines,
    when(({ body }) => body.invoice === invoice),
    SCENE,
  );
  expect((await written(evidence)).groups).toEqual([`body.invoice=${invoice}`]);
});

test('a counter is not a cause, although the sample only has greater values', async () => {
  let count = 0;
  const counting: Plant = ({ body }) => !(body.position = count += 1);
  expect((await written(stage(lines, counting, { ...SCENE, chance: 0.05 }).evidence)).groups).toEqual([]);
});

test('a time is a cause if its year is far off', async () => {
  const plant = spoil(0.03, ({ body }, line) => (body.time = `1970${line.body.time.slice(4)}`));
  expect((await written(stage(lines, plant, SCENE).evidence)).groups).toEqual(['body.time~1970-']);
});

test('recovered letters overrule a sample whose traffic has changed since', async () => {
  const { evidence } = stage(lines, NO_FAULT, { ...SCENE, chance: 0.05 });
  const { live = [] } = stage(
    lines,
    spoil(1, ({ headers }) => (headers.version = 3)),
    SCENE,
  ).evidence;
  const letters = evidence.letters.map((letter, n) => ({ ...letter, isRecovered: n % 4 === 0 }));
  expect((await written({ ...evidence, live })).groups).toEqual(['header.version=2']);
  expect((await written({ letters, live })).groups).toEqual([]);
});
