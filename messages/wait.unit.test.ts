/* oxlint-disable typescript/await-thenable, typescript/no-unsafe-member-access -- these steps are written as users write them */
import { expect, expectTypeOf, test } from 'vitest';
import {
  type Around,
  defineKind,
  Ended,
  type JobContext,
  type ResultOfKind,
  sleepFor,
  type Step,
  Type,
  waitFor,
  type WaitResult,
} from '../index.ts';
import { tryKind } from '../testing/index.ts';
import { runSteps, StepDone } from './steps.ts';

const data = Type.Object({});
const day = { timeout: '1d' };
const id = crypto.randomUUID();
const line = defineKind({ name: 'line', data: Type.Object({ n: Type.Number() }), handle: ({ n }) => n });
const approval = defineKind({ name: 'approval', data, handle: () => undefined });
const withStep = (only: Step<object, JobContext>, more = {}) =>
  defineKind({ name: 'parent', data, steps: { only }, ...more });
const deadWith = (text: string) => ({ state: 'dead', error: { message: expect.stringContaining(text) as string } });
const report = (outcomes: unknown, isLate: unknown) => ({ outcomes, isLate });

const upload = defineKind({
  name: 'upload',
  data: Type.Object({ id: Type.String(), rows: Type.Array(Type.Object({ n: Type.Number() })) }),
  steps: {
    split: ({ rows }, { send }) =>
      waitFor(
        rows.map((row) => send(line, row)),
        { timeout: '1d' },
      ),
    review: ({ id }) => waitFor([{ kind: approval, key: id }], { timeout: '3d' }),
    rest: () => sleepFor('1h'),
    finish: (_, { results }) => report(results.split.outcomes, results.review.timedOut),
  },
});
const file = { id: 'a', rows: [{ n: 1 }] };

test('only the results of declared steps can be read without a cast', () => {
  const kind = defineKind({
    name: 'typed',
    data,
    steps: {
      rest: (_, { results }) => {
        expectTypeOf(results.rest).toBeAny();
        expectTypeOf(results.misspelled).toBeUnknown();
        return sleepFor('1h');
      },
    },
  });
  expectTypeOf<ResultOfKind<typeof kind>['timedOut']>().toEqualTypeOf<WaitResult['timedOut']>();
  expect(kind.steps).toEqual(['rest']);
});

test('tryKind stops at a wait, and shows what is awaited', async () => {
  const tried = await tryKind(upload, file);
  expect(tried).toMatchObject({ state: 'postponed', step: 'split', followUps: [{ data: { n: 1 } }] });
  const messages = [{ id: tried.followUps[0]?.messageId, kind: 'line' }];
  expect(tried.waits).toEqual([{ step: 'split', messages, timeout: 86_400_000, onDead: 'block' }]);
  expect(await tryKind(upload, { id: 'a', rows: [] })).toMatchObject({ state: 'postponed', step: 'review' });
});

test('later steps get the supplied outcomes, also inside around', async () => {
  const steps: unknown[] = [];
  const around: Around = ({ step }, next) => next().then(() => steps.push(step));
  const { result } = await tryKind(upload, file, { around, waits: { split: [{ result: 7 }], review: 'timeout' } });
  expect(result).toMatchObject({ outcomes: [{ kind: 'line', state: 'stored', result: 7 }], isLate: true });
  expect(steps).toEqual(['split', 'review', 'rest', 'finish']);
  await expect(tryKind(upload, file, { waits: { split: [] } })).rejects.toThrow('one outcome for each');
  await expect(tryKind(upload, file, { waits: { splits: [] } })).rejects.toThrow('splits');
});

test.each([
  [waitFor([id], day), true],
  [waitFor([id], { ...day, onDead: 'pass' }), false],
  [waitFor([], day), false],
  [sleepFor('1d'), true],
])('the wait of the last step gives the result of the message (%#)', async (wait, timedOut) => {
  const kind = withStep(() => wait);
  expect(await tryKind(kind, {}, { waits: { only: [{ state: 'dead' }] } })).toMatchObject({ result: { timedOut } });
});

