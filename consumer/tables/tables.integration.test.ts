import { randomUUID } from 'node:crypto';
import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { probeTable, statementsOf } from '../../db/destination/probes.ts';
import { withClient } from '../../db/pool.ts';
import { defineKind } from '../../messages/define-kind.ts';
import type { TableKind } from '../../messages/message-kind.ts';
import { ALL_SINKS } from '../../tables/copy/write.ts';
import { deliveryOf } from '../../test/harness/deliveries.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { runTask } from '../../test/harness/tasks.ts';
import { noteMessage, openPipelines } from '../pipeline/pipeline.fixture.ts';

const { pool, startPipeline } = await openPipelines();

const kindOf = (table: string): TableKind =>
  defineKind({
    ...{ name: table, table, columns: ['n'], lane: 'primary' },
    data: Type.Object({}),
    title: () => table,
    handle: () => ({ n: 1 }),
  });

/** Runs a lane that has notes and this kind. Blocked tables are probed and tickets come back whenever the test reads the states. */
function start(kind: TableKind) {
  const pipeline = startPipeline({ isConfirming: true, others: [kind] });
  onTestFinished(async () => {
    pipeline.close();
    await pipeline.ended;
  });
  return {
    tables: pipeline.tables,
    /** Delivers a note and a message of the kind together. Returns a function that reads their states. */
    send: () => {
      const [note, own] = [noteMessage('a'), { message_id: randomUUID(), data: {} }];
      pipeline.deliver(deliveryOf(note), deliveryOf(own, { type: kind.name }));
      return async () => {
        await runTask(pipeline.tables.task);
        const tickets = pipeline.published.splice(0).filter(({ type }) => type === 'ticket');
        pipeline.deliver(...tickets.map(({ body, type, userId }) => deliveryOf(body, { type, userId })));
        const text = `select state || ' ' || attempt as state from messages where message_id = any ($1) order by kind <> 'note'`;
        const { rows } = await pool.query<{ state: string }>(text, [[note.message_id, own.message_id]]);
        return rows.map(({ state }) => state);
      };
    },
  };
}

test.each([
  [
    'revoked',
    'revoke insert on revoked from current_user',
    'grant insert on revoked to current_user',
    /run: grant .* on table public\.revoked to/,
  ],
  [
    'dropped',
    'drop table dropped',
    'create table dropped (message_id uuid, n int)',
    /create or restore public\.dropped/,
  ],
  [
    'audited',
    `create function audit() returns trigger language plpgsql as 'begin insert into public.trail values (1); return new; end';
     create trigger audit before insert on audited for each row execute function audit()`,
    'create table public.trail (n int)',
    /"public.trail" does not exist\): check the triggers/,
  ],
])(
  'trouble with table %s stops only its kind, uses up no attempt, and names its remedy',
  async (table, damage, repair, remedy) => {
    await pool.query(`create table public.${table} (message_id uuid, n int); ${damage}`);
    const { tables, send } = start(kindOf(table));
    const sent = [];
    // The first message finds the trouble, and the second one arrives while it is known.
    for (let n = 0; n < 2; n += 1) {
      const states = send();
      await eventually(async () => expect(await states()).toEqual(['stored 1', 'waiting 0']));
      sent.push(states);
    }
    expect(tables.notReady()).toMatch(remedy);
    expect(tables.holds().get('primary')).toMatchObject({ service: `table public.${table}` });

    await pool.query(repair);
    for (const states of sent) await eventually(async () => expect(await states()).toEqual(['stored 1', 'stored 1']));
    expect(tables.notReady()).toBeUndefined();
    expect((await pool.query(`select from ${table}`)).rowCount).toBe(2);
  },
);

test('the probes find what only changed and deleted rows need, which does not stop new ones', async () => {
  await pool.query(
    'create table public.events (message_id uuid, n int); revoke update, delete on events from current_user',
  );
  const kind = kindOf('events');
  const attached = [{ table: 'public.events', kind, deletes: 'follow' as const, columns: undefined }];
  const probes = statementsOf(ALL_SINKS, kind, attached).map((how) =>
    withClient(pool, (client) => probeTable(client, ALL_SINKS, kind, how)),
  );
  const denied = expect.stringMatching(/permission denied for table events.*run: grant/) as string;
  expect(await Promise.all(probes)).toEqual([undefined, denied, denied]);

  const { tables, send } = start(kind);
  await tables.check([kind], attached);
  const states = send();
  await eventually(async () => expect(await states()).toEqual(['stored 1', 'stored 1']));
  expect(tables.notReady()).toBeUndefined();
});

test('a consumer is not ready from the start if a kind with a key names a view that MERGE cannot write', async () => {
  await pool.query(`
    create table public.levels (message_id uuid, n int); create view public.latest as select distinct * from levels;
    create rule redirect as on insert to latest do instead insert into levels values (new.*)`);
  const kind = { ...kindOf('latest'), key: ['n'] };
  const { tables } = start(kind);
  await tables.check([kind], []);
  expect(tables.notReady()).toMatch(/^cannot store messages of kind latest \(.*\): name a table without rules/);
});
