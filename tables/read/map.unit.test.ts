import { expect, test } from 'vitest';
import type { TextRow } from '../../messages/message-kind.ts';
import { mapRow } from './map.ts';
import { copyOf } from '../../messages/source-table.ts';

const SECRET = 'ana@example.com';
const mapped = (map: (row: TextRow) => unknown, data: object = { id: '1', email: SECRET }) =>
  mapRow(map, JSON.stringify(data), ['id'], ['1']);

test('a map gets the key, and its result has the published columns in their order', () => {
  expect(mapped(({ id }) => ({ email: null, id }))).toEqual({ json: '{"id":"1","email":null}' });
  expect(mapped((row) => ({ ...row, email: `user ${row.id}` }), { email: SECRET })).toEqual({
    json: '{"email":"user 1"}',
  });
});

test('a map may return numbers and booleans, which are published as text', () => {
  const map = ({ id }: TextRow) => ({ id: Number(id), zero: 0, price: -1.5, large: 2n ** 62n, flag: false });
  const released: ((row: TextRow) => TextRow) | undefined = copyOf({ map })('users').copying?.map;
  expect(released).toBe(map);
  expect(mapped(map, { id: '1', zero: '', price: '', large: '', flag: '' })).toEqual({
    json: '{"id":"1","zero":"0","price":"-1.5","large":"4611686018427387904","flag":"false"}',
  });
});

test.each<[string, (row: TextRow) => unknown]>([
  ['threw SyntaxError at map.unit.test.ts:', (row) => JSON.parse(row.email ?? '') as unknown],
  ['returned a promise', (row) => Promise.reject(new Error(row.email ?? ''))],
  ['returned no row', (row) => row.email],
  ['changed or left out column id', (row) => Object.assign(row, { id: row.email })],
  ['returned a column that is not published', (row) => ({ ...row, [row.email ?? '']: '' })],
  ['returned NaN', (row) => ({ ...row, email: Number(row.email) })],
  ['returned NaN or an unsafe integer', (row) => ({ ...row, email: 2 ** 53 })],
  ['left out column email', ({ id }) => ({ id })],
  ['returned a value of type object for column email', (row) => ({ ...row, email: [row.email] })],
])('a row is refused without its values if its map %s', (fault, map) => {
  const hasThrown = fault.startsWith('threw') || undefined;
  expect(mapped(map)).toEqual({ fault: expect.stringContaining(fault) as string, hasThrown });
  expect(mapped(map).fault).not.toContain('ana@');
});
