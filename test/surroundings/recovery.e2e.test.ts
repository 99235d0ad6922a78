import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { userOfMachine } from '../../apis/web/access/token-command.ts';
import { writeOff } from '../../apis/web/balance/write-off.ts';
import { readReceivedBalance } from '../../db/destination/totals.ts';
import { createPool } from '../../db/pool.ts';
import { complaints, messagesOf } from '../../doctor/complaints.fixture.ts';
import { sendIn } from '../../index.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { startPostgresPair } from '../harness/postgres-pair.ts';
import { runTasks } from '../harness/tasks.ts';
import { messagesIn, withChannel } from '../harness/vhosts.ts';
import { dumpDatabase } from '../releases/databases.ts';
import { createProject, newDatabase, newVhost, query } from './surroundings.fixture.ts';

type Project = Awaited<ReturnType<typeof createProject>>;
type Web = Awaited<ReturnType<Project['web']>>;

const on = (url: string) => ({ DESTINATION_DATABASE_URL: url, ATTEMPT_LOG_URL: url });
const recovery = async ({ env }: Project, step: string, more = {}) =>
  (
    await promisify(execFile)(process.execPath, [...(await nodeProgram('recovery')), ...step.split(' ')], {
      env: { ...env, ...more },
    })
  ).stdout;
const overviewOf = async (web: Web) => JSON.stringify((await web.ask('/v0/overview')).body);
const untilReported = (web: Web, text: string) => eventually(async () => expect(await overviewOf(web)).toContain(text));

async function copyOf(url: string): Promise<string> {
  const copy = await newDatabase();
  await query(copy, await dumpDatabase(url));
  return copy;
}

async function newPair() {
  const pair = await startPostgresPair(['app']);
  onTestFinished(pair.remove);
  return pair;
}

/** Resolves with a project that has stored one note. */
async function inProduction(given = {}) {
  const project = await createProject(given);
  const consumer = await project.consumer();
  await project.publish('a');
  await project.untilNotes(['a']);
  await project.untilRows('ingestion_log.attempts', 1);
  return { project, consumer };
}

test('a dump takes no message from the broker of its original until an operator says so, and the original is refused then', async () => {
  const { project, consumer } = await inProduction();
  const copy = await copyOf(project.destination);
  await expect(recovery(project, 'take-over', on(copy))).rejects.toThrow('are reading from this broker');
  await consumer.stop();
  await project.publish('b');

  const refusal = /is a copy of the one at 127\.0\.0\.1.*recovery take-over/;
  await expect(project.consumer(on(copy))).rejects.toThrow(refusal);
  await expect(project.web(on(copy))).rejects.toThrow(refusal);
  expect(
    messagesOf(await complaints({ ...project.env, ...on(copy) }, 'destination database', project.config.kinds)),
  ).toMatch(refusal);
  await project.untilNotes(['a'], copy);

  expect(await recovery(project, 'take-over', on(copy))).toContain('has taken over');
  await expect(project.consumer()).rejects.toThrow('belongs to another destination');
  await project.consumer(on(copy));
  await project.untilNotes(['a', 'b'], copy);
});

test("with its own broker, a copy starts, runs no job after pause-copy, and is still refused by production's", async () => {
  const { project, consumer } = await inProduction();
  await expect(recovery(project, 'pause-copy')).rejects.toThrow('has used this database');
  await consumer.stop();
  await sendIn({ query: (text, values) => queryOnce(project.destination, text, values) }, project.note, { text: 'b' });
  const copy = await copyOf(project.destination);
  await query(
    copy,
    `insert into ingestion.operations (id, act, actor, total) values (gen_random_uuid(), 'redrive', 'ann', 1);
     insert into ingestion.notification_channels values ('pager')`,
  );
  expect(await recovery(project, 'pause-copy', on(copy))).toContain('are paused');
  expect(await query(copy, 'select state from ingestion.operations')).toEqual([{ state: 'paused' }]);
  expect(await query(copy, 'table ingestion.notification_channels')).toEqual([]);
  const staging = await project.consumer({ ...on(copy), RABBITMQ_URL: (await newVhost()).url });
  const production = await project.consumer();
  await project.untilNotes(['a', 'b']);
  await Promise.all([staging.stop(), production.stop()]);
  await project.untilNotes(['a'], copy);
  expect(await query(copy, 'table ingestion.losses')).toEqual([]);

  await expect(project.consumer(on(copy))).rejects.toThrow('belongs to another destination');
  // A take-over by mistake shows at once, and can be undone.
  await recovery(project, 'take-over', on(copy));
  await expect(project.consumer()).rejects.toThrow('belongs to another destination');
  await recovery(project, 'take-over');
  await expect(project.consumer(on(copy))).rejects.toThrow('belongs to another destination');
  // A dump may lack the pairing.
  await query(copy, 'delete from ingestion.pairing');
  await expect(project.consumer(on(copy))).rejects.toThrow('belongs to another destination');
});

test('a dead letter is redriven without a web process or a ticket, and its history says so', async () => {
  const { project } = await inProduction();
  project.refused.add('b');
  await project.publish('b');
  await project.untilRows(`ingestion.jobs where state = 'dead'`, 1);
  project.refused.clear();
  const rows = await query(project.destination, 'select id from ingestion.jobs order by state');
  const [dead = '', stored = ''] = rows.map(({ id }) => String(id));
  await expect(recovery(project, `redrive ${dead} ${stored} x`)).rejects.toThrow(`dead letters: ${stored}, x`);
  expect(await recovery(project, `redrive ${dead}`)).toContain('redriven: 1');
  await project.untilNotes(['a', 'b']);
  expect(
    await query(
      project.destination,
      `select o.state, actor, lane is not null as is_in_scheduler
         from ingestion.acts a join ingestion.operations o on o.id = a.operation join ingestion.messages using (message_id)`,
    ),
  ).toEqual([{ state: 'done', actor: `command line (${userOfMachine()})`, is_in_scheduler: true }]);
});

