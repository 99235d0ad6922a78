import { pino } from 'pino';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createEndput, type TestDatabase } from '../../../test/harness/databases.ts';
import { dead, stored, waiting } from '../../../test/harness/settlements.ts';
import type { Pool } from '../../pool.ts';
import {
  readDeadLetters,
  readLetterDetails,
  readLetterGroups,
  type DeadLetterRow,
  type LetterGroup,
} from './dead-letters.ts';
import type { DeadLetterFilter } from './selection.ts';
import { settle } from '../messages/settle.ts';
import { createWebPool } from '../pool.ts';
import { foldTotals } from '../totals.ts';

interface Known {
  message_id: string;
  state: string;
  source: string;
  reason: string;
  cause_key: string;
  title: string | null;
  died_at: Date;
}

let database: TestDatabase;
let pool: Pool;
/** A few hundred dead letters, three for each moment, oldest first. Every result is compared with this list. */
let known: Known[];
beforeAll(async () => {
  database = await createEndput();
  pool = createWebPool(database.url, { name: 'test', logger: pino({ level: 'silent' }), max: 4 });
  const letters = Array.from({ length: 300 }, (_, n) =>
    dead({
      source: `system_${n % 3}`,
      reason: n % 4 === 0 ? 'invalid_message' : 'attempts_exhausted',
      why: `cause ${'abcde'.charAt((n * 7) % 5)} of "${n}"`,
      ...(n % 17 !== 0 && { title: `Green tea ${n % 20}` }),
    }),
  );
  await settle(pool, [...letters, stored(), waiting()]);
  await foldTotals(pool);
  await pool.query(
    `update messages m set died_at = timestamptz '2026-11-01 00:00:00.000001+00' + n / 3 * interval '1 minute',
                           state = case when n % 10 = 0 then 'discarded' else 'dead' end
       from unnest($1::uuid[]) with ordinality as i (message_id, n) where m.message_id = i.message_id`,
    [letters.map(({ messageId }) => messageId)],
  );
  const { rows } = await pool.query<Known>(
    'select * from messages where died_at is not null order by died_at, message_id',
  );
  known = rows;
});
afterAll(async () => {
  await pool.end();
  await database.drop();
});

function fits(filter: DeadLetterFilter, row: Known): boolean {
  const words = (text: string) => text.toLowerCase().split(' ');
  return (
    (filter.state ?? row.state) === row.state &&
    (filter.source ?? row.source) === row.source &&
    (filter.reason ?? row.reason) === row.reason &&
    (filter.cause_key ?? row.cause_key) === row.cause_key &&
    (filter.died_from === undefined || row.died_at >= new Date(filter.died_from)) &&
    (filter.died_before === undefined || row.died_at < new Date(filter.died_before)) &&
    words(filter.product ?? '').every((word) => words(row.title ?? '').some((one) => one.startsWith(word)))
  );
}

async function readAll(filter: DeadLetterFilter, order: 'newest' | 'oldest', limit: number): Promise<string[]> {
  const all: DeadLetterRow[] = [];
  for (;;) {
    const page = await readDeadLetters(pool, { scope: null, filter }, { order, limit, after: all.at(-1) });
    all.push(...page);
    if (page.length < limit) return all.map(({ messageId }) => messageId);
  }
}
async function readAllGroups(filter: DeadLetterFilter, limit: number): Promise<LetterGroup[]> {
  const all: LetterGroup[] = [];
  for (;;) {
    const page = await readLetterGroups(pool, { scope: null, filter }, limit, all.at(-1));
    all.push(...page);
    if (page.length < limit) return all;
  }
}

/** Groups computed from the rows, largest first. */
function groupsOf(rows: readonly Known[]) {
  const count = (all: readonly Known[], source: string) => all.filter((row) => row.source === source).length;
  return [...new Set(rows.map((row) => row.cause_key))]
    .map((causeKey) => ({ causeKey, all: rows.filter((row) => row.cause_key === causeKey) }))
    .map(({ causeKey, all }) => ({
      causeKey,
      letters: all.length,
      parts: [...new Set(all.map(({ source }) => source))]
        .sort()
        .map((source) => ({ source, letters: count(all, source) })),
      firstDiedAt: all[0]?.died_at,
      lastDiedAt: all.at(-1)?.died_at,
      example: expect.objectContaining({ messageId: all.at(-1)?.message_id }) as unknown,
    }))
    .sort((a, b) => b.letters - a.letters || (a.causeKey < b.causeKey ? -1 : 1));
}

const from = '2026-11-01T00:20:00Z';
const before = '2026-11-01T01:00:00Z';
test.each<[string, (cause: string) => DeadLetterFilter]>([
  ['nothing', () => ({})],
  ['a state', () => ({ state: 'dead' })],
  ['the other state', () => ({ state: 'discarded' })],
  ['a source', () => ({ source: 'system_1' })],
  ['a source that there is not', () => ({ source: 'system_9' })],
  ['a reason', () => ({ reason: 'invalid_message' })],
  ['a cause', (cause) => ({ cause_key: cause })],
  ['a cause that there is not', () => ({ cause_key: '00000000-0000-0000-0000-000000000000' })],
  ['times', () => ({ died_from: from, died_before: before })],
  ['a cause and a time', (cause) => ({ cause_key: cause, died_from: from })],
  ['words of a title', () => ({ product: 'TEA gre' })],
  ['a word that few have', () => ({ product: '13', state: 'dead' })],
  ['a word that none has', () => ({ product: 'coffee' })],
  [
    'every field',
    (cause) => ({
      cause_key: cause,
      state: 'dead',
      source: 'system_1',
      product: 'tea',
      died_from: from,
      died_before: before,
    }),
  ],
])('%s: pages have each letter that fits once, in both orders, and groups are counted', async (_, of) => {
  const filter = of(known[5]?.cause_key ?? '');
  const fitting = known.filter((row) => fits(filter, row));
  const ids = fitting.map(({ message_id }) => message_id);
  expect(await readAll(filter, 'oldest', 7)).toEqual(ids);
  expect(await readAll(filter, 'newest', 50)).toEqual(ids.toReversed());
  expect(await readAllGroups(filter, 2)).toMatchObject(groupsOf(fitting));
  const [first] = known;
  if (!first) return;
  const named = { scope: null, filter, messageIds: [first.message_id] };
  const found = await readDeadLetters(pool, named, { order: 'newest', limit: 2, after: undefined });
  expect(found).toHaveLength(fits(filter, first) ? 1 : 0);
});

test('a group is named after the common part of its errors', async () => {
  for (const { cause } of await readLetterGroups(pool, { scope: null }, 50, undefined))
    expect(cause).toMatch(/^cause [a-e] of …$/);
});

test('details are available for dead letters, and not for messages that never died', async () => {
  const [letter, other] = [dead({ why: 'down', body: Buffer.alloc(2_000_000, 'x') }), waiting()];
  await settle(pool, [letter, other]);
  const details = await readLetterDetails(pool, letter.messageId);
  expect(details).toMatchObject({
    ...{ state: 'dead', attempt: 1, error: { kind: 'transient', message: 'down' }, bodyBytes: 2_000_000, events: [] },
  });
  expect(details?.body()).toHaveLength(1_048_576);
  expect(await readLetterDetails(pool, other.messageId)).toBeUndefined();
  await pool.query('delete from messages where message_id = $1', [letter.messageId]);
});
