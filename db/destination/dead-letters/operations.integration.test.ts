import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { dead, stored, waiting } from '../../../test/harness/settlements.ts';
import { transactionOn } from '../../pool.ts';
import { readLetterDetails } from './dead-letters.ts';
import { readMessages } from '../messages/messages.ts';
import { settle } from '../messages/settle.ts';
import { startEdit, startOperation } from './commands.ts';
import { previewCommand } from './previews.ts';
import { actOn, readNextLetters } from './act.ts';
import {
  changeOperation,
  finishOperation,
  judgeCanary,
  leftOfCanary,
  readActed,
  readOperation,
  readOperations,
  readRunning,
  readWorstError,
  type Action,
  type Operation,
} from './operations.ts';
import { createWebPool } from '../pool.ts';

const { pool } = await openEndput(createWebPool);

const idsOf = (attempts: readonly { messageId: string }[]) => attempts.map(({ messageId }) => messageId).sort();
const letters = async (count: number, more: Parameters<typeof dead>[0] = {}) => {
  const some = Array.from({ length: count }, () => dead(more));
  await settle(pool, some);
  return idsOf(some);
};
async function order(
  act: Action,
  messageIds: readonly string[],
  maxDeadShare: number | null = null,
): Promise<Operation> {
  const operation = await startOperation(pool, {
    ...{ act, selection: { scope: null, messageIds }, actor: 'ada', comment: 'why not', rate: null, maxDeadShare },
  });
  if (operation === undefined) throw new Error('no letter fits');
  return operation;
}
/** Processes the next letters of an operation like the storefront's worker. Resolves with the IDs of the changed letters. */
async function take(
  id: string,
  limit = 100,
  before: () => Promise<unknown> = () => Promise.resolve(),
): Promise<string[]> {
  const client = await pool.connect();
  try {
    const operation = await readOperation(client, id);
    if (operation === undefined) throw new Error('no operation');
    const next = await readNextLetters(client, operation, Math.min(limit, leftOfCanary(operation)), 1_000_000);
    await before();
    return (await transactionOn(client, () => actOn(client, operation, next, null))).map((one) => one.id).sort();
  } finally {
    client.release();
  }
}
async function act(what: Action, messageIds: readonly string[]): Promise<Operation> {
  const { id } = await order(what, messageIds);
  expect(await take(id)).toEqual(messageIds);
  return (await readOperation(pool, id)) as Operation;
}
const standing = async (id: string) => (await readMessages(pool, [id])).get(id);

test('an operation with a long list of IDs takes all of them, and no other letter', async () => {
  const [listed, [other = '']] = [await letters(1_100), await letters(1)];
  const { id } = await order('discard', listed.toReversed());
  expect([...(await take(id, 600)), ...(await take(id, 600))].sort()).toEqual(listed);
  expect(await standing(other)).toMatchObject({ state: 'dead' });
});

test('a redrive starts a new cycle, a discard and a restore keep the position of the message', async () => {
  const [id = ''] = await letters(1);
  await act('discard', [id]);
  expect(await standing(id)).toMatchObject({ state: 'discarded', cycle: 0, attempt: 1 });
  await act('restore', [id]);
  expect(await standing(id)).toMatchObject({ state: 'dead', cycle: 0, attempt: 1, reason: 'attempts_exhausted' });
  await act('redrive', [id]);
  expect(await standing(id)).toMatchObject({
    ...{ state: 'waiting', cycle: 1, attempt: 0, reason: undefined, error: undefined },
  });
  // An old ticket and an old copy of the order change nothing.
  expect(await settle(pool, [stored({ messageId: id, at: { cycle: 0, attempt: 1 } })])).toEqual([]);
  expect(await settle(pool, [stored({ messageId: id })])).toEqual([]);
  expect(await settle(pool, [stored({ messageId: id, at: { cycle: 1, attempt: 0 } })])).toMatchObject([
    { messageId: id },
  ]);
  const details = await readLetterDetails(pool, id);
  expect(details).toMatchObject({ state: 'stored', cycle: 1, attempt: 1 });
  expect(details?.events.map((event) => [event.act, event.actor, event.comment, event.reason])).toEqual(
    ['discard', 'restore', 'redrive'].map((name) => [name, 'ada', 'why not', 'attempts_exhausted']),
  );
});

