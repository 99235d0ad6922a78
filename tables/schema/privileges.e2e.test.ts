import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { createPool, rowsOf, withClient } from '../../db/pool.ts';
import type { Description } from '../../messages/description.ts';
import { privatePostgres } from '../../test/harness/private-services.ts';
import { TEXT } from '../capture/describe.ts';
import { readExisting } from './catalog.ts';
import { planColumns, scriptOf } from './plan.ts';

test("a created copy is closed to the roles of Supabase's API, and keeps other default privileges", async () => {
  // Roles belong to the whole server.
  const server = await privatePostgres(['app'], ['postgres']);
  onTestFinished(() => server.remove());
  const logger = pino({ level: 'silent' });
  await prepareDestination(server.url('app'), new Map(), logger);
  const pool = createPool(server.url('app'), { name: 'test', logger, max: 1 });
  onTestFinished(() => pool.end());
  const roles = ['anon', 'authenticated', 'analyst'];
  await pool.query(`set role postgres; ${roles.map((role) => `create role ${role};`).join('')} reset role;
    alter default privileges in schema public grant all on tables to ${roles.join()}`);

  const description: Description = { key: ['id'], keyId: '1', columns: [{ name: 'id', type: TEXT }] };
  const existing = await withClient(pool, (client) => readExisting(client, 'public.t', description));
  await pool.query(scriptOf(planColumns(description, existing)));

  const allowed = `select role from unnest($1::text[]) role where has_table_privilege(role, 't', 'select, insert, update, delete')`;
  expect(await rowsOf(pool, allowed, [roles])).toEqual([{ role: 'analyst' }]);
});
