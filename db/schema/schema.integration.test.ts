import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { openAttemptLog } from '../attempt-log/open.ts';
import { prepareDestination } from '../destination/prepare.ts';
import { migrateSource } from '../../plugins/orders/source/store.ts';
import { createDatabase, queryOnce } from '../../test/harness/databases.ts';
import { describeSchema } from '../../test/harness/describe-schema.ts';

const fileAt = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const logger = pino({ level: 'silent' });

const STORES = [
  { folder: 'plugins/orders/source', schema: 'public', prepare: (url: string) => migrateSource(url, logger) },
  {
    folder: 'db/destination',
    schema: 'ingestion',
    prepare: (url: string) => prepareDestination(url, new Map(), logger),
  },
  {
    folder: 'db/attempt-log',
    schema: 'ingestion_log',
    prepare: async (url: string) => {
      const log = await openAttemptLog(url, 60_000, logger);
      await log.prepare().finally(() => log.close());
    },
  },
];

test.each(STORES)(
  '$folder/schema.sql matches its migrations (update it with npm run schema-dump)',
  async ({ folder, schema, prepare }) => {
    const database = await createDatabase();
    onTestFinished(() => database.drop());
    await prepare(database.url);
    const dump = fileAt(`${folder}/schema.sql`);
    // Vitest creates missing snapshots, so the test would pass without this check.
    if (expect.getState().snapshotState.snapshotUpdateState !== 'all') expect(existsSync(dump), dump).toBe(true);
    await expect(
      await describeSchema(database.url, schema, !existsSync(fileAt(`${folder}/functions`))),
    ).toMatchFileSnapshot(dump);
  },
);

test('a first start does not wait for a long report in the same database', async () => {
  const database = await createDatabase();
  const report = new pg.Client(database.url);
  onTestFinished(() => report.end().then(() => database.drop()));
  await report.connect();
  await report.query('begin isolation level repeatable read; select from pg_class');
  await prepareDestination(database.url, new Map(), logger);
  const text = `select indisvalid from pg_index where indexrelid = 'ingestion.messages_by_phase'::regclass`;
  expect(await queryOnce(database.url, text)).toEqual([{ indisvalid: true }]);
});