test('an operation processes the letters that were dead when it started, each once, in the order of death', async () => {
  const ids = await letters(5);
  const { id } = await order('redrive', ids);
  const taken = [...(await take(id, 2)), ...(await take(id, 2))];
  await settle(
    pool,
    taken.map((messageId) => dead({ messageId, at: { cycle: 1, attempt: 0 }, why: 'again' })),
  );
  taken.push(...(await take(id)));
  expect(taken.sort()).toEqual(ids);
  expect(await take(id)).toEqual([]);
  expect(await readOperation(pool, id)).toMatchObject({ total: 5, taken: 5, underWay: 1, deadAgain: 4, stored: 0 });
  expect(await readWorstError(pool, id)).toBe('again');
  const states = (await readActed(pool, id, { state: undefined, after: undefined, limit: 10 })).map(
    ({ state }) => state,
  );
  expect(states.sort()).toEqual(['dead_again', 'dead_again', 'dead_again', 'dead_again', 'sent']);
  expect(await readActed(pool, id, { state: 'sent', after: undefined, limit: 10 })).toMatchObject([
    { errorMessage: 'why' },
  ]);
});

test('letters are read up to a number of bytes, and at least one at a time', async () => {
  const { id } = await order('discard', await letters(4, { body: Buffer.alloc(400_000) }));
  expect([(await take(id)).length, (await take(id)).length, (await take(id)).length]).toEqual([2, 2, 0]);
  const large = await order('discard', await letters(2, { body: Buffer.alloc(1_500_000) }));
  expect([(await take(large.id)).length, (await take(large.id)).length]).toEqual([1, 1]);
});

test('of two simultaneous changes to a letter, one takes effect', async () => {
  const ids = await letters(20);
  const operations = await Promise.all(
    (['redrive', 'discard', 'discard', 'redrive'] as const).map((what) => order(what, ids)),
  );
  const taken = await Promise.all(operations.map(({ id }) => take(id)));
  expect(taken.flat().sort()).toEqual(ids);
});

test('a letter that was changed after it was read is skipped, even if it is dead again', async () => {
  const [id = ''] = await letters(1);
  const late = await order('discard', [id]);
  const changed = await take(late.id, 1, async () => {
    await act('redrive', [id]);
    await settle(pool, [dead({ messageId: id, at: { cycle: 1, attempt: 0 } })]);
  });
  expect(changed).toEqual([]);
  expect(await standing(id)).toMatchObject({ state: 'dead', cycle: 1, attempt: 1 });
});

test('a canary sends one letter, then ten, and stops if too many die again', async () => {
  const ids = await letters(30);
  const { id } = await order('redrive', ids, 0.2);
  const judge = async () => {
    const client = await pool.connect();
    try {
      await judgeCanary(client, (await readOperation(client, id)) as Operation);
    } finally {
      client.release();
    }
    return readOperation(pool, id);
  };
  const settleAll = (some: readonly string[], settlement: typeof stored | typeof dead) =>
    settle(
      pool,
      some.map((messageId) => settlement({ messageId, at: { cycle: 1, attempt: 0 } })),
    );
  const first = await take(id);
  expect(first).toHaveLength(1);
  expect(await judge()).toMatchObject({ canaryStep: 1, underWay: 1 });
  await settleAll(first, stored);
  expect(await judge()).toMatchObject({ state: 'running', canaryStep: 10, canaryTaken: 1, stored: 1 });
  const second = await take(id);
  expect(second).toHaveLength(10);
  await settleAll(second.slice(0, 7), stored);
  await settleAll(second.slice(7), dead);
  expect(await judge()).toMatchObject({ state: 'stopped', stored: 8, deadAgain: 3 });
  expect(await readRunning(pool, 10)).not.toContain(id);
  expect(await changeOperation(pool, id, 'resume', 'ada')).toMatchObject({
    changed: true,
    operation: { state: 'running' },
  });
  expect(await take(id)).toHaveLength(19);
});

