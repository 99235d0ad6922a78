import { expect, test } from 'vitest';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { createBilling } from './billing.ts';
import { releasesWith } from './released-files.ts';
import { keepCluster, readDump } from './restore.ts';

const cases = releasesWith('billing.sql').flatMap((release) => [
  [release, 'without attach'] as const,
  [release, 'after attach'] as const,
]);

test.each(cases)(
  'tables that release %s attached go on %s, and only their changes are published',
  async (release, how) => {
    const { source, destination, attach, start } = await createBilling();
    const dump = readDump(release);
    await Promise.all([
      queryOnce(source, dump.sql('billing')),
      queryOnce(destination, dump.sql('billing-destination')),
    ]);
    await keepCluster(source);
    const readWalks = () =>
      queryOnce(
        source,
        'select name, namespace, last_walk, walk, walk_requested from ingestion.attached_tables order by 1',
      );
    const walks = await readWalks();
    if (how === 'after attach') await attach();
    const { api } = await start();
    const untilCopied = (rows: number) =>
      eventually(async () => {
        const [given, stored] = await Promise.all(
          [source, destination].map((url) => queryOnce(url, 'select * from public.invoices order by id')),
        );
        expect(stored).toEqual(given);
        expect(await queryOnce(destination, `select from ingestion.messages where state = 'stored'`)).toHaveLength(
          rows,
        );
        expect((await call(api, 'GET', '/v0/process')).body).toMatchObject({ rows, unpublished: 0 });
      });
    await untilCopied(7);
    expect(await queryOnce(destination, 'select invoice from public.reminders order by 1')).toEqual(
      [1, 100, 101].map((invoice) => ({ invoice })),
    );
    await queryOnce(source, 'update public.invoices set id = 6 where id = 1; delete from public.invoices where id = 2');
    await untilCopied(6);
    expect(await readWalks()).toEqual(walks);

    await queryOnce(destination, 'alter table public.invoices alter id type bigint');
    await queryOnce(
      source,
      `alter table public.invoices alter id type bigint; insert into public.invoices values (5000000000, 'Large', 1, false);
     delete from public.invoices where id = 4; update public.invoices set paid = true`,
    );
    await untilCopied(6);
  },
);
