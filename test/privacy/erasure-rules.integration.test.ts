import { randomUUID } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { select, type Selection } from '../../apis/web/erasure/selection.ts';
import { createStrays, type Strays } from '../../consumer/tables/late-attempts.ts';
import { passOf } from '../../consumer/tasks/retention.ts';
import { eraseMessages } from '../../db/destination/erasure/erase.ts';
import { readFollowUps, readParent } from '../../db/destination/messages/follow-ups.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { beginRepeats } from '../../db/destination/messages/repeats.ts';
import { takeStep } from '../../db/destination/retention/step.ts';
import { defineConfig, defineKind, Type } from '../../index.ts';
import { FILTERED } from '../../messages/content.ts';
import { openEndput } from '../harness/databases.ts';
import { runTask } from '../harness/tasks.ts';

const { pool } = await openEndput();
const common = { data: Type.Object({ id: Type.String() }), handle: () => undefined };
const { kinds } = defineConfig({
  keep: { stored: '1d' },
  kinds: [defineKind({ ...common, name: 'job' }), defineKind({ ...common, name: 'account', group: ({ id }) => id })],
});
const LONG_AGO = new Date(0);

async function insert(table: string, row: object): Promise<void> {
  const names = Object.keys(row).join();
  const text = `insert into ingestion.${table} (${names}) select ${names} from json_populate_record(null::ingestion.${table}, $1)`;
  await pool.query(text, [row]);
}

async function add(state: string, columns: object = {}, data?: object): Promise<string> {
  const message_id = randomUUID();
  const due_at = state === 'waiting' ? new Date() : null;
  const died_at = ['dead', 'discarded'].includes(state) ? new Date() : null;
  await insert('messages', { message_id, kind: 'job', source: 'app', state, due_at, died_at, ...columns });
  if (data) await insert('message_bodies', { message_id, body: JSON.stringify({ message_id, data }), kept_cycle: 0 });
  return message_id;
}

async function addFollowUp(parent_id: string, state: string, { cycle = 0, changed_at = new Date() } = {}) {
  const message_id = await add(state, { changed_at }, { id: 'any' });
  await insert('follow_ups', { message_id, parent_id, cycle, attempt: 1, call: 0 });
  return message_id;
}

async function erase(selection: Selection, backlogged: string[] = []): Promise<Record<string, string>> {
  const selected = await select(selection, { deskPool: pool, kinds, sourceApis: [] });
  const { messages } = await eraseMessages(pool, {
    ...selected,
    backlogged,
    withFollowUps: true,
    by: { actor: 'ada', comment: '12' },
  });
  const results = Object.fromEntries(selected.doubtful.map((id) => [id, 'doubtful']));
  for (const { messageId, pending } of messages) results[messageId] = pending ?? 'erased';
  return results;
}

async function runRetention(): Promise<void> {
  await pool.query('delete from ingestion.retention');
  await takeStep(pool, passOf(kinds, []));
}

const VERSIONS = [
  ['an update', randomUUID(), 'stored'],
  ['a deletion', null, 'deleted'],
  ['a row that leaves its filter', FILTERED, 'deleted'],
] as const;

test.each(VERSIONS)('%s is left to take effect, and can be repeated after a late attempt', async (_, content, done) => {
  for (const state of ['waiting', 'dead', 'discarded']) {
    const id = await add(state, { version: 2, content }, { id: '1' });
    expect(await erase({ message_ids: [id] })).toEqual({ [id]: 'change' });
    const row = (await readMessages(pool, [id])).get(id);
    expect([row?.state, row?.body()]).toEqual([state, expect.any(Buffer)]);
  }
  const recent = await add(done, { version: 2, content }, { id: '1' });
  const old = await add(done, { version: 2, content, changed_at: LONG_AGO }, { id: '1' });
  expect(await erase({ message_ids: [old] }, ['job'])).toEqual({ [old]: 'repeat' });
  expect(await erase({ message_ids: [recent, old] })).toEqual({ [recent]: 'repeat', [old]: 'erased' });
  expect(await beginRepeats(pool, [...(await readMessages(pool, [recent, old])).values()])).toEqual(new Set([recent]));
});

test.each(VERSIONS)('the follow-ups of %s are left at any depth, also after retention', async (_, content, done) => {
  const key = randomUUID();
  const row = await add(done, {
    version: 3,
    cycle: 2,
    content,
    row_key: JSON.stringify({ key }),
    changed_at: LONG_AGO,
  });
  const first = await addFollowUp(row, 'waiting');
  const between = await addFollowUp(row, 'stored', { cycle: 1, changed_at: LONG_AGO });
  const purge = await addFollowUp(between, 'dead');
  const expected = { [first]: 'follow-up', [purge]: 'follow-up' };
  expect(await erase({ kind: 'job', key })).toMatchObject(expected);
  expect(await erase({ kind: 'job', key })).toMatchObject(expected);
  await runRetention();
  expect(await readMessages(pool, [between])).toEqual(new Map());
  expect(await erase({ message_ids: [row] })).toMatchObject(expected);
});

