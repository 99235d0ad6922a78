import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createDatabase } from '../../test/harness/databases.ts';
import { createSourcePool } from './pool.ts';
import { type Compared, describeColumns, digestValues, findDigests, formOf, hasForm } from './compare.ts';
import { withClient } from '../../db/pool.ts';

/** The types in the source and in the destination, a value as it is published, and another value of the destination. */
const CASES = [
  ['int', 'numeric(12, 2)', '7', '7.01'],
  ['numeric(5, 2)[]', 'numeric(9, 4)[]', '{1.50,NULL}', '[0:1]={1.5,NULL}'],
  ['json[]', 'jsonb[]', '{"{\\"b\\":1,\\"a\\":2}"}', '{}'],
  ['timestamp', 'timestamptz', '2026-01-02 03:04:05', '2026-01-02'],
  ['money', 'money', '1.50', '1.51'],
  ['varchar(3)', 'text', 'a ', 'a'],
  ['text', 'char(5)', 'a', 'b'],
  ['text', 'jsonb', '{"b":1,"a":2}', '{}'],
  ['text', 'numeric(6, 2)', '5', '6'],
  ['boolean', 'text', 'true', 't'],
] as const;

test('a value has the same digest in columns of different types, whether it is read from its table or as it is published', async () => {
  const database = await createDatabase();
  const pool = createSourcePool(database.url, { name: 'test', logger: pino({ level: 'silent' }) });
  onTestFinished(() => pool.end().then(() => database.drop()));
  for (const [sourceType, destinationType, value, other] of CASES) {
    await pool.query(`
      drop table if exists ours, theirs; create table ours (id int, v ${sourceType}); create table theirs (id int, v ${destinationType});
      insert into ours values (1, '${value}'), (2, null); insert into theirs values (1, '${value}'), (2, null), (3, '${other}')`);
    const [[id, ours], [, theirs]] = [await describeColumns(pool, 'ours'), await describeColumns(pool, 'theirs')];
    if (!id || !ours || !theirs) throw new Error('a column is missing');
    for (const isMapped of [false, true]) {
      const form = formOf(ours, theirs, isMapped);
      const sideOf = (table: string, column: typeof ours): Compared => ({
        ...{ table, key: [id], columns: [{ ...column, form }] },
        transact: (work) => withClient(pool, work),
      });
      const [same, ofNull, ofOther] = await findDigests(sideOf('theirs', theirs), [['1'], ['2'], ['3']]);
      const published = await digestValues(sideOf('ours', ours), [{ v: value }, { v: null }, { v: '***' }, undefined]);
      const digests = published.map(({ digest }) => digest);
      const about = `${sourceType} to ${destinationType}`;
      expect(digests.slice(0, 2), about).toEqual([same, ofNull]);
      expect([ofNull, ofOther, ...digests.slice(2)], about).not.toContain(same);
      if (!isMapped && hasForm(ours, form))
        expect(await findDigests(sideOf('ours', ours), [['1'], ['2']]), about).toEqual([same, ofNull]);
    }
  }
});
