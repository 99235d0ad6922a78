import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { withClient } from '../db/pool.ts';
import { type Around, type AroundJob, defineKind, InvalidMessageError, type StoreMany, Unavailable } from '../index.ts';
import { openEndput } from '../test/harness/databases.ts';
import { tryKind } from './index.ts';

const { pool } = await openEndput();
await pool.query('create table tried (n integer primary key)');
const numbers = async () => (await pool.query<{ n: number }>('select n from tried order by n')).rows.map(({ n }) => n);

const kind = defineKind({
  name: 'numbers',
  data: z.object({ all: z.array(z.int()), ignoresErrors: z.boolean().default(false) }),
  store: async ({ all, ignoresErrors }, { client }) => {
    for (const n of all) {
      const inserting = client.query('insert into tried values ($1)', [n]);
      await (ignoresErrors ? inserting.catch(() => undefined) : inserting);
    }
  },
});

test('store runs in a transaction, so a failure leaves none of its writes', async () => {
  expect(await tryKind(kind, { all: [1] }, { client: pool })).toMatchObject({ state: 'stored', store: 'ran' });
  expect(await tryKind(kind, { all: [2, 1] }, { client: pool })).toMatchObject({ state: 'retrying' });
  const ignored = await tryKind(kind, { all: [3, 1], ignoresErrors: true }, { client: pool });
  expect(ignored.error?.message).toContain('one of its statements had failed');
  expect(await numbers()).toEqual([1]);
});

test('Unavailable means the same in store as in a handler', async () => {
  const down = defineKind({ name: 'down', data: z.object({}), store: () => Promise.reject(new Unavailable('search')) });
  expect(await tryKind(down, {}, { client: pool })).toMatchObject({ state: 'unavailable', service: 'search' });
});

test('the transaction of a test stays open', async () => {
  await withClient(pool, async (client) => {
    await client.query('begin');
    expect((await tryKind(kind, { all: [7, 7] }, { client })).state).toBe('retrying');
    expect((await tryKind(kind, { all: [8] }, { client })).state).toBe('stored');
    expect((await client.query('select n from tried where n > 6')).rows).toEqual([{ n: 8 }]);
    await client.query('rollback');
  });
  expect(await numbers()).not.toContain(8);
});

test('storeMany gets a batch of one, with the result of the last step or of the handler for the event type', async () => {
  await pool.query('create table batched (n integer primary key)');
  const storeMany: StoreMany<unknown> = async (batch, { client }) => {
    for (const { context } of batch) context.send(kind, { all: [context.type?.length ?? 0] });
    await client.query('insert into batched select unnest($1::int[])', [batch.map(({ result }) => result)]);
  };
  const stepped = defineKind({ name: 'stepped', data: z.object({}), steps: { a: () => 1, b: () => 2 }, storeMany });
  const routed = defineKind({ name: 'routed', on: { paid: () => 3 }, storeMany });
  expect((await tryKind(stepped, {})).store).toContain('did not run');
  expect(await tryKind(stepped, {}, { client: pool })).toMatchObject({ state: 'stored', store: 'ran' });
  expect(await tryKind(stepped, {}, { client: pool })).toMatchObject({ state: 'retrying', followUps: [] });
  expect(await tryKind(routed, {}, { client: pool, type: 'paid' })).toMatchObject({
    followUps: [{ data: { all: [4] } }],
  });
  expect((await pool.query('select n from batched order by n')).rows).toEqual([{ n: 2 }, { n: 3 }]);
});

test('every function of a kind runs inside around, and gets the services', async () => {
  const storage = new AsyncLocalStorage<AroundJob>();
  const services = {};
  const seen: unknown[] = [];
  const note = async (_: unknown, context: { services?: unknown }) => {
    await Promise.resolve();
    const job = storage.getStore();
    seen.push([job?.hook, job?.data, job?.services === services && context.services === services]);
  };
  const around: Around = (job, next) => storage.run(job, next);
  const options = { client: pool, services, around };
  const common = { name: 'noted', data: z.object({ id: z.int() }), storeDead: note };
  const single = defineKind({ ...common, handle: note, store: note, onDelete: note, storeDeletion: note });
  const data = { id: 1 };
  await tryKind(single, data, options);
  await tryKind(single, data, { ...options, deleted: true });
  await tryKind(defineKind({ ...common, handle: () => Promise.reject(new InvalidMessageError('no')) }), data, options);
  await tryKind(defineKind({ ...common, storeMany: note }), data, options);
  expect(seen).toEqual([
    ...['handle', 'store', 'onDelete', 'storeDeletion', 'storeDead'].map((hook) => [hook, data, true]),
    ['storeMany', undefined, true],
  ]);
});

test.each<[string, Around]>([
  ['skips store', () => undefined],
  ['fails after store', (_, next) => next().then(() => Promise.reject(new Error('no')))],
])('a wrapper that %s leaves no writes', async (_, around) => {
  expect((await tryKind(kind, { all: [20] }, { client: pool, around })).state).toBe('retrying');
  expect(await numbers()).not.toContain(20);
});
