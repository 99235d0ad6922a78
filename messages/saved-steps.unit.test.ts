import Type from 'typebox';
import { expect, onTestFinished, test, vi } from 'vitest';
import { tryKind } from '../testing/index.ts';
import { defineKind } from './define-kind.ts';
import { unknownSteps } from './saved-steps.ts';
import { savedResultOf } from './step-result.ts';
import { waitFor } from './wait.ts';

const data = Type.Object({});

test.each([
  ['the same steps', ['a', 'b'], {}, []],
  ['fewer steps', ['a'], {}, []],
  ['a further step that has not run yet', ['a', 'review', 'b'], {}, ['review']],
  ['a removed step', ['a', 'review', 'b'], { review: null }, []],
  ['a step that was renamed twice', ['a', 'x'], { x: 'b', y: 'b' }, []],
  ['two steps that became one', ['a', 'x', 'y'], { x: 'b', y: 'b' }, ['x', 'y']],
  ['a step that was merged into another', ['a', 'x', 'b'], { x: 'b' }, ['x']],
  ['a step with the name of a built-in property', ['a', 'toString'], {}, ['toString']],
])('the progress of a writer with %s', (_, steps, formerSteps, unknown) => {
  expect(unknownSteps({ steps: ['a', 'b'], formerSteps }, { steps })).toEqual(unknown);
});

test('a saved step does not run again, even if it is now the last one and has another name', async () => {
  const steps = { pay: () => 'paid twice' };
  const kind = defineKind({ name: 'booking', data, steps, formerSteps: { charge: 'pay', mail: null } });
  expect(await tryKind(kind, {}, { results: { charge: 'paid' } })).toMatchObject({ state: 'stored', result: 'paid' });
});

test.each([
  [['old'], 'must be an object'],
  [{ pay: null }, 'in both'],
  [{ old: 'typo' }, 'formerSteps.old must be'],
  [{ old: undefined }, 'formerSteps.old must be'],
])('formerSteps cannot be %j', (formerSteps, error) => {
  expect(() => defineKind({ name: 'a', data, steps: { pay: () => 0 }, formerSteps: formerSteps as never })).toThrow(
    error,
  );
});

class Entity {
  id = 1;
}
class Account extends Entity {
  get isOpen() {
    return this.id > 0;
  }
}

test('a result that JSON would change fails with the name of its step', () => {
  const containers = [
    new Set([1]),
    new Map(),
    Buffer.from('a'),
    new Float32Array(1),
    new Account(),
    new URLSearchParams(),
  ];
  const others = [NaN, -Infinity, 1n, new Date(NaN), /a/, new Error('a'), Promise.resolve(), String, Symbol(), '\0'];
  for (const value of [...containers, ...others])
    for (const result of [value, { list: [value] }])
      expect(() => savedResultOf('unique', result)).toThrow('step unique');
});

test('dates, simple instances and missing values are saved as JSON writes them', () => {
  const result = { at: new Date(0), one: new Entity(), none: undefined, list: [null, {}, Object.create(null)] };
  expect(savedResultOf('a', result)).toStrictEqual({
    at: '1970-01-01T00:00:00.000Z',
    one: { id: 1 },
    list: [null, {}, {}],
  });
});

test('undefined in an array becomes null, with one warning for its step', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  for (const result of [undefined, { none: undefined }, [null]]) savedResultOf('quiet', result);
  expect(savedResultOf('find', { ids: [1, undefined, undefined] })).toEqual({ ids: [1, null, null] });
  expect(warn.mock.calls).toEqual([[expect.stringContaining('step find returned an array with undefined')]]);
});

test('the hidden values in the results of steps and awaited messages are masked in errors and logs', async () => {
  const kind = defineKind({
    ...{ name: 'payout', data, hide: ['iban'] },
    steps: {
      saved: () => undefined,
      account: () => ({ iban: 'ZZ00SECRET22' }),
      review: () => waitFor([{ kind: 'payout', key: 'other' }], { timeout: '1d' }),
      pay(_, { log }) {
        const text = 'tried ZZ00SECRET11, ZZ00SECRET22 and ZZ00SECRET33';
        log.info(text);
        throw new Error(text);
      },
    },
  });
  const given = {
    results: { saved: { iban: 'ZZ00SECRET11' } },
    waits: { review: [{ result: { iban: 'ZZ00SECRET33' } }] },
  };
  const masked = 'tried [hidden], [hidden] and [hidden]';
  expect(await tryKind(kind, {}, given)).toMatchObject({ error: { message: masked }, logs: [{ msg: masked }] });
});
