import { describe, expect, it } from 'vitest';
import { type CursorDocument, parseCursorDocument } from './lease.ts';

const document: CursorDocument = {
  database_resource: 'db_postgres_1',
  schema_resource: 'public',
  table_resource: 'orders',
  start_date: '2024-01-16T17:52:00.000Z',
  last_id: 7,
  status_process: 'finished',
};

describe('the cursor document', () => {
  it('is read as it was written', () => {
    expect(parseCursorDocument(JSON.stringify(document))).toEqual(document);
  });
  it.each([null, '', 'x', '[]', '{"last_id":1}', JSON.stringify({ ...document, last_id: '7' })])(
    'is ignored when it is %s',
    (text) => expect(parseCursorDocument(text)).toBeUndefined(),
  );
});