test('a deletion is neither erased nor forgotten while a handler runs for its row, however long that takes', async () => {
  const id = await add('deleted', { version: 2, changed_at: LONG_AGO }, { id: '1' });
  const strays = createStrays();
  for (const row of (await readMessages(pool, [id])).values()) strays.watch(row, new Promise(() => undefined), 1);
  vi.setSystemTime(Date.now() + 60_000);
  const running = runTask(strays.task({ pool, kinds } as Parameters<Strays['task']>[0]));
  vi.useRealTimers();
  await running;
  const reported = 'select from ingestion.message_bodies where late_attempt_at is not null';
  expect((await pool.query(reported)).rowCount).toBe(1);
  await runRetention();
  expect(await erase({ message_ids: [id] })).toEqual({ [id]: 'repeat' });
});

test('a group in the middle of a long chain finds its follow-up, in whatever order retention deletes the chain', async () => {
  const extend = async (from: string) => {
    let last = from;
    for (let n = 0; n < 110; n += 1) last = await addFollowUp(last, 'stored', { changed_at: LONG_AGO });
    return last;
  };
  const root = await add('stored', { changed_at: LONG_AGO });
  const account = await add('stored', { kind: 'account', group_key: 'ines' });
  await insert('follow_ups', { message_id: account, parent_id: await extend(root), cycle: 0, attempt: 1, call: 0 });
  const parent = await extend(account);
  const mail = await addFollowUp(parent, 'waiting');
  await runRetention();
  expect([await readParent(pool, mail), await readFollowUps(pool, account)]).toEqual([undefined, []]);
  await pool.query('update ingestion.messages set changed_at = $1 where message_id = $2', [LONG_AGO, account]);
  await runRetention();
  for (const selection of [{ kind: 'account', group: 'ines' }, { message_ids: [root] }, { message_ids: [parent] }])
    expect(await erase(selection)).toEqual({ [mail]: 'erased' });
});

test.each(['without', 'with'])(
  'deleting the second message of a key %s a follow-up of the first keeps their families apart',
  async (when) => {
    const keyed = await add('stored', { changed_at: LONG_AGO });
    const child = await addFollowUp(keyed, 'stored');
    const mail = await addFollowUp(child, 'waiting');
    await runRetention();
    const stranger = await add('stored');
    await add('stored', { message_id: keyed, changed_at: LONG_AGO });
    await insert('follow_ups', { message_id: keyed, parent_id: stranger, cycle: 0, attempt: 1, call: 0 });
    if (when === 'with')
      await pool.query('update ingestion.messages set changed_at = $1 where message_id = $2', [LONG_AGO, child]);
    await runRetention();
    expect(await erase({ message_ids: [stranger] })).toEqual({ [stranger]: 'erased' });
    expect(await erase({ message_ids: [keyed] })).toMatchObject({ [mail]: 'erased' });
  },
);

test('a group includes messages that are not stored under it, and those in doubt are named', async () => {
  const kind = 'account';
  const mailOf = async (group_key: string | null) => {
    const between = await addFollowUp(await add('stored', { kind, group_key, changed_at: LONG_AGO }), 'stored');
    await runRetention();
    const mail = await addFollowUp(between, 'waiting');
    await pool.query('update ingestion.messages set changed_at = $1 where message_id = $2', [LONG_AGO, between]);
    await runRetention();
    return mail;
  };
  await mailOf('timo');
  await add('dead', { kind }, { id: 'timo' });
  await add('dead', { kind }, { misspelled: 'timo' });
  await add('stored', { kind });
  const expected = {
    [await mailOf('orla')]: 'erased',
    [await add('dead', { kind }, { id: 'orla' })]: 'erased',
    [await add('dead', { kind, group_key: 'an earlier key' }, { id: 'orla' })]: 'erased',
    [await add('dead', { kind }, { misspelled: 'Orla' })]: 'doubtful',
    [await add('stored', { kind, title: 'a person' })]: 'doubtful',
    [await mailOf(null)]: 'doubtful',
    [await addFollowUp(randomUUID(), 'waiting')]: 'doubtful',
  };
  expect(await erase({ kind, group: 'orla' })).toEqual(expected);
});
