import { expect, test } from 'vitest';
import { copyOf, defineKind, InvalidMessageError, Type } from '../../index.ts';
import { eventually } from '../harness/eventually.ts';
import { startCopying } from './copying.fixture.ts';

test('a discarded row counts as a difference once it changes in its source, and a repair copies it', async () => {
  const { inSource, inDestination, verify, startWeb } = await startCopying(
    { kind: copyOf({ retries: { attempts: 1 } }), deletes: 'follow' },
    {
      source: 'create table t (id int primary key, v int); insert into t values (1, -1), (2, -2)',
      destination: 'create table t (id int primary key, v int check (v > 0))',
    },
  );
  const untilMessages = (count: number, condition: string) =>
    eventually(async () =>
      expect(await inDestination(`select from ingestion.messages where ${condition}`)).toHaveLength(count),
    );
  await untilMessages(2, `state = 'dead'`);
  const ask = await startWeb();
  const letters = (await inDestination('select message_id as id from ingestion.messages')) as { id: string }[];
  await ask('/v0/dead-letters/discard', {
    selection: { message_ids: letters.map(({ id }) => id) },
    reason: 'negative',
  });
  await untilMessages(2, `state = 'discarded'`);
  expect(await verify({ repair: true })).toMatchObject({ code: 0, tables: [{ overruled: 2, missing: 0 }] });

  await inSource('update t set v = 1 where id = 1');
  await untilMessages(1, 'version > (select min(version) from ingestion.messages)');
  const found = { overruled: 1, missing: 1, examples: [{ key: { id: '1' } }] };
  expect(await verify()).toMatchObject({ equal: false, code: 1, tables: [found] });

  expect(await verify({ repair: true })).toMatchObject({ code: 0, tables: [{ after_repair: { overruled: 1 } }] });
  expect(await inDestination('table t')).toEqual([{ id: 1, v: 1 }]);
  await untilMessages(1, `state = 'discarded'`);
});

test('a discarded row counts as a difference once it is deleted in its source, and a repair calls onDelete', async () => {
  const deleted: unknown[] = [];
  const kind = defineKind({
    name: 'index',
    data: Type.Object({ id: Type.Integer() }),
    handle() {
      throw new InvalidMessageError('the index refuses it');
    },
    onDelete: (key) => void deleted.push(key),
  });
  const source = 'create table t (id int primary key); insert into t values (1)';
  const { inSource, inDestination, verify, startWeb } = await startCopying({ kind }, { source }, 'public.t');
  const untilMessage = (condition: string) =>
    eventually(async () =>
      expect(await inDestination(`select from ingestion.messages where ${condition}`)).toHaveLength(1),
    );
  await untilMessage(`state = 'dead'`);
  const ask = await startWeb();
  await ask('/v0/dead-letters/discard', { selection: { filter: {} }, reason: 'refused' });
  await untilMessage(`state = 'discarded'`);

  await inSource('delete from t');
  await untilMessage('content is null');
  expect(await verify()).toMatchObject({ equal: false, code: 1, tables: [{ surplus: 1 }] });
  expect(deleted).toEqual([]);

  expect(await verify({ repair: true })).toMatchObject({ code: 0 });
  expect(deleted).toEqual([{ id: 1 }]);
});