test('an operation can be paused, resumed and canceled, but not after it has finished', async () => {
  const { id } = await order('discard', await letters(1));
  const change = async (what: 'pause' | 'resume' | 'cancel') => (await changeOperation(pool, id, what, 'ada'))?.changed;
  expect([await change('resume'), await change('pause'), await change('pause'), await change('resume')]).toEqual([
    false,
    true,
    false,
    true,
  ]);
  const client = await pool.connect();
  await finishOperation(client, id);
  client.release();
  expect(await change('cancel')).toBe(false);
  expect(await readOperation(pool, id)).toMatchObject({ state: 'done', finishedAt: expect.any(Date) as Date });
  expect(await changeOperation(pool, randomUUID(), 'pause', 'ada')).toBeUndefined();
  const [newest, next] = await readOperations(pool, 2, undefined, { scope: null });
  expect(newest?.id).toBe(id);
  expect(await readOperations(pool, 1, newest && { at: newest.place, id: newest.id }, { scope: null })).toEqual([next]);
});

test('an operation ignores messages that are not dead, and does not start if there are no others', async () => {
  const alive = waiting();
  await settle(pool, [alive]);
  const selection = { scope: null, messageIds: [alive.messageId, randomUUID()] };
  const nothing = { act: 'redrive', selection, actor: 'ada', comment: null, rate: null, maxDeadShare: null } as const;
  expect(await startOperation(pool, nothing)).toBeUndefined();
  expect(await startOperation(pool, { ...nothing, act: 'rebuild' })).toMatchObject({ total: 0 });
  const ids = await letters(3, { source: 'system_7' });
  expect(
    await previewCommand(
      pool,
      { act: 'redrive', selection: { scope: null, filter: { source: 'system_7' } } },
      new AbortController().signal,
    ),
  ).toMatchObject({
    count: 3,
    sources: [{ source: 'system_7', count: 3 }],
    causes: [{ errorMessage: 'why', count: 3 }],
  });
  expect(ids).toHaveLength(3);
});

test('an edit replaces the body, keeps the previous one, and is refused if its row would be stored twice', async () => {
  const [id = '', copy = ''] = await letters(2);
  const known = stored({ order: { id: 77 } });
  await settle(pool, [known]);
  const before = (await standing(id))?.body();
  const edit = {
    ...{ messageId: id, cycle: 0, body: Buffer.from('{"new": 1}'), actor: 'ada', comment: null, otherId: undefined },
    row: { table: 'orders', identity: { system: 'system_1', source_id: 78 } },
  };
  const row = { table: 'orders', identity: { system: 'system_1', source_id: 77 } };
  expect(await startEdit(pool, { ...edit, row })).toEqual({ refused: 'stored', as: known.messageId });
  expect(await startEdit(pool, { ...edit, otherId: copy })).toEqual({ refused: 'copy', of: copy });
  expect(await startEdit(pool, { ...edit, cycle: 1 })).toMatchObject({ refused: 'cycle', cycle: 0 });
  expect(await startEdit(pool, { ...edit, messageId: known.messageId })).toMatchObject({
    refused: 'state',
    state: 'stored',
  });
  expect(await startEdit(pool, { ...edit, messageId: randomUUID() })).toEqual({ refused: 'unknown' });
  const operation = await startEdit(pool, edit);
  expect(await take('id' in operation ? operation.id : '')).toEqual([id]);
  const edited = await standing(id);
  expect(edited).toMatchObject({ state: 'waiting', cycle: 1, attempt: 0, source: 'system_1' });
  expect(edited?.body()).toEqual(edit.body);
  expect((await readLetterDetails(pool, id))?.events).toMatchObject([
    { act: 'edit', bodyBefore: before, bodyAfter: edit.body },
  ]);
});
