import { expect, test } from 'vitest';
import { COUNTS, EARLIER, factsWith, notifiedOf } from '../status/facts.fixture.ts';

const titlesOf: (...states: Parameters<typeof notifiedOf>) => string[] = (...states) =>
  notifiedOf(...states).map(({ title }) => title);

test('new columns are notified once, even if their source omits them for a while, and a decision ends the wait', () => {
  const column = { table: 'people', column: 'note', since: EARLIER, waits: null };
  const added = (waits: string | null) => ({ answer: { added: [column, { ...column, column: 'token', waits }] } });
  expect(titlesOf(added('Decide'), added(null), {}, added(null))).toEqual([
    'Table people of source crm has 2 new columns: note, token',
    'Column token of table people of source crm waits for a decision',
    'Over: column token of table people of source crm no longer waits',
  ]);
});

test('a stopped consumer is one notification, however many lanes and symptoms it has', () => {
  const lanesWith = (consumers: number) =>
    ['copies', 'mail', 'fax'].flatMap((name) => factsWith({ lane: { name, consumers } }).lanes);
  const symptoms = { kind: { oldest_waiting_at: EARLIER }, answer: { tables: [{ ...COUNTS, lag_seconds: 999 }] } };
  expect(titlesOf({ ...symptoms, lanes: lanesWith(0) }, { lanes: lanesWith(1) })).toEqual([
    '3 lanes have no consumer',
    'Over: 3 lanes have a consumer again',
  ]);
});

test('a problem in the lane of other kinds does not silence a late kind', () => {
  expect(titlesOf({ kind: { oldest_waiting_at: EARLIER }, lane: { kinds: ['mail'], paused_at: EARLIER } })).toEqual([
    'Lane copies is paused',
    'The oldest message has waited for more than 5 minutes (kind people)',
  ]);
});

test('a title does not name a kind that a publisher has invented', () => {
  expect(titlesOf({ kind: { kind: '<!channel>', configured: false, retries: 1 } })).toEqual([
    '1 message waits, but the config lacks this kind',
  ]);
});
