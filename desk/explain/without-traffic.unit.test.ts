import { expect, test } from 'vitest';
import { writeWhere } from '../../messages/fields/where.ts';
import { type Evidence, explain } from './explain.ts';
import { orderLines, seededRandom } from './order-lines.fixture.ts';
import { type Plant, PLANTS, stage, when } from './planted.fixture.ts';

const lines = orderLines(seededRandom(1));
const evidenceOf = (plant: Plant, chance = 0) =>
  stage(lines, plant, { seed: 1, handled: [1_000, 3_500], chance }).evidence;
const earlierOf = (plant: Plant, chance = 0) =>
  stage(lines, plant, { seed: 2, handled: [0, 1_000], chance }).dead.map(({ fields }) => fields);
const refunds = evidenceOf(PLANTS['a routing key']);

async function written(evidence: Evidence) {
  const { groups, frequent, shared, comparedWith } = await explain(evidence, () => Promise.resolve());
  return {
    groups: groups.map(({ where, basis }) => [...where.map(writeWhere), basis]),
    frequent: frequent.flatMap(({ where }) => where.map(writeWhere)),
    shared: shared.map(writeWhere),
    comparedWith,
  };
}

test.each([[['order.*']], [['order.paid', 'order.refunded']]])(
  'one key stands out on a queue that is bound to %j',
  async (boundKeys) => {
    expect(await written({ ...refunds, boundKeys })).toEqual({
      groups: [['key=order.refunded', 'bindings']],
      frequent: [],
      shared: ['body.currency=GBP', 'header.version=2', 'app_id=shop'],
      comparedWith: ['bindings'],
    });
  },
);

test('a key that the bindings force is not listed', async () => {
  const bound = [{ field: 'key', operator: '=', value: 'order.refunded' }] as const;
  expect(JSON.stringify(await written({ ...refunds, bound, boundKeys: ['order.refunded'] }))).not.toContain('key=');
});

test('a key that most traffic is likely to have is no lead', async () => {
  expect(await written(evidenceOf(PLANTS['half of the traffic']))).toMatchObject({ groups: [], frequent: [] });
});

test('values that all earlier letters had are not listed', async () => {
  const earlier = earlierOf(() => false, 0.05);
  expect(await written({ ...refunds, earlier })).toMatchObject({ shared: [], comparedWith: ['earlier', 'bindings'] });
});

test('a key still stands out if the earlier letters died of the same cause', async () => {
  const { groups } = await written({ ...refunds, earlier: earlierOf(PLANTS['a routing key']) });
  expect(groups).toEqual([['key=order.refunded', 'bindings']]);
});

test('a field that all earlier letters had, and that these lack, forms a group', async () => {
  const { groups } = await written({ ...evidenceOf(PLANTS['a renamed field']), earlier: earlierOf(() => false, 0.05) });
  expect(groups).toEqual([['body.quantity:missing', 'earlier']]);
});

test('a value that only some earlier letters had leads the frequent ones', async () => {
  const earlier = earlierOf(when(({ key }) => key === 'order.paid'));
  expect(await written({ ...evidenceOf(PLANTS['a header']), earlier })).toMatchObject({
    groups: [],
    frequent: ['header.tenant=initech'],
  });
});

test('an odd value leads the frequent ones', async () => {
  const { groups, frequent } = await written(evidenceOf(PLANTS['a negative number']));
  expect([groups, frequent]).toEqual([[], ['body.quantity<0']]);
});

test('failures by chance get no lead', async () => {
  expect(await written(evidenceOf(() => false, 0.05))).toMatchObject({ groups: [], frequent: [] });
});
