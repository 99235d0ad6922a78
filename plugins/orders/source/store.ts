import { fileURLToPath } from 'node:url';
import type pg from 'pg';
import type { Logger } from '../../../runtime/logger.ts';
import { planTables } from '../../../tables/capture/attach.ts';
import { adviseMigration } from '../../../tables/capture/migrations/old-form.ts';
import { planMigration } from '../../../tables/capture/migrations/plan.ts';
import { changesOf } from '../../../tables/capture/table.ts';
import { findFiles, listRun, requireFormat, runSteps, type Step, type Store } from '../../../db/migrate.ts';
import { rowsOf } from '../../../db/pool.ts';
import { sourceNeedsSession } from '../../../db/pooler.ts';
import { isShared } from '../../../db/session.ts';
import { describeOrders } from './table.ts';

const MIGRATIONS = fileURLToPath(new URL('migrations', import.meta.url));

/** The migration that switches orders to publishing from a change list, like any attached table. */
const ATTACHES = 'migration 0004_changes';

/** An order source's database. Its tables live in the database user's default schema. */
export const SOURCE_STORE: Store = {
  schemaFile: fileURLToPath(new URL('schema.sql', import.meta.url)),
  findSteps: async (client) => {
    if (isShared(client)) throw sourceNeedsSession();
    await requireFormat(client, 'store_format');
    const files = await findFiles(client, { folder: MIGRATIONS, schema: 'public' }, await listRun(client, 'public'));
    const steps = files.map((file) => (file.name === ATTACHES ? [attachingOrders(client), file] : [file]));
    if (files.some(({ name }) => name === ATTACHES)) return steps;
    if ((await adviseMigration(client)) !== undefined) return [[migratingLists(client)], ...steps];
    const updates = (await planOrders(client)).map(({ subject, sql }) => [
      { name: `update of what lists changed orders (${subject})`, run: () => client.query(sql) },
    ]);
    return [...updates, ...steps];
  },
};

export async function migrateSource(url: string, logger: Logger, migrates = true): Promise<void> {
  await runSteps(url, SOURCE_STORE, { logger, migrates });
}

const planOrders = async (client: pg.Client) => planTables(client, [await describeOrders(client)]);

const migratingLists = (client: pg.Client): Step => ({
  name: 'migration of schema ingestion',
  run: async () => {
    for (const { sql } of await planMigration(client)) await client.query(sql);
    for (const { sql } of await planOrders(client)) await client.query(sql);
  },
});

const attachingOrders = (client: pg.Client): Step => ({
  name: 'triggers that list changed orders',
  grant: `create schema ingestion authorization ${client.user ?? ''}`,
  run: async () => {
    const [settings] = await rowsOf<{ lock_timeout: string }>(client, 'show lock_timeout');
    for (const { sql } of await planOrders(client)) await client.query(sql);
    // Restore `lock_timeout`. The SQL that creates the triggers shortens it, but the next migration has to wait for the table's readers.
    await client.query(`select set_config('lock_timeout', $1, true)`, [settings?.lock_timeout]);
    const table = await describeOrders(client);
    const changes = changesOf(table);
    // Until this migration, rows are published in transaction order, up to `publish_position`. Add the later ones to the change list.
    await client.query(`
      insert into ${changes} (k1, k2, rows)
      select o.id, o.created_at, 1 from orders o, publish_position p where (o.xid, o.id) > (p.xid, p.id)`);
    await client.query(
      `update ingestion.attached_tables
          set namespace = s.namespace, system_identifier = s.system_identifier, walk_requested = false,
              published = (select count(*) from orders) - (select count(*) from ${changes})
         from source_identity s where name = $1`,
      [table.name],
    );
  },
});
