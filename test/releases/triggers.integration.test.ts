import { expect, test } from 'vitest';
import { createAttached } from '../../tables/read/attached.fixture.ts';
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
    const checkAsDoctor = () => withClient(shop.application, (client) => isOutdated(client, 'shop'));
    await shop.sql(`insert into moods (mood) values ('sad'), ('sad')`);
    const old = await shop.start({ isContinuous: false, migrates: false });
    await old.run();
    expect(Object.keys(await shop.rowsOf('moods'))).toEqual(['1,sad', '2,sad']);
    expect((await old.state()).outdated).toContain('Run: order-ingestion attach DATABASE_URL.');
    expect(await checkAsDoctor()).toBe(true);

    await shop.sql('delete from moods where id = 1');
    await (who === 'attach' ? shop.attach() : old.stop());
    const source = who === 'attach' ? old : await shop.start({ isContinuous: false });
    expect(await source.run()).toMatchObject({ published: 1 });
    expect(await shop.rowsOf('moods')).toMatchObject({ '1,sad': { deleted: 'follow' } });
    expect(await source.state()).not.toHaveProperty('outdated');
    expect(await checkAsDoctor()).toBe(false);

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