test('a difference is written off in the counter of received messages, or in that of an outbox', async () => {
  const project = await createProject();
  await project.startSource();
  const pool = createPool(project.destination, { name: 'test', logger: pino({}, project.log) });
  onTestFinished(() => pool.end());
  await sendIn(pool, project.note, [{ text: 'a' }, { text: 'b' }]);
  await pool.query(`delete from ingestion.messages where title = 'a'`);
  await expect(recovery(project, 'write-off ingestion:send-in -1')).rejects.toThrow('ingestion:send-in is 1');
  expect(await recovery(project, 'write-off ingestion:send-in 1')).toContain('written off');
  expect(await readReceivedBalance(pool, [])).toMatchObject([{ received: 1, waiting: 1 }]);

  const context = { pool, sources: project.config.sources, logger: pino({}, project.log), actor: 'ann' };
  await expect(writeOff('ingestion:send-in', 1, context)).rejects.toThrow('is 0');
  await writeOff('app', -3, context);
  await writeOff('app', 1, context);
  await expect(writeOff('app', 3, context)).rejects.toThrow('has sent fewer messages');
  await expect(writeOff('ap', 1, context)).rejects.toThrow('is not a source');
  expect(await query(project.source, 'select messages::int from ingestion.outbox_sent')).toEqual([{ messages: 2 }]);
  await project.untilRows(`ingestion.audit where action = 'write_off'`, 3);
});

test('an empty destination waits until the consumers of another one have stopped', async () => {
  const { project, consumer } = await inProduction();
  const starting = project.consumer(on(await newDatabase()));
  await eventually(() => expect(project.log.lines.join()).toContain('consumers of another destination'));
  await consumer.stop();
  expect((await starting).notReady()).toBeUndefined();
});

test('a clone of the server is refused, but another address of the same server is not, even after a restart', async () => {
  const pair = await newPair();
  const { project, consumer } = await inProduction({ destination: pair.url('app') });
  await consumer.stop();
  await (await project.consumer(on(pair.first.url('app')))).stop();
  await pair.stopReplication();
  await pair.promote();
  await expect(project.consumer(on(pair.second.url('app')))).rejects.toThrow('is a copy');
  await pair.first.stop();
  await pair.first.start();
  await project.consumer(on(pair.first.url('app')));
  await project.publish('b');
  await project.untilNotes(['a', 'b']);
});

test.each(['destination', 'source'])(
  'a failover that loses commits of the %s is reported, and can be repaired',
  async (role) => {
    const pair = await newPair();
    const { project } = await inProduction({ [role]: pair.url('app') });
    await project.startSource();
    const web = await project.web();
    await project.untilCopied();
    await runTasks('spot check');
    // Otherwise, a promoted source would repeat the first copy, which repairs the rows. The write flushes the source's own commits.
    await eventually(async () =>
      expect(await query(project.source, 'select walk from ingestion.attached_tables')).toEqual([{ walk: null }]),
    );
    await query(project.source, 'create schema flushed');
    await pair.stopReplication();
    await query(project.source, 'update items set price = 1');
    await project.untilCopied();
    await project.untilRows('ingestion_log.attempts', 7);
    await eventually(async () => expect((await web.ask('/v0/balance')).body).toMatchObject({ quiet: true }));
    await pair.failOver();

    await project.publish('b');
    await project.untilNotes(['a', 'b']);
    await runTasks('lost commits', 'spot check', 'verify');
    await untilReported(web, '"code":"differences"');
    expect((await overviewOf(web)).includes('has lost acknowledged messages')).toBe(role === 'destination');
    expect(await project.verify({ repair: true })).toMatchObject({ code: 0 });
    await project.untilCopied();
  },
);

test('changes in a purged queue are reported without waiting for the daily comparison, but not while they are queued', async () => {
  const { project, consumer } = await inProduction();
  await project.startSource();
  const web = await project.web();
  await project.untilCopied();
  await consumer.stop();
  await query(project.source, 'update items set price = 1 where id = 2');
  await eventually(async () => expect(await query(project.source, 'table ingestion.changes_public_items')).toEqual([]));
  await runTasks('spot check', 'spot check');
  expect(await query(project.destination, 'select doubted_at from ingestion.spot_checks')).toEqual([
    { doubted_at: null },
  ]);

  await withChannel(project.vhost.url, (channel) => channel.purgeQueue('lane_copies'));
  expect(await messagesIn(project.vhost.url, 'lane_copies')).toBe(0);
  await project.consumer();
  await runTasks('spot check', 'verify');
  await untilReported(web, '"code":"differences"');
});

test('a new broker is reported until an operator is done, and accepted requests still run', async () => {
  const { project, consumer } = await inProduction();
  const first = await project.web();
  await consumer.stop();
  await first.ask('/notes', { text: 'b' });
  await first.stop();
  await query(
    project.destination,
    `update ingestion.messages set due_at = due_at - interval '1 hour' where state = 'waiting'`,
  );

  project.env.RABBITMQ_URL = (await newVhost()).url;
  await project.consumer();
  const web = await project.web();
  await runTasks('sweeper');
  await project.untilNotes(['a', 'b']);
  await untilReported(web, 'the broker is new');
  expect(messagesOf(await complaints(project.env, 'destination database', project.config.kinds))).toContain(
    'the broker is new',
  );
  expect(await recovery(project, 'done')).toContain('no longer reported');
  await runTasks('pairing');
  await eventually(async () => expect(await overviewOf(web)).not.toContain('data_lost'));
});
