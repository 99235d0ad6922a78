import { describe, expect, test } from 'vitest';
import { fieldsIn } from '../../messages/fields/fields.ts';
import { matcherOf, readWhere, writeWhere } from '../../messages/fields/where.ts';
import { roundestBetween } from './candidates.ts';
import { explain } from './explain.ts';
import { type Fault, FAULTS, type Line, longInvoiceIn, orderLines, seededRandom } from './order-lines.fixture.ts';

const fieldsOf = ({ key, tenant, body }: Line, hide: string[] = []) =>
  fieldsIn({
    properties: { key, app_id: 'checkout' },
    headers: { tenant },
    body: { format: 'json', json: { data: body }, bytes: 0 },
    hide,
  });

interface Scene {
  dies: (line: Line, n: number) => boolean;
  recovers?: (line: Line, n: number) => boolean;
  hide?: string[];
}

/** Returns the findings, and for each group the numbers of the dead lines that its written conditions select. */
async function run(lines: Line[], random: () => number, { dies, recovers = () => random() < 0.04, hide }: Scene) {
  const sample = lines.flatMap((line, n) => {
    const isDead = dies(line, n);
    return isDead || recovers(line, n) ? { fields: fieldsOf(line, hide), isRecovered: !isDead, failedAt: n } : [];
  });
  const findings = await explain({ letters: sample }, () => Promise.resolve());
  const written = findings.groups.map(({ where }) => where.map(writeWhere));
  const selected = written.map((where) => {
    const matches = matcherOf(where.map(readWhere));
    return sample.flatMap(({ fields, isRecovered, failedAt }) => (!isRecovered && matches(fields) ? failedAt : []));
  });
  return { ...findings, written, selected };
}

const planted = (lines: Line[], fault: Fault) => lines.flatMap((line, n) => (fault(line) ? n : []));
const sorted = (sets: number[][]) => sets.map((set) => set.join()).sort();

describe.each([
  ['the order lines', undefined],
  ['made-up lines', true],
])('in %s', (_, isMadeUp) => {
  const lines = orderLines(seededRandom(1), isMadeUp);

  test.each(Object.entries(FAULTS))('one group selects exactly the letters of the fault %s', async (_name, fault) => {
    const { selected, isInRow } = await run(lines, seededRandom(2), { dies: fault });
    expect(sorted(selected)).toEqual(sorted([planted(lines, fault)]));
    expect(isInRow).toBe(false);
  });

  test.each([
    [['otherCountry', 'negative', 'tenantAndKey']],
    [['country', 'otherCountry']],
    [['missing', 'tenantAndKey', 'large']],
  ] as const)('each of the faults %j gets its own group', async (names) => {
    const faults = names.map((name) => FAULTS[name]);
    const { selected } = await run(lines, seededRandom(3), { dies: (line) => faults.some((fault) => fault(line)) });
    expect(sorted(selected)).toEqual(sorted(faults.map((fault) => planted(lines, fault))));
  });

  test('random failures get no group', async () => {
    for (let seed = 1; seed <= 6; seed += 1) {
      const random = seededRandom(seed);
      const { written, frequent } = await run(lines, random, { dies: () => random() < 0.03 });
      expect([written, frequent]).toEqual([[], []]);
    }
  });

  test.each([0, 1_700, 3_000, 6_200, 9_500])('an outage from line %i gets no group', async (start) => {
    const random = seededRandom(start);
    const isOut = (n: number) => n >= start && n < start + 500;
    expect(await run(lines, random, { dies: (_line, n) => isOut(n) })).toMatchObject({ written: [], isInRow: true });
    const withChance = await run(lines, random, { dies: (_line, n) => isOut(n) || random() < 0.01 });
    expect(withChance).toMatchObject({ written: [], isInRow: true });
  });

  test('a fault is found despite an outage and random failures', async () => {
    const random = seededRandom(4);
    const dies: Scene['dies'] = (line, n) => FAULTS.tenantAndKey(line) || (n > 3_000 && n < 3_500) || random() < 0.01;
    const { selected, isInRow } = await run(lines, random, { dies });
    expect(sorted(selected)).toEqual(sorted([planted(lines, FAULTS.tenantAndKey)]));
    expect(isInRow).toBe(true);
  });
});

const lines = orderLines(seededRandom(1));

test('a fault that came with a deploy is not compared with the letters from before', async () => {
  const dies: Scene['dies'] = ({ tenant }, n) => n > 8_000 && tenant === 'acme';
  const { written, groups } = await run(lines, seededRandom(5), { dies });
  expect(written).toEqual([['header.tenant=acme']]);
  expect(groups[0]?.recovered).toBe(0);
});

test('ten recovered letters are enough for a clear fault', async () => {
  const scene: Scene = { dies: FAULTS.negative, recovers: (_, n) => n % 1_000 === 500 };
  expect((await run(lines, seededRandom(6), scene)).written).toEqual([['body.quantity<0']]);
});

test('letters that have a number as a string form a group', async () => {
  const odd = lines.map((line, n) => (n % 90 ? line : { ...line, body: { ...line.body, quantity: String(n % 7) } }));
  const { written } = await run(odd, seededRandom(7), { dies: ({ body }) => typeof body.quantity === 'string' });
  expect(written).toEqual([['body.quantity:string']]);
});

test('without other evidence, a value that all letters have is neither a group nor a lead', async () => {
  const { written, frequent, shared } = await run(lines, seededRandom(8), {
    dies: FAULTS.country,
    recovers: () => false,
  });
  expect([written, frequent]).toEqual([[], []]);
  expect(shared.map(writeWhere)).toEqual(['body.customer.country=Germany', 'app_id=checkout']);
});

test('the lines of one invoice form a group, although they failed in a row', async () => {
  const invoice = longInvoiceIn(lines);
  const { written, isInRow } = await run(lines, seededRandom(10), { dies: ({ body }) => body.invoice === invoice });
  expect([written, isInRow]).toEqual([[[`body.invoice=${invoice}`]], false]);
});

test('a hidden field is not explained, even if it is missing', async () => {
  const scene = { dies: (line: Line) => FAULTS.missing(line) || FAULTS.country(line), hide: ['customer'] };
  expect((await run(lines, seededRandom(9), scene)).written.join()).not.toContain('customer');
});

test.each([
  [-1, 1, 0],
  [96, 100, 100],
  [36, 48, 40],
  [7.25, 7.34, 7.3],
  [-20, -12, -12],
  [999, 1_000, 1_000],
])('the roundest number above %d and up to %d is %d', (low, high, roundest) => {
  expect(roundestBetween(low, high)).toBe(roundest);
});
