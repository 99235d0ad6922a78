import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { copyOf } from '../../index.ts';
import { startCopying } from './copying.fixture.ts';
import { eventually } from '../harness/eventually.ts';

const DEAD = `select message_id as id, cycle, error_message as error from ingestion.messages where state = 'dead'`;

test('rows of 8 MiB are copied and repaired, and a larger one is named and heals', async () => {
  const { inSource, inDestination, expectEqual, verify } = await startCopying(
    { kind: copyOf({ create: true }), deletes: 'follow' },
    {
      source: `create table files (id int primary key, note text, file bytea);
               insert into files values (1, 'small', null), (2, 'whole', repeat('x', 8 << 20)::bytea), (3, repeat(E'é\\n"', 200000), null),
                                        (4, 'huge', repeat('x', 9 << 20)::bytea), (5, 'last', null)`,
    },
  );
  await eventually(async () => {
    expect(await inDestination('select length(file) from files order by id')).toEqual(
      [null, 8 << 20, null, null].map((length) => ({ length })),
    );
    expect((await inDestination(DEAD))[0]?.error).toMatch(
      /public.files with id = "4" has 9437188 bytes.* column is file/,
    );
  });
  await inSource(
    `alter table files add signed boolean; update files set file = repeat('y', 130000)::bytea, signed = true where id in (1, 2, 4)`,
  );
  await expectEqual('files');
  await inDestination(`update files set note = '' where id = 3`);
  expect(await verify({ repair: true })).toMatchObject({ equal: true, tables: [{ different: 1 }] });
  await expectEqual('files');
  expect(await inDestination('select from ingestion.chunks')).toEqual([]);
});

test('large rows pass through map, wait for each other, can be redriven, and heal through the migration of stored forms', async () => {
  const table = 'create table files (id int primary key, other int references files, note text)';
  const { inSource, inDestination, expectEqual, verify, startWeb } = await startCopying(
    { kind: copyOf({ map: (row) => ({ ...row }) }), deletes: 'keep' },
    { source: table, destination: `${table}; alter table files add constraint few check (id < 3)` },
  );
  await inSource(
    `insert into files select id, other, repeat('x', 5 << 20) from (values (1, 2), (3, null), (2, 1)) v (id, other)`,
  );
  await eventually(async () =>
    expect([await inDestination('select from files'), await inDestination(DEAD)]).toMatchObject([[{}, {}], [{}]]),
  );
  const [letter] = await inDestination(DEAD);
  await inSource(`insert into files values (4, null, repeat('x', 300000))`);
  await eventually(async () => expect(await inDestination(DEAD)).toHaveLength(2));
  await inDestination(`
    alter table files drop constraint few;
    update ingestion.messages set content = gen_random_uuid(),
           error_message = 'the row has 300030 bytes as JSON, which do not fit into a message. Publish fewer of its columns'
     where row_key = '{"id":"4"}'`);
  await inDestination(await readFile('db/destination/migrations/0108_stored_forms.sql', 'utf8'));
  const ask = await startWeb();
  expect(await ask(`/v0/dead-letters/${String(letter?.id)}`)).toMatchObject({ body: { cut: true } });
  expect(await ask('/v0/dead-letters/redrive', { selection: { message_ids: [letter?.id] } })).not.toHaveProperty(
    'code',
  );
  await expectEqual('files');
  expect(await verify()).toMatchObject({ equal: true });
});
