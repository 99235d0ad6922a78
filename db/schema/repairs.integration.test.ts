import { cancelIn, defineKind, outcome, sendIn, Type } from 'order-ingestion';
import pg from 'pg';
import { pino } from 'pino';
import { beforeEach, expect, test } from 'vitest';
import { complaints, messagesOf } from '../../doctor/complaints.fixture.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { describeSchema } from '../../test/harness/describe-schema.ts';
import { dumpRows } from '../../test/releases/databases.ts';
import { DESTINATION_SCHEMA, destinationStore } from '../destination/prepare.ts';
import { TOTALS_NOW } from '../destination/totals.ts';
import { noteRun, runSteps } from '../migrate.ts';
import { readSqlFile } from '../../runtime/package-files.ts';

const note = defineKind({
  name: 'note',
  data: Type.Object({ n: Type.Integer() }),
  title: ({ n }) => String(n),
  handle: () => undefined,
});

let url: string;
let db: pg.Client;
beforeEach(async () => {
  const database = await createEndput();
  url = database.url;
  db = new pg.Client(url);
  await db.connect();
  return () => db.end().then(database.drop);
});

const valuesOf = async (text: string) => (await db.query<unknown[]>({ text, rowMode: 'array' })).rows.flat();
const migrate = (migrates = true) =>
  runSteps(url, destinationStore(new Map()), { logger: pino({ level: 'silent' }), migrates });
const askDoctor = async () => messagesOf(await complaints({ DESTINATION_DATABASE_URL: url }, 'destination database'));
const send = (...numbers: number[]) =>
  sendIn(
    db,
    note,
    numbers.map((n) => ({ n })),
  );
const pending = () =>
  valuesOf('select title::int from ingestion.arrivals join ingestion.messages using (message_id) order by n');
const expectIntact = async () =>
  expect(await describeSchema(url, 'ingestion', false)).toBe(await readSqlFile(DESTINATION_SCHEMA.schemaFile));
const SEQUENCES = `pg_class where relnamespace = 'ingestion'::regnamespace and relkind = 'S'`;
const resetSequences = () =>
  db.query(`select setval(seqrelid, seqstart, false) from pg_sequence, ${SEQUENCES} and oid = seqrelid`);

test('doctor and MIGRATE=off name lost views, sequences and triggers, and migrate restores them', async () => {
  const damage = {
    'view ingestion.jobs is missing': 'drop view ingestion.awaited_states cascade',
    'sequence ingestion.send_slots is behind': `alter sequence ingestion.send_slots restart`,
    'sequence ingestion.sequences_intact is missing': 'drop sequence ingestion.sequences_intact',
    'accept_sent on ingestion.sends is missing': 'drop trigger accept_sent on ingestion.sends',
    'no_truncate on ingestion.messages is disabled': 'alter table ingestion.messages disable trigger user',
    'label_changed on ingestion.arrivals is disabled':
      'alter table ingestion.arrivals enable replica trigger label_changed',
    'label_new on ingestion.arrivals has lost "enable always"':
      'alter table ingestion.arrivals enable trigger label_new',
  };
  const views = () => valuesOf(`select definition from pg_views where schemaname = 'ingestion' order by viewname`);
  const before = await views();
  await send(1);
  await db.query(Object.values(damage).join('; '));
  const said = await askDoctor();
  for (const what of Object.keys(damage)) expect(said).toContain(what);
  await expect(migrate(false)).rejects.toThrow('view ingestion.jobs is missing');
  expect(await migrate()).toHaveLength(1);
  expect(await migrate()).toEqual([]);
  await expectIntact();
  expect(await views()).toEqual(before);
});

test('views and functions that were dropped along with each other come back', async () => {
  await db.query('drop view ingestion.open_waits cascade; drop function ingestion.with_outcomes cascade');
  await migrate();
  await expectIntact();
  expect(await migrate()).toEqual([]);
});

