// The dumps in test/releases lack most of these forms. So each test stores one in a current database, and runs its migration again.
import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { beforeEach, expect, test } from 'vitest';
import { hashOf } from '../../../messages/body.ts';
import { causeKey } from '../../../messages/cause.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { readKinds } from '../kinds.ts';
import { insert, type Row, rowIn } from '../messages/changes.fixture.ts';
import { readMessages } from '../messages/messages.ts';
import { prepareDestination } from '../prepare.ts';
import { TOTALS_NOW } from '../totals.ts';

const { url, pool } = await openEndput();
beforeEach(() => pool.query('delete from messages; delete from operations; delete from lanes; delete from kinds'));

async function migrate(name: string): Promise<void> {
  expect((await pool.query('delete from ingestion.migrations where name = $1', [name])).rowCount).toBe(1);
  await prepareDestination(url, new Map(), pino({ level: 'silent' }));
}
const add = async (row: Row) => (await insert(pool, row)).messageId;
const read = async (id: string) => (await readMessages(pool, [id])).get(id);
const rowOf = async (table: string, id: string) =>
  (await rowsOf<Row>(pool, `select * from ingestion.${table} where message_id = $1`, [id]))[0];

test.each([
  ['canceled by system:follow-up', {}, { canceled_by: 'system:follow-up', was_aborted: false }],
  ['aborted by ann', {}, { canceled_by: 'ann', was_aborted: true }],
  ['aborted by ann', { canceled_by: 'ann', was_aborted: false }, { canceled_by: 'ann', was_aborted: true }],
  ['canceled by ann', { canceled_by: 'ann', was_aborted: true }, { canceled_by: 'ann', was_aborted: true }],
])('a cancel with the text %j and the columns %j gets %j', async (error_message, columns, expected) => {
  const id = await add({ ...rowIn('discarded'), reason: 'canceled', error_message, ...columns });
  await migrate('0108_stored_forms');
  expect(await rowOf('messages', id)).toMatchObject(expected);
  expect((await read(id))?.wasAborted === true).toBe(expected.was_aborted);
});

test('a negated lease becomes an abandoned one', async () => {
  const [abandoned, running] = [randomUUID(), randomUUID()];
  await pool.query(
    `insert into line (message_id, lane, group_key, lease, job_lease) values ($1, 'old', '', 7, -7), ($2, 'old', '', 7, 7)`,
    [abandoned, running],
  );
  await migrate('0108_stored_forms');
  expect(await rowOf('line', abandoned)).toMatchObject({ lease: '7', abandoned_lease: '7', job_lease: null });
  expect(await rowOf('line', running)).toMatchObject({ lease: '7', abandoned_lease: null, job_lease: '7' });
});

test('kinds that only their lanes list are registered, and the first one in lane primary is the primary kind', async () => {
  await pool.query(`
    insert into lanes (name, kinds) values ('primary', '{order,moved}'), ('moved', '{moved}'), ('mail', '{mail,known}');
    insert into kinds values ('known', 'elsewhere', true)`);
  await migrate('0108_stored_forms');
  const lanes = Object.fromEntries((await readKinds(pool)).map(({ name, lane }) => [name, lane]));
  expect(lanes).toEqual({ order: 'primary', moved: 'primary', mail: 'mail', known: 'elsewhere' });
  expect(await rowsOf(pool, 'select name, primary_kind from lanes where primary_kind is not null')).toEqual([
    { name: 'primary', primary_kind: 'order' },
  ]);
});

const keyOf = (error: string) => causeKey('attempts_exhausted', 'transient', error);
/** Before 1.3.0, a cause had no HTTP status. */
const OLD_KEY = hashOf('attempts_exhausted\ntransient\nstatus # for …');
const addLetter = (error_message: string, cause_key = OLD_KEY) => add({ ...rowIn('dead'), error_message, cause_key });

