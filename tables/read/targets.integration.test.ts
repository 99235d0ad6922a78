import Type from 'typebox';
import { expect, test } from 'vitest';
import { describeTable } from '../capture/table.ts';
import { rowsOf } from '../../db/pool.ts';
import { parseBody } from '../../messages/body.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { jsonOf } from './targets.ts';

const { pool } = await openEndput();
const [ID, TOTAL] = ['750727362669608961', '12345678901234567.891'];

test('handlers get the exact digits of numbers in domains, arrays, composite types and JSON', async () => {
  await pool.query(`
    create domain snowflake as bigint; create domain amount as numeric(30, 3); create domain fee as money;
    create domain amounts as amount[]; create type item as (id bigint, total numeric, n int);
    create table events (id int primary key, author snowflake, mentions bigint[], price numeric(9, 2), total amount, totals amounts,
                         fees fee[], line item, payload jsonb);
    insert into events values (1, ${ID}, '{${ID},7}', 1.5, 1.5, '{${TOTAL},2}', array[1.5::money], (${ID}, ${TOTAL}, 3), '{"a": [${ID}, 0.5]}')`);
  const { columns } = await describeTable(pool, 'events');
  const values = columns.map((column) => `${jsonOf(column)} as ${column.name}`).join(', ');
  const [row] = await rowsOf<{ text: string }>(
    pool,
    `select to_json(r)::text as text from (select ${values} from events t) r`,
  );
  expect(parseBody(row?.text ?? '')).toEqual({
    ...{
      id: 1,
      author: ID,
      mentions: [ID, 7],
      price: '1.50',
      total: '1.500',
      totals: [TOTAL, '2.000'],
      fees: ['1.50'],
    },
    ...{ line: { id: ID, total: TOTAL, n: 3 }, payload: { a: [ID, 0.5] } },
  });
});

test('decimal columns arrive as numbers where the schema needs numbers', async () => {
  await pool.query(`create table means (id int primary key, mean numeric, means numeric[], exact numeric, more jsonb);
                    insert into means values (1, 65 / 3.0, array[65 / 3.0, 1.5], 1.5, jsonb_build_array(65 / 3.0))`);
  const numbers = Type.Array(Type.Number());
  const data = Type.Object({
    mean: Type.Number(),
    means: numbers,
    exact: Type.Union([Type.Number(), Type.String()]),
    more: numbers,
  });
  const kind = defineKind({ name: 'mean', data, handle: () => undefined });
  const { columns } = await describeTable(pool, 'means');
  const values = columns.map((column) => `${jsonOf(column, kind.schemaChecker)} as ${column.name}`).join(', ');
  const [row] = await rowsOf<{ text: string }>(
    pool,
    `select json_build_object('message_id', gen_random_uuid(), 'data', r)::text as text from (select ${values} from means t) r`,
  );
  expect(kind.read(parseBody(row?.text ?? '')).data).toEqual({
    id: 1,
    mean: 65 / 3,
    means: [65 / 3, 1.5],
    exact: '1.5',
    more: [65 / 3],
  });
});