test.each([
  [[{ kind: line, key: 7 }], day, 'messages[0].key must be'],
  [[id, { kind: line, id: 'a' }], day, 'messages[1].id must be'],
  [[{ kind: line, id, key: 'a' }], day, 'key is not an option'],
  [[{ kind: line, key: 'a', system: '' }], day, 'system must be'],
  [Array(1), day, 'messages[0] must be'],
  [Array(10_001).fill(id), day, 'at most 10000'],
  [[], { timeout: '400d' }, 'at most a year'],
  [[], { ...day, ondead: 'pass' }, 'ondead is not an option'],
  [[id.toUpperCase()], day, 'waits for itself'],
])('a wrong argument makes a dead letter at once (%#)', async (messages, options, fault) => {
  const kind = withStep(() => waitFor(messages as never, options));
  expect(await tryKind(kind, {}, { messageId: id })).toMatchObject(deadWith(fault));
});

test('a parent cannot wait for a child that has to run after it', async () => {
  const ordered = { ordered: true, group: () => 'a', lane: 'shared' };
  const child = defineKind({ name: 'child', data, handle: () => undefined, ...ordered });
  const tried = (kind: typeof child | string, more: object, options = {}) =>
    tryKind(
      withStep((_, { send }) => waitFor([send(kind as string, {}, options)], day), more),
      {},
    );
  expect(await tried(child, ordered)).toMatchObject({ ...deadWith('ordered group'), followUps: [] });
  expect(await tried(child, ordered, { key: 'a' })).toMatchObject(deadWith('ordered group'));
  expect(await tried('parent', ordered)).toMatchObject(deadWith('ordered group'));
  expect(await tried('parent', { debounce: { key: () => 'a', wait: '1s' } })).toMatchObject(deadWith('debounce key'));
  for (const other of [{ lane: 'own' }, { group: () => 'b' }])
    expect(await tried(child, { ...ordered, ...other })).toMatchObject({ state: 'postponed' });
});

const rest = () => sleepFor('1h');

test.each([{ handle: rest }, { on: { '*': rest } }, { store: rest }, { storeMany: rest }])(
  'only a step can wait (%#)',
  async (hooks) => {
    const client = { query: () => Promise.resolve({ rows: [] }) };
    const kind = defineKind({ name: 'a', data, ...(hooks as object) });
    expect(await tryKind(kind, {}, { client, type: 'a' })).toMatchObject(deadWith('only a step can wait'));
  },
);

test.each([
  () => [rest()],
  () => ({ a: { b: rest() } }),
  () => new Ended({ a: rest() }),
  () => new Ended(rest() as never),
])('a wait inside a result is refused (%#)', async (step) => {
  expect(await tryKind(withStep(step), {})).toMatchObject(deadWith('must be the whole result'));
});

test('a kind with a table can wait in any step but the last', async () => {
  const table = { table: 'rows', columns: ['n'] };
  expect(await tryKind(withStep(rest, table), {})).toMatchObject(deadWith('Add a step that returns the row'));
  const kind = defineKind({ name: 'a', data, ...table, steps: { rest, row: () => ({ n: 1 }) } });
  expect(await tryKind(kind, {})).toMatchObject({ row: { n: 1 } });
});

test('a step that drops its wait fails, and the steps beside it do not', async () => {
  const run = (first: () => unknown) => runSteps({ first, rest })({}, { results: {} } as never);
  const twice = async () => {
    await rest();
    return rest();
  };
  const wrong = [twice, () => [rest(), 'skipped'][1], () => void rest(), async () => String((await rest()).timeout)];
  const right = [() => Promise.resolve(rest()), () => Promise.resolve().then(rest), () => Promise.resolve()];
  await Promise.all([
    ...right.map((step) => expect(run(step)).resolves.toBeInstanceOf(StepDone)),
    ...wrong.map((step) => expect(run(step)).rejects.toThrow('step first did not return its waitFor')),
  ]);
  const late = withStep(() => Promise.resolve().then(twice));
  expect(await tryKind(late, {})).toMatchObject(deadWith('did not return'));
});

test('the result of a kind has the type of its steps that do not wait', () => {
  const resultOf = <Of>(kind: Of) => expectTypeOf<ResultOfKind<Of>>(kind as never);
  resultOf(defineKind({ name: 'a', data, steps: { rest, count: () => ({ sum: 1 }) } })).toEqualTypeOf<{
    sum: number;
  }>();
  resultOf(defineKind({ name: 'a', data, steps: { rest } })).toHaveProperty('timedOut');
});
