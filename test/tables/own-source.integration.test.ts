import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createAttached } from '../../tables/read/attached.fixture.ts';
import { runMigrations } from '../../plugins/preset/migrate.ts';
import { copyOf, defineConfig, startConsumer } from '../../index.ts';
import { eventually } from '../harness/eventually.ts';

const logger = pino({ level: 'silent' });

test('a consumer and migrate refuse to copy a table onto itself, but not to another table or to a clone', async () => {
  const names = ['listed', 'matched', 'other'];
  const shop = await createAttached(
    names
      .map((name) => `create table ${name} (id int primary key, v text); insert into ${name} values (1, 'old')`)
      .join(';'),
    {},
  );
  const tables = {
    'public.*': { kind: copyOf({ create: true }), deletes: 'keep' as const },
    listed: { kind: copyOf({ columns: ['v'] }), deletes: 'keep' as const },
    other: { kind: copyOf({ create: true, table: 'replica.other' }), deletes: 'keep' as const },
  };
  const source = await shop.start({ tables, isContinuous: false });
  await source.run();
  await source.stop();
  await shop.sql(`update listed set v = 'new'; update matched set v = 'new'`);
  const values = async () =>
    (await shop.sql('table listed union all table matched union all table replica.other')).rows.map(
      ({ v }: { v: string }) => v,
    );

  const config = defineConfig({ sources: { shop: { url: undefined, tables } } });
  const env = { DESTINATION_DATABASE_URL: shop.url, ATTEMPT_LOG_URL: shop.url, RABBITMQ_URL: shop.vhost.url };
  const consumer = await startConsumer(config, { env, logger });
  onTestFinished(() => consumer.stop());
  await eventually(async () => {
    expect(consumer.notReady()?.match(/onto itself/g)).toHaveLength(2);
    expect((await shop.sql(`select from ingestion.messages where state = 'waiting'`)).rows).toHaveLength(2);
    expect((await shop.sql('select from ingestion.descriptions where found_in is not null')).rows).toHaveLength(2);
    expect(await values()).toEqual(['new', 'new', 'old']);
  });

  // After a restart of the server, the note of the source no longer fits.
  await shop.sql(`update ingestion.attached_tables set targets = jsonb_set(targets, '{0,database}', '"another"')`);
  await expect(runMigrations({ env, kinds: config.kinds, logger })).rejects.toThrow('onto itself');
  // In a clone, neither does that of the consumer.
  await shop.sql(`update ingestion.descriptions set found_in = 'another'`);
  await eventually(async () => expect(await values()).toEqual(['old', 'old', 'old']));
});