test('dead letters with the key of an earlier normalization join the causes of new ones, also in the totals', async () => {
  for (const error of ['status 401 for "ada"', 'status 503 for "bea"']) await addLetter(error);
  await addLetter('status 401 for "cem"', keyOf('status 401 for "cem"'));
  await migrate('0110_causes');
  const totals = `select cause_key as key, sum(messages)::int as letters from ${TOTALS_NOW} t group by 1 having sum(messages) <> 0 order by 2`;
  expect(await rowsOf(pool, totals)).toEqual([
    { key: keyOf('status 503 for "x"'), letters: 1 },
    { key: keyOf('status 401 for "x"'), letters: 2 },
  ]);
});

test('a cancel keeps its cause', async () => {
  const cause_key = causeKey('canceled', 'canceled', 'canceled');
  const id = await add({ ...rowIn('discarded'), reason: 'canceled', error_message: 'canceled by ann', cause_key });
  await migrate('0110_causes');
  expect(await rowOf('messages', id)).toMatchObject({ cause_key });
});

test.each([
  ['leaves', OLD_KEY],
  ['enters', keyOf('status 401 for "x"')],
])('no letter %s a cause that an operation is working on', async (_, cause_key) => {
  const id = await addLetter('status 401 for "ada"');
  await pool.query(`insert into operations (id, act, actor, filter, total) values ($1, 'discard', 'ada', $2, 1)`, [
    randomUUID(),
    { cause_key },
  ]);
  await migrate('0110_causes');
  expect(await rowOf('messages', id)).toMatchObject({ cause_key: OLD_KEY });
});

test('progress without a list of steps gets those that have run, and keeps its results', async () => {
  const saved = { results: { prüfen: '\0', book: { steps: [] } }, step: 'pay', cycle: 0, attempt: 2 };
  const current = { ...saved, steps: ['prüfen', 'book', 'pay', 'mail'] };
  const ids = [await add(rowIn('waiting')), await add(rowIn('waiting'))];
  for (const [n, progress] of [saved, current].entries())
    await pool.query('update message_bodies set progress = $2 where message_id = $1', [ids[n], progress]);
  await migrate('0111_saved_steps');
  const after = await Promise.all(ids.map(async (id) => (await read(id))?.progress));
  expect(after).toEqual([{ ...saved, steps: ['prüfen', 'book', 'pay'] }, current]);
});

test('a result that has copied an awaited outcome refers to it, unless it was stored after the upgrade from 1.5.0', async () => {
  const addResult = async (result: object, age = '0') => {
    const id = await add({ ...rowIn('stored'), cycle: 0, erased_cycle: null, error_message: null });
    const text = `insert into results (message_id, cycle, result, kind, stored_at) values ($1, 0, $2, 'old', now() + $3::interval)`;
    await pool.query(text, [id, result, age]);
    return id;
  };
  const result = { email: 'lotte@example.com' };
  const child = await addResult(result);
  const outcome = { id: child, kind: 'old', state: 'stored', attempt: 3, dueAt: null, result, error: null };
  const [parent, later] = [await addResult({ outcome }), await addResult({ outcome }, '2 days')];
  const resultOf = async (id: string) =>
    (await rowsOf<Row>(pool, 'select result from jobs where id = $1', [id]))[0]?.result;
  await migrate('0112_awaited_results');
  expect(await resultOf(parent)).toEqual({ outcome });

  await pool.query('delete from results where message_id = $1', [child]);
  expect(await resultOf(parent)).toMatchObject({ outcome: { id: child, result: null } });
  expect(await resultOf(later)).toEqual({ outcome });
});

test('an operation keeps the count of its stored letters that a later one has sent again', async () => {
  const [first, second, third, letter] = [randomUUID(), randomUUID(), randomUUID(), randomUUID()];
  await pool.query('alter table operations drop column sent_again');
  for (const [cycle, id] of [first, second, third].entries()) {
    const text = `insert into operations (id, act, actor, total, again) values ($1, 'redrive', 'ann', 1, $2)`;
    await pool.query(text, [id, id === third]);
    await pool.query('insert into acts (operation, message_id, cycle, attempt) values ($1, $2, $3, 1)', [
      id,
      letter,
      cycle,
    ]);
  }
  await migrate('0129_letters_sent_again');
  expect(await rowsOf(pool, 'select id, sent_again from operations where sent_again > 0')).toEqual([
    { id: second, sent_again: 1 },
  ]);
});
