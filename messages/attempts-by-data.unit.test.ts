import { expect, expectTypeOf, test } from 'vitest';
import { copyOf, deadLettersOf, defineConfig, defineKind, type RetryOptions, Type } from '../index.ts';
import { tryKind } from '../testing/index.ts';
import { summarize } from './config-summary.ts';
import { lanesOf } from './lanes.ts';
import { delaysOf, policiesOf, retryPolicyOf } from './retries.ts';

const data = Type.Object({ n: Type.Number() });
const fail = () => Promise.reject(new Error('no luck'));
const kindWith = (retries: object) => defineKind({ name: 'mail', data, retries, handle: fail });

test('each step gets the attempts that the data asks for', async () => {
  const kind = defineKind({
    name: 'mail',
    data,
    retries: { attempts: ({ n }) => n },
    steps: { one: () => 1, two: fail },
  });
  const stateAt = async (attempt: number) => (await tryKind(kind, { n: 7 }, { attempt, results: { one: 1 } })).state;
  expect([await stateAt(6), await stateAt(7)]).toEqual(['retrying', 'dead']);
  expect((await tryKind({ ...kindWith({ attempts: () => 7 }), retries: { attempts: 1 } }, { n: 1 })).state).toBe(
    'dead',
  );
  expectTypeOf(kind.retries?.attempts).toEqualTypeOf<number | undefined>();
  expectTypeOf<RetryOptions['attempts']>().toEqualTypeOf<number | undefined>();
});

test.each([
  [() => 101, 'has returned 101. It must return an integer from 1 to 100'],
  [() => '3', 'has returned a text. It must'],
  [() => undefined, 'has returned undefined'],
  [fail, 'has returned a promise'],
  [() => JSON.parse('') as number, 'has thrown an error'],
])('a job says what is wrong with the function: %#', async (attempts, text) => {
  const ending = await tryKind(kindWith({ attempts }), { n: 1 }).catch(String);
  expect(JSON.stringify(ending)).toContain(`the function retries.attempts ${text}`);
});

test('the broker gets a queue for every delay that a job may reach, and other configs see the function', () => {
  const { kinds } = defineConfig({ kinds: [kindWith({ attempts: () => 2, backoff: { first: '1m', max: '1h' } })] });
  const delays = delaysOf(kinds, policiesOf(kinds, retryPolicyOf(2, '1s')));
  expect(delays).toEqual(expect.arrayContaining([1, 2, 4, 8, 16, 32, 60].map((minutes) => minutes * 60_000)));
  expect(summarize(kinds, lanesOf(kinds)).kinds[0]?.options.retries).toContain('"function"');
});

test('a function is refused if it is asynchronous, or if there is no data for it', () => {
  const retries = { attempts: (() => 2) as never };
  const tables = { 'public.carts': { kind: copyOf({ retries }), deletes: 'keep' as const } };
  for (const define of [
    () => defineConfig({ kinds: [kindWith({ attempts: async () => await Promise.resolve(2) })] }),
    () => defineConfig({ sources: { shop: { url: undefined, tables } } }),
    () => deadLettersOf('billing.dlq', { retries }),
  ])
    expect(define).toThrow('retries.attempts can only be a function in defineKind');
  expect(() => defineConfig({ kinds: [kindWith({})], settings: { MAX_ATTEMPTS: retries.attempts } })).toThrow(
    'MAX_ATTEMPTS',
  );
});
