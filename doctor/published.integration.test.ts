import { expect, onTestFinished, test } from 'vitest';
import { defineConfig } from '../plugins/preset/config.ts';
import { planAttach } from '../tables/capture/attach.ts';
import { runPlan } from '../tables/capture/steps.ts';
import { Client } from '../db/client.ts';
import { copyOf } from '../messages/source-table.ts';
import { createDatabase, queryOnce } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { readDump } from '../test/releases/restore.ts';
import { messagesOf, NOWHERE } from './complaints.fixture.ts';
import { runDoctor } from './doctor.ts';

test('each table that a source cannot publish is a separate problem', async () => {
  const { url, drop } = await createDatabase();
  onTestFinished(drop);
  const names = ['narrowed', 'disabled', 'works', 'forgotten'];
  await queryOnce(url, names.map((name) => `create table ${name} (id int primary key, v int);`).join(''));
  const client = new Client({ connectionString: url });
  await client.connect();
  await runPlan(client, await planAttach(client, names.slice(0, -1))).finally(() => client.end());
  await queryOnce(url, 'alter table narrowed drop v; alter table disabled disable trigger ingestion_delete');
  const tables = Object.fromEntries(
    names.map((name) => [name, { kind: copyOf({ columns: ['v'] }), deletes: 'keep' as const }]),
  );
  const findings = await runDoctor(NOWHERE, defineConfig({ sources: { shop: { port: 8010, url, tables } } }));
  const found = findings.filter(({ subject, check }) => subject === 'source shop' && check === 'tables');
  expect(found.map(({ status, message }) => `${status}: ${message}`)).toEqual([
    expect.stringMatching(/^problem: public.narrowed .* has no column v/),
    expect.stringMatching(/^problem: public.disabled .* enable always trigger ingestion_delete/),
    expect.stringMatching(/^problem: public.forgotten .* order-ingestion attach/),
    'ok: can publish public.works',
  ]);
});

test('a statement that takes several seconds does not hide what is wrong with a table', async () => {
  const { url, drop } = await createDatabase();
  const client = new Client({ connectionString: url });
  onTestFinished(() => client.end().then(drop));
  await client.connect();
  await client.query('create table forgotten (id int primary key, v int)');
  await runPlan(client, await planAttach(client, []));
  await client.query('begin; lock table ingestion.attached_tables');
  const tables = { forgotten: { kind: copyOf({ columns: ['v'] }), deletes: 'keep' as const } };
  const examining = runDoctor(NOWHERE, defineConfig({ sources: { shop: { port: 8010, url, tables } } }));
  const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'
                      and query_start < now() - interval '6 s'`;
  await eventually(async () => expect(await queryOnce(url, waiting)).toHaveLength(1));
  await client.query('commit');
  expect(messagesOf(await examining)).toContain('public.forgotten is not attached');
});

test('a source database that needs a migration is one problem, which names the command and the role', async () => {
  const { url, drop } = await createDatabase();
  onTestFinished(drop);
  await queryOnce(url, readDump('1.2.0').sql('billing'));
  const tables = { invoices: { kind: copyOf(), deletes: 'keep' as const } };
  const findings = await runDoctor(NOWHERE, defineConfig({ sources: { shop: { port: 8010, url, tables } } }));
  const found = findings.filter(({ check }) => check === 'tables' || check === 'attachment');
  expect(found.filter(({ subject }) => subject === 'source shop')).toMatchObject([
    { status: 'problem', message: expect.stringMatching(/As role \w+, run: order-ingestion attach/) as string },
  ]);
});
