import { expect, test } from 'vitest';
import type { TextRow } from '../../messages/message-kind.ts';
import { mapRow } from './map.ts';

const SECRET = 'ana@example.com';
const mapped = (map: (row: TextRow) => unknown, data: object = { id: '1', email: SECRET }) =>
  mapRow(map, JSON.stringify(data), ['id'], ['1']);

test('a map gets the key, and its result has the published columns in their order', () => {
  expect(mapped(({ id }) => ({ email: null, id }))).toEqual({ json: '{"id":"1","email":null}' });
  expect(mapped((row) => ({ ...row, email: `user ${row.id}` }), { email: SECRET })).toEqual({
    json: '{"email":"user 1"}',
  });
});

test.each<[string, (row: TextRow) => unknown]>([
  ['threw SyntaxError at map.unit.test.ts:', (row) => JSON.parse(row.email ?? '') as unknown],
  ['returned a promise', (row) => Promise.reject(new Error(row.email ?? ''))],
  ['returned no row', (row) => row.email],
  ['changed or left out column id', (row) => Object.assign(row, { id: row.email })],
  ['returned a column that is not published', (row) => ({ ...row, [row.email ?? '']: '' })],
  ['left out column email', ({ id }) => ({ id })],
  ['returned a value of type object for column email', (row) => ({ ...row, email: [row.email] })],
])('a row is refused without its values if its map %s', (fault, map) => {
  expect(mapped(map)).toEqual({ fault: expect.stringContaining(fault) as string });
  expect(mapped(map).fault).not.toContain('ana@');
});
