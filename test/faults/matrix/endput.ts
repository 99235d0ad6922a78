import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { eventually, LONGEST_WAIT } from '../../harness/eventually.ts';
import { untilNotReady } from '../consumer-says.ts';
import type { Fault } from '../fault.ts';
import { isWhole } from '../form.ts';
import type { Running } from '../running.ts';

/** The duration of the faults in milliseconds. Longer than OUTAGE_HOLD. */
const WHILE = isWhole ? 20_000 : 7_000;

const END_CONSUMERS_CONNECTIONS = `select pg_terminate_backend(pid) from pg_stat_activity where application_name like 'consumer (%'`;

const SEES = 'Orders wait, and no attempt is spent. `/health/ready` says why.';

/** The destination responds, but slowly or with errors. */
export const ENDPUT: readonly Fault[] = [
  {
    name: 'the destination database takes 2 s to respond',
    sees: 'Everything continues, but slowly. No attempt is spent.',
    proxied: true,
    async inflict(running) {
      const { endput } = running.network();
      endput.delay((direction) => (direction === 'down' ? 2_000 : 0));
      await sleep(WHILE * 2);
      endput.delay(() => 0);
    },
  },
  {
    name: 'the destination database is read-only',
    sees: SEES,
    async inflict(running) {
      await onDestination(running, async (client) => {
        const endput = `alter database ${client.database ?? ''}`;
        // The setting only affects new connections.
        await client.query(`${endput} set default_transaction_read_only = on`);
        await client.query(END_CONSUMERS_CONNECTIONS);
        await untilNotReady(running, /^destination.*read-only/);
        await sleep(WHILE);
        await client.query(`${endput} reset default_transaction_read_only`);
        await client.query(END_CONSUMERS_CONNECTIONS);
      });
    },
  },
  {
    name: 'the destination database has no free connections',
    sees: SEES,
    async inflict(running) {
      const taken: pg.Client[] = [];
      try {
        // Closes the consumers' connections and takes their slots before they can reconnect.
        await onDestination(running, async (client) => {
          for (const until = Date.now() + WHILE; Date.now() < until;) {
            const connection = newClient(running);
            await connection.connect().then(
              () => taken.push(connection),
              () => undefined,
            );
            await client.query(END_CONSUMERS_CONNECTIONS);
          }
        });
        await untilNotReady(running, /^destination.*(terminating connection|connection slots|too many clients)/);
      } finally {
        await Promise.all(taken.map((connection) => connection.end()));
      }
    },
  },
  {
    name: 'the destination database is out of disk space (SQLSTATE 53100)',
    sees: SEES,
    tried: { short: true },
    async inflict(running) {
      await onDestination(running, async (client) => {
        await client.query(`
          create function no_space() returns trigger language plpgsql as
          $$ begin raise exception 'could not extend file: No space left on device' using errcode = '53100'; end $$`);
        for (const table of ['orders', 'messages', 'message_bodies']) {
          await client.query(`create trigger no_space before insert or update on ${table} execute function no_space()`);
        }
        await running.addWork();
        await untilNotReady(running, /^destination.*No space left/);
        await sleep(WHILE);
        await client.query('drop function no_space cascade');
      });
    },
  },
  {
    name: 'the destination database aborts transactions to resolve deadlocks',
    sees: 'Nothing. The batch is settled again at once.',
    tried: { short: true },
    async inflict(running) {
      await onDestination(running, async (client) => {
        // The session that waits this long first detects the deadlock and is aborted. For the consumers, it is 1 s.
        await client.query(`set deadlock_timeout = '3s'`);
        let own = 0;
        for (const until = Date.now() + LONGEST_WAIT; (await deadlocks(client)) <= own;) {
          if (Date.now() > until) throw new Error('no transaction of a consumer was aborted because of a deadlock');
          if (running.progress.settled() >= running.rows) await running.addWork(50);
          if (await lockAgainstTheOrder(client)) own += 1;
        }
      });
    },
  },
  {
    name: 'a batch contains rows that the destination database rejects',
    sees: 'Each of these rows is dead-lettered with reason `refused_by_endput`. The rest of the batch is stored.',
    rows: [
      ['too dear', '10000000000000', true],
      ['too dear as well', '99999999999999.99', true],
    ],
    async inflict(running) {
      await eventually(async () => {
        const refused = await running.endput(`select from messages where reason = 'refused_by_endput'`);
        if (refused.length !== 2) throw new Error(`${refused.length} rows are refused`);
      });
    },
  },
];

const newClient = ({ urls }: Running) => {
  const client = new pg.Client({ connectionString: urls.endput });
  client.on('error', () => undefined);
  return client;
};

async function onDestination(running: Running, use: (client: pg.Client) => Promise<void>): Promise<void> {
  const client = newClient(running);
  await client.connect();
  try {
    await use(client);
  } finally {
    await client.end();
  }
}

async function deadlocks(client: pg.Client): Promise<number> {
  const { rows } = await client.query<{ n: number }>(
    'select deadlocks::int as n from pg_stat_database where datname = current_database()',
  );
  return rows[0]?.n ?? 0;
}

/** Locks waiting messages in descending order, while consumers lock them in ascending order. Resolves with true if this was aborted. */
async function lockAgainstTheOrder(client: pg.Client): Promise<boolean> {
  const { rows } = await client.query<{ id: string }>(
    `select message_id as id from messages where state = 'waiting' order by message_id desc limit 200`,
  );
  await client.query('begin');
  try {
    for (const { id } of rows) await client.query('select from messages where message_id = $1 for update', [id]);
    return false;
  } catch (error) {
    if (error instanceof pg.DatabaseError && error.code === '40P01') return true;
    throw error;
  } finally {
    await client.query('rollback');
  }
}
