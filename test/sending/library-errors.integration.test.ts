import { MikroORM } from '@mikro-orm/postgresql';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import knex from 'knex';
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { defineKind, sendIn, Type } from 'order-ingestion';
import { Sequelize } from 'sequelize';
import { expect, onTestFinished, test } from 'vitest';
import { openApplication } from '../jobs/jobs.fixture.ts';

/** Each statement fails for this value, which contains what the libraries use as separators. */
const VALUE = `secret') - "secret"\n    at secret: secret`;
const REASONS = {
  'update members set credits = credits - 1 where name = ?': 'violates check constraint "members_credits_check"',
  'insert into members (name) values (?)': 'violates unique constraint "members_name_key"',
  'update members set team = ?': 'violates foreign key constraint "members_team_fkey"',
  'update members set credits = ?::text::integer': 'invalid input syntax for type integer: "[hidden]"',
  'select case when true then ?::text::json end': 'invalid input syntax for type json',
};

test('the errors of database clients name the reason once, and have no values in outcomes, stacks or the log', async () => {
  const { url, pool, start, ended } = await openApplication();
  await pool.query(`create table teams (name text primary key);
    create table members (name text unique, hash text, credits integer check (credits >= 0), team text references teams)`);
  await pool.query(`insert into members values ($1, 'secret', 0)`, [VALUE]);
  const db = knex({ client: 'pg', connection: url });
  const sequelize = new Sequelize(url, { logging: false });
  const orm = await MikroORM.init({ clientUrl: url, discovery: { warnWhenNoEntities: false } });
  const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });
  onTestFinished(async () => {
    await Promise.all([db.destroy(), sequelize.close(), orm.close()]);
  });
  const clients: Record<string, (text: string) => PromiseLike<unknown>> = {
    pg: (text) => pool.query(text.replace('?', '$1'), [VALUE]),
    Drizzle: (text) => drizzle(pool).execute(sql.join(text.split('?').map(sql.raw), sql`${VALUE}`)),
    Kysely: (text) => kysely.executeQuery(CompiledQuery.raw(text.replace('?', '$1'), [VALUE])),
    Knex: (text) => db.raw(text, [VALUE]),
    Sequelize: (text) => sequelize.query(text, { replacements: [VALUE] }),
    MikroORM: (text) => orm.em.fork().execute(text, [VALUE]),
  };
  const statements = Object.entries(REASONS);
  const failing = defineKind({
    name: 'failing',
    data: Type.Object({ client: Type.String(), n: Type.Integer(), wraps: Type.Boolean() }),
    retries: { attempts: 1 },
    async handle({ client, n, wraps }, { log }) {
      try {
        await clients[client]?.(statements[n]?.[0] ?? '');
      } catch (cause) {
        log.warn(cause as Error);
        log.warn({ cause }, 'it has failed');
        throw wraps ? new Error(`cannot charge: ${(cause as Error).message}`, { cause }) : cause;
      }
    },
  });
  const consumer = await start(failing);

  const jobs = Object.keys(clients).flatMap((client) =>
    statements.flatMap(([, reason], n) => [false, true].map((wraps) => ({ reason, data: { client, n, wraps } }))),
  );
  await Promise.all(
    jobs.map(async ({ reason, data }) => {
      const { error } = await ended(await sendIn(pool, failing, data));
      expect(error?.split(reason), JSON.stringify({ ...data, error })).toHaveLength(2);
    }),
  );
  await consumer.stop();
  const { rows } = await pool.query('select error_message, error_stack from ingestion.messages');
  expect(JSON.stringify(rows)).not.toContain('secret');
  expect(consumer.log.lines.join()).toContain('members_credits_check');
  expect(consumer.log.lines.join()).not.toContain('secret');
});
