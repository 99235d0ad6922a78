import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { dead } from '../../../test/harness/settlements.ts';
import { settle } from '../messages/settle.ts';
import { createWebPool } from '../pool.ts';
import { readNextLetters } from './act.ts';
import { readOperation } from './operations.ts';

const { pool } = await openEndput(createWebPool);
const letters = Array.from({ length: 1_100 }, () => dead());
await settle(pool, letters);
await pool.query(`update messages set died_in = 'billing'`);
const migration = await readFile(new URL('../migrations/0101_previews.sql', import.meta.url), 'utf8');

test.each([
  ['a kind', { kinds: ['order'] }, []],
  ['a queue', { queue: 'billing', message_ids: ['this needs a release after 1.6.0'] }, null],
  ['many unsorted IDs', null, letters.map(({ messageId }) => messageId)],
])(
  'an operation that release 1.8.0 has started on %s finds its letters after the migration',
  async (_, filter, ids) => {
    const id = randomUUID();
    await pool.query(
      `insert into operations (id, act, actor, filter, message_ids, total) values ($1, 'discard', 'ada', $2, $3, $4)`,
      [id, filter, ids, letters.length],
    );
    await pool.query(`drop table previews; ${migration}`);
    const operation = await readOperation(pool, id);
    expect(operation && (await readNextLetters(pool, operation, 2_000, 10_000_000))).toHaveLength(letters.length);
  },
);
