import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { complaints, messagesOf } from '../../doctor/complaints.fixture.ts';
import { sendIn } from '../../index.ts';
import demonstration from '../../ingestion.config.ts';
import { eventually } from '../harness/eventually.ts';
import { asSuperuser, startPostgresPair } from '../harness/postgres-pair.ts';
import { privatePostgres } from '../harness/private-services.ts';
import { ODD_SETTINGS, setDefaults } from '../harness/server-settings.ts';
import { runTasks } from '../harness/tasks.ts';
import { createProject, newDatabase, query } from './surroundings.fixture.ts';

const REDRIVE = ['/v0/dead-letters/redrive', { selection: { filter: {} } }] as const;

test.each([
  ['off', 'repeatable read', 'on'],
  ['remote_apply', 'serializable', 'remote_apply'],
])(
  'with synchronous_commit %s, %s and every other odd setting, the system works',
  async (given, isolation, expected) => {
    const project = await createProject({ destination: await newDatabase() });
    const { destination, source, refused } = project;
    const settings = { ...ODD_SETTINGS, synchronous_commit: given, default_transaction_isolation: isolation };
    await Promise.all([setDefaults(destination, 'database', settings), setDefaults(source, 'role', settings)]);
    await project.consumer();
    await project.untilRows(`pg_tables where tablename = 'attempts'`, 1);
    await query(
      destination,
      `alter table notes add seen text default concat(current_setting('datestyle'), ' ', current_setting('transaction_isolation'));
     create table commits (name text, setting text);
     create function spy() returns trigger language plpgsql as $$ begin
       insert into public.commits values (current_setting('application_name'), current_setting('synchronous_commit')); return null; end $$;
     create trigger spy after insert or update on ingestion.messages for each row execute function spy();
     create trigger spy after insert on ingestion_log.attempts for each row execute function spy()`,
    );
    await project.startSource();
    const web = await project.web();
    const application = new pg.Pool({ connectionString: destination }).on('error', () => undefined);
    onTestFinished(() => application.end());

    refused.add('a\\b');
    await project.publish('a\\b');
    await web.ask('/notes', { text: 'by HTTP' });
    await sendIn(application, project.note, [{ text: 'c\\d' }, { text: 'NULL' }], {
      key: ({ text }) => text,
      delay: '100ms',
    });
    await project.untilRows(`ingestion.messages where state = 'dead'`, 1);
    refused.clear();
    await web.ask(...REDRIVE);
    await project.untilRows('notes', 4);
    await project.untilCopied();
    await query(source, 'update items set price = price / 7; delete from items where id = 1');
    await project.untilCopied();

    const seen = `German, DMY ${isolation}`;
    expect(await query(destination, 'table notes order by 1')).toEqual(
      ['NULL', 'a\\b', 'by HTTP', 'c\\d'].map((text) => ({ text, seen })),
    );
    expect(
      await query(destination, `select distinct name = '' as "isApplication", setting from commits order by 1`),
    ).toEqual([
      { isApplication: false, setting: expected },
      { isApplication: true, setting: given },
    ]);
    expect(await project.verify()).toMatchObject({ code: 0 });
    await eventually(async () => expect((await web.ask('/v0/balance')).body).toMatchObject({ balanced: true }));
  },
);

async function ownServer() {
  const server = await privatePostgres(['app'], ['postgres']);
  onTestFinished(server.remove);
  return server.url('app');
}

test('a setting that no session can change is reported or refused', async () => {
  const project = await createProject({ destination: await ownServer() });
  const doctor = async () => messagesOf(await complaints(project.env, 'destination database', project.config.kinds));
  await asSuperuser(project.destination, 'alter system set fsync = off');
  await asSuperuser(project.destination, 'select pg_reload_conf()');
  await eventually(async () => expect(await doctor()).toContain('fsync = off'));
  await (await project.consumer()).stop();
  expect(project.log.lines.join()).toContain('fsync = off');

  await asSuperuser(project.destination, 'alter role ingestion set session_replication_role = replica');
  await expect(project.consumer()).rejects.toThrow('session_replication_role = replica');
  expect(await doctor()).toContain('session_replication_role = replica');
});

test('every table of ours works under a publication for all tables', async () => {
  const project = await createProject({ destination: await ownServer() });
  await asSuperuser(project.destination, 'create publication everything for all tables');
  await project.consumer();
  await project.publish('a');
  await project.untilNotes(['a']);
  await runTasks('fold totals');
  await project.untilRows('ingestion.totals_changes', 0);

  await prepareDestination(project.destination, demonstration.kinds, pino({ level: 'silent' }));
  const unidentified = `
    select relname from pg_class c join pg_publication_tables on c.oid = format('%I.%I', schemaname, tablename)::regclass
     where relreplident <> 'f' and not exists (select from pg_index where indrelid = c.oid and indisprimary)`;
  expect(await query(project.destination, unidentified)).toEqual([{ relname: 'notes' }]);
});

test('after a switchover, every connection leaves the old primary, and a redrive runs', async () => {
  const pair = await startPostgresPair(['app', 'shop']);
  onTestFinished(pair.remove);
  const project = await createProject({ destination: pair.url('app'), source: pair.url('shop') });
  await project.consumer();
  await project.startSource();
  const web = await project.web();
  project.refused.add('a');
  await project.publish('a');
  await project.untilRows(`ingestion.messages where state = 'dead'`, 1);
  await project.untilCopied();

  await pair.switchOver();
  const left = `select application_name from pg_stat_activity where datname in ('app', 'shop') and backend_type = 'client backend'`;
  await eventually(async () => expect(await query(pair.first.url('postgres'), left)).toEqual([]));
  await project.untilRows(`pg_stat_activity where query like 'listen %ingestion_sent'`, 1);
  project.refused.clear();
  expect(await web.ask(...REDRIVE)).toMatchObject({ status: 202 });
  await query(project.source, 'update items set price = 1');
  await project.untilNotes(['a']);
  await project.untilCopied();
  await runTasks('lost commits', 'pairing');
  expect(await query(project.destination, 'table ingestion.losses')).toEqual([]);
});
