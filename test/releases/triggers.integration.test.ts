import { expect, test } from 'vitest';
import { createAttached } from '../../tables/read/attached.fixture.ts';
import { adviseMigration } from '../../tables/capture/migrations/old-form.ts';
import { isOutdated } from '../../tables/capture/updates.ts';
import { rowsOf, withClient } from '../../db/pool.ts';
import { readDump } from './restore.ts';

const REPLACE_ENUM = `
  create type feeling as enum ('sad', 'glad'); alter table moods rename to former;
  create table moods (id int, mood feeling, primary key (id, mood)); drop table former; drop type mood`;

const createMoods = () => createAttached(readDump('1.3.0').sql('moods'), { moods: ['id', 'mood'] });

test.each(['the source', 'attach'])(
  '%s replaces the triggers of release 1.3.0, and keeps the waiting changes',
  async (who) => {
    const shop = await createMoods();
    await shop.sql(`insert into moods (mood) values ('sad'), ('sad'); delete from moods where id = 1;
                    update ingestion.attached_tables set walk_requested = false, published = 0`);
    expect(await adviseMigration(shop.application)).toContain('run: order-ingestion attach DATABASE_URL.');

    if (who === 'attach') await shop.attach();
    const source = await shop.start({ isContinuous: false, migrates: who !== 'attach' });
    expect(await source.run()).toMatchObject({ published: 2 });
    expect(await shop.rowsOf('moods')).toMatchObject({
      '1,sad': { deleted: 'follow' },
      '2,sad': { data: { id: '2' } },
    });
    expect(await source.state()).not.toHaveProperty('outdated');
    expect(await withClient(shop.application, isOutdated)).toBe(false);

    await withClient(shop.application, async (client) => {
      await client.query(`insert into moods (mood) values ('sad'); select ingestion.send('mail', '{}')`);
      expect(await rowsOf(client, 'select lastval()::int')).toEqual([{ lastval: 3 }]);
    });
    await shop.sql('create table glad_moods (like moods including indexes)');
    await shop.attach('glad_moods');
    await shop.sql(`alter table moods attach partition glad_moods for values in ('glad')`);
    await shop.sql(REPLACE_ENUM);
  },
);

test('a source repairs a list that has lost a column together with its type', async () => {
  const shop = await createMoods();
  await shop.sql(`insert into moods (mood) values ('sad'); alter table ingestion.changes_public_moods drop k2`);
  await expect(shop.sql(`insert into moods values (2, 'sad')`)).rejects.toThrow();
  const source = await shop.start({ isContinuous: false });
  await shop.sql(`insert into moods values (2, 'sad')`);
  await source.run();
  expect(Object.keys(await shop.rowsOf('moods')).sort()).toEqual(['1,sad', '2,sad']);
});
