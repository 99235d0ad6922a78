import { expect, test } from 'vitest';
import { rowsOf } from '../../db/pool.ts';
import { openCopies } from './copies.fixture.ts';

type Copies = Awaited<ReturnType<typeof openCopies>>;

const NODES = 'create table nodes (id int primary key, size int, next int references nodes)';

/** The attempts in the log, as cycle, attempt and outcome. */
const logOf = ({ broker }: Copies) =>
  [...broker.records.values()]
    .map(({ cycle, processing, outcome }) => `${cycle}.${processing.processing_attempts} ${outcome}`)
    .sort();

async function change(copies: Copies, ...statements: string[]): Promise<void> {
  for (const statement of statements) {
    await copies.source.query(statement);
    await copies.catchUp();
  }
}

const readFirst = async ({ pool }: Copies) =>
  (
    await rowsOf(
      pool,
      `select state, cycle, revision, convert_from(body, 'UTF8')::json #>> '{data,size}' as size
         from ingestion.messages left join ingestion.message_bodies using (message_id) order by message_id`,
    )
  )[0];

test('a changed row moves its message once, leaves the totals alone, and keeps a body only if it fails', async () => {
  const copies = await openCopies(NODES);
  await copies.destination.query('alter table nodes add check (size > 0)');
  await change(copies, 'insert into nodes values (1, 1)', 'update nodes set size = 2');
  expect(await readFirst(copies)).toEqual({ state: 'stored', cycle: 1, revision: 1, size: null });
  expect((await copies.pool.query('select from ingestion.totals_changes')).rowCount).toBe(1);
  await change(copies, 'update nodes set size = -3');
  expect(await readFirst(copies)).toEqual({ state: 'dead', cycle: 2, revision: 2, size: '-3' });
  await change(copies, 'update nodes set size = 4', 'delete from nodes');
  expect(await readFirst(copies)).toMatchObject({ state: 'deleted', cycle: 4, size: null });
  await change(copies, 'insert into nodes values (1, 5)');
  expect(await copies.inDestination()).toEqual(await copies.inSource());
  expect(logOf(copies)).toEqual(
    ['succeeded', 'succeeded', 'dead', 'succeeded', 'succeeded', 'succeeded'].map((outcome, n) => `${n}.1 ${outcome}`),
  );
});

test(`with record: 'failures', only failed attempts and those that follow them are recorded`, async () => {
  const copies = await openCopies(NODES, { options: { record: 'failures' } });
  await copies.destination.query('alter table nodes add check (size > 0)');
  await change(copies, 'insert into nodes values (1, 1)', ...[2, -3, 4, 5].map((n) => `update nodes set size = ${n}`));
  expect(await copies.inDestination()).toEqual(await copies.inSource());
  expect(logOf(copies)).toEqual(['2.1 dead', '3.1 succeeded']);
});

test('every attempt is recorded, at whichever step the consumer of an update dies', async () => {
  const copies = await openCopies(NODES);
  const { source, broker } = copies;
  await change(copies, 'insert into nodes values (1, 0)');
  let updates = 0;
  const publishUpdate = async () => {
    await source.query('update nodes set size = $1', [(updates += 1)]);
    (await copies.changes()).forEach(broker.publish);
  };
  const stored = new Set<string>();
  const noteStored = async () => {
    const { state, cycle } = (await readFirst(copies)) as { state: string; cycle: number };
    if (state === 'stored') stored.add(`${cycle}.1 succeeded`);
  };
  for (let killedAt = 1, hasSurvived = false; !hasSurvived; killedAt += 1) {
    await noteStored();
    await publishUpdate();
    hasSurvived = await broker.consume({ killedAt });
    await noteStored();
    // The next version overtakes the redelivery, and a lost answer makes its transaction run twice.
    const redelivered = broker.queue.splice(0);
    await publishUpdate();
    await broker.consume({ isForgetful: killedAt % 2 === 0 });
    broker.queue.push(...redelivered);
    await copies.catchUp();
    expect(await copies.inDestination()).toEqual(await copies.inSource());
  }
  await noteStored();
  expect(logOf(copies)).toEqual([...stored].sort());
});

test('a change of the table between two transactions is noticed', async () => {
  const copies = await openCopies(`
    create table parents (id int primary key, size numeric(4, 1)); create table children (id int primary key, parent int)`);
  await change(copies, 'insert into parents values (1, 1), (2, 2); insert into children values (1, 1)');
  for (const client of [copies.source, copies.destination])
    await client.query('alter table parents alter size type numeric(6, 3)');
  await change(copies, 'update parents set size = 1.234');
  expect(await copies.inDestination()).toEqual(await copies.inSource());
  await copies.destination.query('alter table children add foreign key (parent) references parents on delete cascade');
  await change(copies, 'delete from parents where id = 1');
  expect(await copies.unfinished()).toMatchObject([{ state: 'waiting' }]);
  expect((await copies.inDestination())['app.children']).toHaveLength(1);
});