test('the statements of doctor restore lost indexes and constraints', async () => {
  await db.query(`drop index ingestion.line_expiries, ingestion.api_tokens_by_name;
                  alter table ingestion.messages drop constraint messages_pkey, drop constraint messages_state_check`);
  for (const sql of (await askDoctor()).match(/(?<=run: ).*/g) ?? []) await db.query(sql);
  await expectIntact();
});

test('an older process does not bring back what a newer release has removed', async () => {
  await db.query('drop view ingestion.jobs; update ingestion.installed_functions set version = version + 1');
  expect(await migrate()).toEqual([]);
});

test('the totals include the messages that changed while their triggers were disabled', async () => {
  const [id = ''] = await send(1, 2);
  await db.query(`insert into ingestion.forgotten values ('note', 'a', 'stored', 1, null, 5);
                  insert into ingestion.totals_changes values ('note', 'a', 'stored', 1, null, null, gen_random_uuid(), 5);
                  alter table ingestion.messages disable trigger user`);
  await send(3, 4);
  await cancelIn(db, id);
  await migrate();
  const totals = await valuesOf(`select state || ' ' || sum(messages) from ${TOTALS_NOW} t group by state order by 1`);
  expect(totals).toEqual(['discarded 1', 'stored 5', 'waiting 3']);
});

test('sendIn refuses to work without its trigger, and calls that are already stranded become messages', async () => {
  await db.query('begin');
  const [id = ''] = await send(1);
  await send(2);
  const calls = await dumpRows(db, 'ingestion.sends');
  await db.query(`rollback; ${calls} alter table ingestion.sends disable trigger user`);
  await expect(send(3)).rejects.toThrow('accept_sent on ingestion.sends is disabled');
  expect(await migrate()).toEqual([expect.stringContaining('stranded')]);
  expect(await pending()).toEqual([1, 2]);
  expect(await outcome(db, id)).toMatchObject({ state: 'waiting' });
  expect(await migrate()).toEqual([]);
});

test('a sender that is the first to use a database without its sequences overtakes nothing', async () => {
  await send(1, 2, 3);
  await db.query(`insert into ingestion.audit (actor, action) values ('olga', 'login')`);
  await resetSequences();
  const [id = ''] = await send(4, 5);
  expect(await pending()).toEqual([1, 2, 3, 4, 5]);
  expect(await cancelIn(db, id)).toBe('accepted');
  await noteRun(db, 'ingestion', ['later']);
});

test.each([
  ['a start', 'select', migrate],
  ['an upgrade', 'delete from ingestion.installed_functions', migrate],
  ['a poll', 'select', () => db.query('select ingestion.new_places(0)')],
])('%s advances the places past those of queued messages, whatever their priority', async (_, prepare, act) => {
  await db.query(`${prepare}; insert into ingestion.line (message_id, lane, group_key, place)
                  values (gen_random_uuid(), 'a', '', 70 - (5::bigint << 48)), (gen_random_uuid(), 'a', '', 9 + (5::bigint << 48))`);
  await resetSequences();
  await act();
  expect(await valuesOf(`select nextval('ingestion.line_place_seq')::int`)).toEqual([71]);
});

test('late_sequences covers every sequence that numbers our data', async () => {
  const others = `select relname from ${SEQUENCES} and strpos(pg_get_functiondef('ingestion.late_sequences'::regproc), relname) = 0 order by 1`;
  expect(await valuesOf(others)).toEqual(['migrations_id_seq', 'sequences_intact']);
});

test('a copy of the structure without data is recognized, and both remedies work', async () => {
  const rows = (await dumpRows(db, 'ingestion.migrations')) + (await dumpRows(db, 'ingestion.store_format'));
  const empty = 'truncate ingestion.migrations, ingestion.store_format, ingestion.installed_functions';
  await db.query(empty);
  await expect(migrate()).rejects.toThrow('a copy of the structure without data');
  await db.query(rows);
  await migrate();
  await send(1);
  await db.query(empty);
  await db.query(/drop schema[^"]*/.exec(await askDoctor())?.[0] ?? '');
  await migrate();
  await expectIntact();
});
