import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, text } from 'drizzle-orm/pg-core';
import { Kysely, PostgresDialect } from 'kysely';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from '../../messages/define-kind.ts';
import { RetryLater } from '../../messages/failure.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import type { Store, StoreClient } from '../../messages/store.ts';
import { FAILURES, type LaneOptions, numbers, openStoreTables, swallow } from './stores.fixture.ts';

const { pool, openLaneOf, column, effects } = await openStoreTables();

function openLane(store: Store<number>, options?: LaneOptions) {
  const kind = defineKind({ name: 'number', data: Type.Object({ n: Type.Integer() }), handle: ({ n }) => n, store });
  return openLaneOf(kindsOf(kind), options);
}

const table = pgTable('effects', { n: integer(), note: text() });
const insert = (client: StoreClient, n: number) => client.query('insert into effects (n) values ($1)', [n]);

test('messages share a commit with their writes', async () => {
  const messages = numbers(10);
  await openLane((n, { client }) => insert(client, n))(messages);
  expect(await effects()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  const settledBy = await column(`
    select distinct xmin::text as value from ingestion.messages
     where state = 'stored' and message_id in ('${messages.map(({ messageId }) => messageId).join("','")}') order by 1`);
  expect(await column('select distinct transaction as value from effects order by 1')).toEqual(settledBy);
  expect(settledBy.length).toBeLessThan(10);
});

test.each(FAILURES)(
  'if a store %s, none of its writes remain, and the others are stored',
  async (_, fail, state, error) => {
    const outcomes = await openLane(async (n, { client }) => {
      await insert(client, n);
      if (n === 2) await fail(client);
    })(numbers(5));
    expect(outcomes.map((outcome) => outcome?.state)).toEqual(['stored', 'stored', state, 'stored', 'stored']);
    expect(outcomes[2]?.error?.message).toMatch(error);
    expect(await effects()).toEqual([0, 1, 3, 4]);
  },
);

test('statements that a store does not await are committed with its message', async () => {
  const store: Store<number> = (n, { client }) => {
    void Promise.resolve()
      .then(() => drizzle(client).insert(table).values({ n }))
      .then(() => insert(client, 10 + n));
  };
  expect(await openLane(store)(numbers(2))).toMatchObject([{ state: 'stored' }, { state: 'stored' }]);
  expect(await effects()).toEqual([0, 1, 10, 11]);
});

test('a store can choose the delay of its retry', async () => {
  const outcomes = await openLane(() => Promise.reject(new RetryLater('7s')))(numbers(1));
  expect(outcomes).toMatchObject([{ state: 'waiting', delay: 7_000 }]);
});

test.each<[string, (client: StoreClient) => Promise<unknown>]>([
  ['a statement', (client) => client.query('select pg_sleep(3600)')],
  ['anything else', () => new Promise(swallow)],
])('a store that waits for %s is rolled back after the time limit, and loses its client', async (_, wait) => {
  let kept: StoreClient | undefined;
  const store: Store<number> = async (n, { client }) => {
    if (n === 1) return;
    kept = client;
    await insert(client, n);
    await wait(client);
  };
  const outcomes = await openLane(store, { timeout: 2_000 })(numbers(2));
  expect(outcomes).toMatchObject([{ error: { message: 'store did not finish within 2000 ms' } }, { state: 'stored' }]);
  await expect(kept?.query('select 1')).rejects.toThrow('store has already ended');
  expect(await effects()).toEqual([]);
});

test('an interrupted store does not count as an attempt', async () => {
  const stop = new AbortController();
  const store: Store<number> = async (n, { client }) => {
    await insert(client, n);
    if (n === 1) stop.abort();
  };
  const outcomes = await openLane(store, { cutOff: stop.signal })(numbers(3));
  expect(outcomes).toMatchObject([{ state: 'stored' }, undefined, undefined]);
  expect(await effects()).toEqual([0]);
});

test('consumers that get the same messages and update the same rows add each amount once, without a failure', async () => {
  const store: Store<number> = (n, { client }) =>
    client.query('update accounts set balance = balance + 10 where id = $1', [n % 10]);
  const messages = numbers(200);
  const both = await Promise.all([openLane(store)(messages), openLane(store)(messages.toReversed())]);
  expect(both.flat().flatMap((outcome) => outcome?.state ?? [])).toEqual(Array(200).fill('stored'));
  expect(await column('select distinct balance as value from accounts')).toEqual([200]);
});

test('a deadlock between two stores uses up no attempt', async () => {
  let arrived = 0;
  let open: () => void;
  const both = new Promise<void>((resolve) => (open = resolve));
  const transfer = (from: number, to: number) =>
    openLane(async (_, { client }) => {
      await client.query('update accounts set balance = balance - 1 where id = $1', [from]);
      if ((arrived += 1) === 2) open();
      await both;
      await client.query('update accounts set balance = balance + 5 where id = $1', [to]);
    })(numbers(1));
  expect((await Promise.all([transfer(0, 1), transfer(1, 0)])).flat()).toMatchObject([
    { state: 'stored' },
    { state: 'stored' },
  ]);
  expect(await column('select balance as value from accounts where id < 2')).toEqual([4, 4]);
});

test('a blocked store holds up no other lane', async () => {
  const blocker = await pool.connect();
  await blocker.query('begin; lock accounts');
  const blocked = openLane((_, { client }) => client.query('update accounts set balance = 1'))(numbers(100));
  await openLane((n, { client }) => insert(client, n))(numbers(2));
  expect(await effects()).toEqual([0, 1]);
  await blocker.query('rollback');
  blocker.release();
  expect(new Set((await blocked).map((outcome) => outcome?.state))).toEqual(new Set(['stored']));
});

test('settings and temporary tables do not reach the next message, and queries are planned as usual', async () => {
  await openLane(async (n, { client }) => {
    await client.query('create temp table scratch () on commit drop');
    if (n === 0) await client.query(`select set_config('app.tenant', 'a', true)`);
    const note = `current_setting('app.tenant', true) || current_setting('enable_seqscan')`;
    await client.query(`insert into effects (n, note) values ($1, ${note})`, [n]);
  })(numbers(2));
  expect(await column('select note as value from effects order by n')).toEqual(['aon', 'on']);
});

const rollBack = () => expect.fail('rolled back');
const TRANSACTIONS: [string, (client: StoreClient, n: number, then: () => unknown) => Promise<unknown>][] = [
  [
    'plain SQL',
    async (client, n, then) => {
      await client.query('begin');
      await insert(client, n)
        .then(then)
        .then(
          () => client.query('commit'),
          () => client.query('rollback'),
        );
    },
  ],
  [
    'Drizzle',
    (client, n, then) => drizzle(client).transaction((inner) => inner.insert(table).values({ n }).then(then)),
  ],
  [
    'Kysely',
    (client, n, then) =>
      new Kysely<{ effects: { n: number } }>({ dialect: new PostgresDialect({ pool: client }) })
        .transaction()
        .execute((inner) => inner.insertInto('effects').values({ n }).execute().then(then)),
  ],
];

test.each(TRANSACTIONS)(
  '%s writes in the transaction of the message, and its own transactions are nested in it',
  async (_, write) => {
    const outcomes = await openLane(async (n, { client }) => {
      await write(client, n, swallow);
      await write(client, 100 + n, rollBack).catch(swallow);
      if (n === 1) throw new Error('after the nested commit');
    })(numbers(3));
    expect(outcomes.map((outcome) => outcome?.state)).toEqual(['stored', 'waiting', 'stored']);
    expect(await effects()).toEqual([0, 2]);
  },
);

const OVERLAP = { state: 'dead', error: { message: expect.stringContaining('must not overlap') as unknown } };

test.each(TRANSACTIONS)(
  'a rollback of %s that undoes other writes fails the attempt, even if store catches it',
  async (_, write) => {
    const tasks = [
      (client: StoreClient) => [write(client, 1, swallow), write(client, 2, swallow)],
      (client: StoreClient) => [write(client, 3, swallow), write(client, 4, rollBack)],
      (client: StoreClient) => [write(client, 5, rollBack), write(client, 6, swallow)],
      (client: StoreClient) => [write(client, 7, rollBack), insert(client, 8).then(() => insert(client, 9))],
    ];
    const outcomes = await openLane((n, { client }) => Promise.allSettled(tasks[n]?.(client) ?? []))(numbers(4));
    expect(outcomes).toMatchObject([{ state: 'stored' }, OVERLAP, OVERLAP, OVERLAP]);
    expect(await effects()).toEqual([1, 2]);
  },
);

test('a commit that fails because of an ignored error is followed by an ordinary rollback', async () => {
  const outcomes = await openLane(async (n, { client }) => {
    const failing = drizzle(client).transaction((inner) => inner.execute('select 1 / 0').catch(swallow));
    await expect(failing).rejects.toThrow('commit');
    await insert(client, n);
  })(numbers(1));
  expect(outcomes).toMatchObject([{ state: 'stored' }]);
  expect(await effects()).toEqual([0]);
});

test('savepoints inside a transaction work, unless their rollback undoes a statement from outside', async () => {
  const outcomes = await openLane((n, { client }) =>
    drizzle(client).transaction(async (outer) => {
      for (const then of [rollBack, rollBack, swallow])
        await outer
          .transaction(async (inner) => {
            await Promise.all([inner.insert(table).values({ n }), inner.select().from(table)]);
            if (n === 1) await insert(client, 9);
            then();
          })
          .catch(swallow);
    }),
  )(numbers(2));
  expect(outcomes).toMatchObject([{ state: 'stored' }, OVERLAP]);
  expect(await effects()).toEqual([0]);
});

/** Lets the event loop turn, as a call to another service does. */
const elsewhere = () => pool.query('select 1');
const refused = (client: StoreClient) => client.query('insert into effects values (null)');

async function nest(client: Pick<StoreClient, 'query'>, ...steps: (() => unknown)[]) {
  await client.query('begin');
  try {
    for (const step of steps) await step();
    await client.query('commit');
  } catch {
    await client.query('rollback');
  }
}

test.each<[string, (client: StoreClient) => Promise<unknown>]>([
  [
    'repeats a savepoint without releasing it',
    async (client) => {
      for (const n of [1, 7, 8, 2]) {
        await client.query('savepoint one');
        await insert(client, n);
        await elsewhere();
        if (n > 2) await refused(client).catch(() => client.query('rollback to one'));
      }
    },
  ],
  [
    'rolls back an inner begin',
    (client) =>
      nest(
        client,
        () => insert(client, 1),
        elsewhere,
        () => nest(client, () => refused(client)),
        () => insert(client, 2),
      ),
  ],
  [
    'rolls back an outer begin on a client from connect',
    async (client) => {
      const own = await client.connect();
      await insert(client, 1);
      await nest(
        own,
        elsewhere,
        () => nest(own, () => own.query('insert into effects values (7)')),
        elsewhere,
        rollBack,
      );
      await insert(client, 2);
    },
  ],
  [
    'returns to a savepoint around parallel statements, callbacks and the transactions of ORMs',
    async (client) => {
      await client.query('insert into effects values (1); savepoint outermost');
      await Promise.all([insert(client, 7), insert(client, 8)]);
      await new Promise((resolve) => setImmediate(() => resolve(insert(client, 7))));
      for (const [, write] of TRANSACTIONS) await write(client, 9, swallow);
      await client.query('rollback to outermost; insert into effects values (2)');
    },
  ],
])('a store that %s keeps its other rows', async (_, store) => {
  const outcomes = await openLane((_n, { client }) => store(client))(numbers(2));
  expect(outcomes).toMatchObject([{ state: 'stored' }, { state: 'stored' }]);
  expect(await effects()).toEqual([1, 1, 2, 2]);
});

test.each<[string, (client: StoreClient) => Promise<unknown>]>([
  ['transaction', (client) => nest(client, () => insert(client, 1))],
  ['statement', (client) => insert(client, 1)],
])('a rollback that undoes a parallel %s is refused, although the SQL looks nested', async (_, write) => {
  const outcomes = await openLane(async (_n, { client }) => {
    let hasBegun = false as boolean;
    const other = (async () => {
      while (!hasBegun) await elsewhere();
      await write(client);
    })();
    await nest(
      client,
      () => (hasBegun = true),
      () => other,
      rollBack,
    );
  })(numbers(1));
  expect(outcomes).toMatchObject([OVERLAP]);
  expect(await effects()).toEqual([]);
});
