import pg from 'pg';
import { expect, test } from 'vitest';
import { classifyDestinationError, isDatabaseError, isTemporary, refusalOf, RowLeftOutError } from './errors.ts';

const withCode = (code: string) => Object.assign(new pg.DatabaseError(`SQLSTATE ${code}`, 0, 'error'), { code });
const lost = new Error('Connection terminated unexpectedly');

test.each([
  ['a value that does not fit its type', withCode('22P02'), 'row_refused', false],
  ['a violated constraint', withCode('23505'), 'row_refused', false],
  ['an exception of a trigger', withCode('P0001'), 'row_refused', false],
  [
    'a code that a trigger made up',
    Object.assign(withCode('U0001'), { routine: 'exec_stmt_raise' }),
    'row_refused',
    false,
  ],
  [
    'a row that a policy rejects',
    Object.assign(withCode('42501'), { routine: 'ExecWithCheckOptions' }),
    'row_refused',
    false,
  ],
  ['a row that a rule suppressed', new RowLeftOutError('0 of 1 rows'), 'row_refused', false],
  ['a deadlock', withCode('40P01'), 'conflict', true],
  ['a serialization failure', withCode('40001'), 'conflict', true],
  ['a shutdown', withCode('57P01'), 'outage', true],
  ['a full disk', withCode('53100'), 'outage', true],
  ['a standby', withCode('25006'), 'outage', true],
  ['a lost connection', lost, 'outage', true],
  ["a pooler's loss of its server", withCode('XX000'), 'outage', true],
  ['an internal error of a statement', Object.assign(withCode('XX000'), { routine: 'ExecInitExpr' }), 'outage', false],
  ['a missing table', withCode('42P01'), 'outage', false],
  ['a bug', new TypeError('undefined is not a function'), 'bug', false],
  ['a value that we cannot encode', new RangeError('NaN is not a 64-bit integer'), 'bug', false],
  ['a missing file', Object.assign(new Error('ENOENT'), { code: 'ENOENT', syscall: 'scandir' }), 'bug', false],
  ['a missing module', Object.assign(new Error('not found'), { code: 'ERR_MODULE_NOT_FOUND' }), 'bug', false],
  ['a missing socket', Object.assign(new Error('ENOENT'), { code: 'ENOENT', syscall: 'connect' }), 'outage', true],
  ['a failed fetch', new TypeError('fetch failed', { cause: lost }), 'outage', false],
])('%s is classified', (_, error, failure, temporary) => {
  expect(classifyDestinationError(error)).toBe(failure);
  expect(isTemporary(error)).toBe(temporary);
  expect(refusalOf(error)).toBe(failure === 'row_refused' ? error.message : undefined);
});

test('an error of the database is recognized by the name of its condition or class', () => {
  expect(isDatabaseError(withCode('42501'), 'query_canceled', 'insufficient_privilege')).toBe(true);
  expect(isDatabaseError(withCode('22P02'), 'data_exception')).toBe(true);
  expect(isDatabaseError(withCode('42501'), 'data_exception')).toBe(false);
  expect(isDatabaseError(withCode('42501'))).toBe(true);
  expect(isDatabaseError(Object.assign(lost, { code: '42501' }))).toBe(false);
});
