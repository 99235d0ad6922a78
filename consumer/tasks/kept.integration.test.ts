import Type from 'typebox';
import { beforeEach, expect, test } from 'vitest';
import { saveConfig, withConfigsLocked } from '../../db/destination/configs.ts';
import { eraseMessages } from '../../db/destination/erasure/erase.ts';
import { forgetBodies } from '../../db/destination/messages/bodies.ts';
import { change } from '../../db/destination/messages/change.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { raiseVersion } from '../../db/destination/messages/transitions.ts';
import { beginVersions } from '../../db/destination/messages/versions.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { summarize } from '../../messages/config-summary.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { type KeptMessage, type Message, newVersion } from '../../messages/message.ts';
import { runTask } from '../../test/harness/tasks.ts';
import { openConsumers } from '../consumers.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { messageOf, openStoreTables } from '../pipeline/stores.fixture.ts';
import { keptTask } from './kept.ts';

const { pool, openLaneOf, column } = await openStoreTables();
beforeEach(() => pool.query('delete from ingestion.messages'));

const common = { name: 'mail', data: Type.Object({ to: Type.String() }), keep: { data: '1h', result: '3h' } };
const kindsWith = (options: object = {}) =>
  kindsOf(defineKind({ ...common, handle: ({ to }) => ({ note: `to ${to}` }), ...options }));
const mail = (to = 'ana') => messageOf('mail', { to });
const NOTES = `select coalesce(not_kept, result ->> 'note') as value from ingestion.results order by 1`;
const DATA = `select convert_from(body, 'utf8')::json #>> '{data,to}' as value from ingestion.message_bodies full join ingestion.kept_data using (message_id)`;
const kept = async () => [...(await column(DATA)), ...(await column(NOTES))];
const erase = ({ messageId }: Message) =>
  eraseMessages(pool, {
    messageIds: [messageId],
    orphans: [],
    backlogged: [],
    withFollowUps: true,
    by: { actor: 'ada', comment: '' },
  });

test.each<[string, object, string[]]>([
  ['a plain handler', {}, ['ana', 'to ana']],
  [
    'a store that changes the result',
    { store: (result: { note: string }) => void (result.note = '') },
    ['ana', 'to ana'],
  ],
  ['storeMany', { storeMany: () => undefined }, ['ana', 'to ana']],
  [
    'a table',
    { table: 'effects', columns: ['n', 'note'], hasNoMessageId: true, handle: () => ({ n: 1, note: 'row' }) },
    ['ana', 'row'],
  ],
  ['a failing store', { store: () => Promise.reject(new Error('no')) }, ['ana']],
  ['an unwritable result', { handle: () => '\0' }, ['ana', 'unwritable']],
  ['no request to keep them', { keep: 'forever' }, []],
])('data and results commit with the message: %s', async (_, options, expected) => {
  await openLaneOf(kindsWith(options))([mail()]);
  await forgetBodies(pool, -60_000, new AbortController().signal);
  expect(await kept()).toEqual(expected);
});

test('steps keep their last result, and a handler that changes its data changes neither the kept data nor what is hidden', async () => {
  const { start, publisher, query } = await openConsumers();
  const handle = (data: { to: string }) => {
    const note = `to ${data.to}`;
    data.to = 'changed';
    return { note };
  };
  const steps = { first: () => ({ note: 'first' }), last: () => ({ note: 'last' }) };
  await start([defineKind({ ...common, hide: ['to'], handle }), defineKind({ ...common, name: 'steps', steps })]);
  const data = { to: 'ana' };
  await publisher.sendMany('mail', [{ data }, { data }]);
  await publisher.send('steps', data);
  await eventually(async () =>
    expect(await query(NOTES)).toEqual(['last', 'to [hidden]', 'to [hidden]'].map((value) => ({ value }))),
  );
  expect(await query(DATA)).toEqual(Array(3).fill({ value: 'ana' }));
});

test('what is kept follows the current config of a consumer that knows the kind', async () => {
  await openLaneOf(kindsWith())([mail()]);
  const after = (options: object) => runTask(keptTask(pool, kindsWith(options))).then(kept);
  expect(await after({ name: 'other', keep: undefined })).toEqual(['ana', 'to ana']);
  expect(await after({ hide: ['to'] })).toEqual(['ana', 'to [hidden]']);
  for (const table of ['results', 'kept_data'])
    await pool.query(`update ingestion.${table} set stored_at = now() - interval '2h'`);
  expect(await after({})).toEqual(['to [hidden]']);
  expect(await after({ name: 'letter', aliases: ['mail'], keep: undefined })).toEqual([]);
});

test('what a removed kind has kept expires by its last keep, however long ago it was removed', async () => {
  const join = (kinds: ReturnType<typeof kindsWith>) =>
    withConfigsLocked(pool, (client) =>
      saveConfig(client, { ...summarize(kinds, lanesOf(kinds)), role: 'consumer', schema: 'public', channels: [] }),
    );
  const remaining = kindsWith({ name: 'other', keep: undefined });
  const after = async (age: string) => {
    for (const table of ['results', 'kept_data'])
      await pool.query(`update ingestion.${table} set stored_at = now() - $1::interval`, [age]);
    return runTask(keptTask(pool, remaining)).then(kept);
  };
  await openLaneOf(kindsWith())([mail()]);
  await join(kindsWith());
  await join(kindsWith({ keep: { data: '1h', result: '30d' } }));
  await pool.query(`update ingestion.configs set seen_at = seen_at - interval '8 days'`);
  await join(remaining);
  expect((await pool.query('table ingestion.configs')).rows).toHaveLength(2);
  expect(await after('30 min')).toEqual(['ana', 'to ana']);
  expect(await after('29 days')).toEqual(['to ana']);
  expect(await after('31 days')).toEqual([]);

  // A kind without a summary gets a week.
  await openLaneOf(kindsWith())([mail()]);
  await pool.query('delete from ingestion.configs');
  expect(await after('6 days')).toEqual(['ana', 'to ana']);
  expect(await after('8 days')).toEqual([]);
});

test('an erasure or a deletion leaves nothing, even if the first attempt ends after it', async () => {
  const [before, after, deleted] = [mail(), mail(), mail()];
  await erase(before);
  await openLaneOf(kindsWith())([before, after, deleted, mail('bob')]);
  await erase(after);
  await pool.query('delete from ingestion.messages where message_id = $1', [deleted.messageId]);
  expect(await kept()).toEqual(['bob', 'to bob']);
  const marks = await pool.query('select result_not_kept from ingestion.jobs where id = $1', [after.messageId]);
  expect(marks.rows).toEqual([{ result_not_kept: 'erased' }]);
});

test('only the current version of a row has data and a result', async () => {
  const first = mail();
  const { messageId } = first;
  const version = (number: number, to: string): Message => ({
    ...first,
    version: { number, digest: to.padEnd(32, '0'), key: '{}' },
    body: () => Buffer.from(JSON.stringify({ message_id: messageId, data: { to } })),
  });
  const row = async () => (await readMessages(pool, [messageId])).get(messageId) as KeptMessage;
  const run = openLaneOf(kindsWith());
  await run([version(1, 'ada')]);
  await run([newVersion(version(2, 'bea'), await row())]);
  await change(pool, raiseVersion, [{ ...version(3, 'bea'), kind: 'renamed' }]);
  expect(await kept()).toEqual(['bea', 'to bea']);
  await beginVersions(pool, [{ row: await row(), arrived: version(4, 'dee') }]);
  expect(await kept()).toEqual(['dee']);
});
