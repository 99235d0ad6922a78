import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { eventually } from './eventually.ts';
import { privatePostgres } from './private-services.ts';
import { queryOnce } from './query-once.ts';
import { withSettings } from './server-settings.ts';
import { startTcpProxy, through } from './tcp-proxy.ts';

/** For a server of `privatePostgres` with the grant `postgres`. */
export const asSuperuser = (url: string, text: string) => queryOnce(withSettings(url, { role: 'postgres' }), text);

type Server = Awaited<ReturnType<typeof privatePostgres>>;
const ask = (server: Server, text: string) => asSuperuser(server.url('postgres'), text);
const until = (server: Server, condition: string) =>
  eventually(async () => expect(await ask(server, `select where ${condition}`), condition).toHaveLength(1));

async function configure(server: Server, name: string, value: string): Promise<void> {
  await ask(server, `alter system set ${name} = '${value}'`);
  await ask(server, 'select pg_reload_conf()');
  await until(server, `current_setting('${name}') = '${value}'`);
}

/** Starts a primary and an asynchronous standby, behind a proxy that stands for the cluster's host name. */
export async function startPostgresPair(databases: readonly string[]) {
  const first = await privatePostgres(databases, ['postgres']);
  await ask(first, 'alter role ingestion replication');
  await configure(first, 'wal_keep_size', '1GB');
  await first.stop();
  const second = await privatePostgres([], [], async (folder) => {
    await promisify(execFile)('cp', ['-a', first.folder, folder]);
    await writeFile(join(folder, 'data', 'standby.signal'), '');
  });
  await first.start();
  await configure(second, 'wal_retrieve_retry_interval', '100ms');
  await configure(second, 'primary_conninfo', first.url('postgres'));
  const proxy = await startTcpProxy(first.port);
  let primary = first;

  async function stopReplication(): Promise<void> {
    const [position] = await ask(first, 'select pg_current_wal_flush_lsn() as lsn');
    await until(second, `pg_last_wal_replay_lsn() >= '${String(position?.lsn)}'`);
    await configure(second, 'primary_conninfo', '');
    await until(second, 'not exists (select from pg_stat_wal_receiver)');
  }
  const promote = () => ask(second, 'select pg_promote()');
  async function changePrimary(): Promise<void> {
    await promote();
    proxy.redirect((primary = second).port);
  }

  return {
    first,
    second,
    port: proxy.port,
    url: (database: string) => through(proxy, first.url(database)),
    primary: () => primary,
    /** The standby gets the commits so far, and no later ones. */
    stopReplication,
    /** Makes the standby an independent copy. */
    promote,
    /** Loses nothing. The old primary stays up read-only, and keeps its idle connections. Only the first call has an effect. */
    async switchOver(): Promise<void> {
      if (primary === second) return;
      await configure(first, 'default_transaction_read_only', 'on');
      const busy = `backend_type = 'client backend' and xact_start is not null and pid <> pg_backend_pid()`;
      await ask(first, `select pg_terminate_backend(pid, 60000) from pg_stat_activity where ${busy}`);
      await stopReplication();
      await changePrimary();
    },
    failOver: () => first.kill().then(changePrimary),
    remove: () => Promise.all([proxy.close(), first.remove(), second.remove()]).then(() => undefined),
  };
}
