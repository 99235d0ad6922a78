import pg from 'pg';
import { expect, test } from 'vitest';
import type { TableKind } from '../../messages/message-kind.ts';
import { explainTableError } from './probes.ts';

test('a missing column points to migrations only if the kind has a schema', async () => {
  const error = Object.assign(new pg.DatabaseError('column "unit" does not exist', 0, 'error'), { code: '42703' });
  const explain = (schema?: URL) =>
    explainTableError(undefined as never, { name: 'reading', table: 'readings', schema } as TableKind, error);
  expect(await explain(new URL('file:///reading.sql'))).toMatch(/only runs if the table is missing.* migrations$/);
  expect(await explain()).toMatch(/the columns that the kind names$/);
});
