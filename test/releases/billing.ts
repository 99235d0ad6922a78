import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { nodeProgram } from '../../local/services/node-program.ts';
import { runToEnd } from '../../local/services/process.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { startConsumer, startSource } from '../harness/processes.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';
import { dumpDatabase } from './databases.ts';

const PROJECT = 'examples/own-tables';

/** The empty databases of another application and of its destination, for the project in `examples/own-tables`. */
export async function createBilling() {
  const [vhost, source, destination, attemptLog] = await Promise.all([
    createVhost(installedBroker()),
    createDatabase(),
    createDatabase(),
    createDatabase(),
  ]);
  onTestFinished(async () => {
    await Promise.all([vhost.delete(), source.drop(), destination.drop(), attemptLog.drop()]);
  });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, RETRY_TRANSPORT: 'ttl', BILLING_DATABASE_URL: source.url },
    ...{ DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: attemptLog.url },
  };
  return {
    source: source.url,
    destination: destination.url,
    attach: async () =>
      runToEnd({
        ...{ name: 'attach', file: process.execPath, cwd: join(ROOT, PROJECT) },
        args: [...(await nodeProgram('attach')), source.url, 'public.invoices', 'public.overdue'],
      }),
    start: async () => {
      const processes = await Promise.all([
        startConsumer(env, true, 'consumer', PROJECT),
        startSource({ ...env, SYSTEM: 'billing' }, true, PROJECT),
      ]);
      const stop = async () => {
        await Promise.all(processes.map((child) => child.stop()));
      };
      onTestFinished(stop);
      return { api: processes[1], stop };
    },
  };
}

/** Returns the dumps of an application whose tables have been published and have changed since, and of its destination. */
export async function dumpBilling(): Promise<{ source: string; destination: string }> {
  const { source, destination, attach, start } = await createBilling();
  await queryOnce(
    source,
    `create table invoices (id integer primary key, customer text not null, total numeric(14, 2), paid boolean);
     create table overdue (invoice integer primary key, email text not null, amount numeric(14, 2) not null);
     insert into invoices select n, 'Customer ' || n, n * 10, false from generate_series(1, 4) n;
     insert into overdue values (1, 'ana@example.com', 10)`,
  );
  await attach();
  const send = (invoice: number) =>
    `select ingestion.send('reminder', '{"invoice": ${invoice}, "email": "bo@example.com", "amount": "1.50"}')`;
  await queryOnce(source, send(100));
  const { stop } = await start();
  await eventually(async () => {
    expect(await queryOnce(destination, `select from ingestion.messages where state = 'stored'`)).toHaveLength(6);
    expect(await queryOnce(source, 'select from ingestion.attached_tables where published is null')).toEqual([]);
  });
  await stop();
  await queryOnce(
    source,
    `update invoices set paid = true where id = 2; delete from invoices where id = 3;
     insert into invoices values (5, 'Customer 5', 50, false); ${send(101)}`,
  );
  return { source: await dumpDatabase(source), destination: await dumpDatabase(destination) };
}
