import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from '../../messages/define-kind.ts';
import { InvalidMessageError } from '../../messages/failure.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import type { StoreDeadContext } from '../../messages/store.ts';
import { tryKind } from '../../testing/try-kind.ts';
import { FAILURES, messageOf, numbers, openStoreTables } from './stores.fixture.ts';

const { pool, openLaneOf, column, effects } = await openStoreTables();
const data = Type.Object({ n: Type.Integer(), secret: Type.Optional(Type.String()) });
const refuse = () => {
  throw new InvalidMessageError('refused');
};
const note = ({ n }: { n: number }, { client, error }: StoreDeadContext) =>
  client.query('insert into effects (n, note) values ($1, $2)', [n, error.message]);
const kindWith = (storeDead: (job: { n: number; secret?: string }, context: StoreDeadContext) => unknown, more = {}) =>
  defineKind({ name: 'number', data, handle: refuse, storeDead, ...more });

test.each([
  ['handler', {}, /^refused$/],
  ['store', { handle: Number, store: refuse }, /^refused$/],
  ['storeMany', { handle: Number, storeMany: refuse }, /^refused$/],
  [
    'table',
    { handle: () => ({ id: 'x' }), table: 'accounts', columns: ['id'], hasNoMessageId: true },
    /rejected the row/,
  ],
])('if the %s refuses a message, storeDead commits with the dead letter', async (_, options, error) => {
  await openLaneOf(kindsOf(kindWith(note, options)))(numbers(3));
  const notes = await column(`
    select note as value from effects
     where exists (select from ingestion.messages m where m.xmin::text = transaction and state = 'dead' and error_message = note)`);
  expect(notes).toEqual(Array(3).fill(expect.stringMatching(error)));
});

test('it does not run before a retry, or for data that does not match the schema', async () => {
  const kind = kindWith(note, { handle: () => JSON.parse('') as unknown });
  const outcomes = await openLaneOf(kindsOf(kind))([...numbers(1), messageOf('number', { n: 'one' })]);
  expect([outcomes, await effects()]).toMatchObject([[{ state: 'waiting' }, { state: 'dead' }], []]);
});

test('if two consumers run the last attempt, its writes and follow-ups commit once', async () => {
  const alarm = defineKind({ name: 'alarm', data, handle: () => undefined });
  const kinds = kindsOf(
    kindWith((job, context) => note(job, context).then(() => context.send(alarm, job))),
    alarm,
  );
  const messages = numbers(3);
  await Promise.all([openLaneOf(kinds)(messages), openLaneOf(kinds)(messages)]);
  expect(await effects()).toEqual([0, 1, 2]);
  expect(await column(`select count(*)::int as value from ingestion.messages where kind = 'alarm'`)).toEqual([3]);
});

test.each(FAILURES)('if it %s, the message dies with both errors', async (_, fail, _state, error) => {
  const kind = kindWith(async (job, context) => {
    await note(job, context);
    if (job.n === 1) await fail(context.client);
  });
  const messages = numbers(3);
  await openLaneOf(kindsOf(kind))(messages);
  const [stored] = await column(`
    select error_message as value from ingestion.messages where message_id = '${messages[1]?.messageId}' and reason = 'invalid_message'`);
  expect(String(stored).split('\nThen storeDead failed: ')).toEqual(['refused', expect.stringMatching(error)]);
  expect(await effects()).toEqual([0, 2]);
});

test('its error does not reveal hidden values', async () => {
  const kind = kindWith(({ secret }) => Promise.reject(new Error(`no ${secret}`)), { hide: ['secret'] });
  const [outcome] = await openLaneOf(kindsOf(kind))([messageOf('number', { n: 1, secret: 'swordfish' })]);
  expect(outcome?.error?.message).toContain('storeDead failed: no');
  expect(JSON.stringify(outcome)).not.toContain('swordfish');
});

test('tryKind runs it with a client', async () => {
  expect(await tryKind(kindWith(note), { n: 7 }, { client: pool })).toMatchObject({ state: 'dead' });
  expect(await effects()).toEqual([7]);
});
