// The light edition uses the application's copy of node-postgres, which may be as old as 8.16.
import type pg from 'pg';

/** Adds what we need from later versions to a new client. These features came with different versions, so each has its own check. */
export function adaptOlderDriver(client: pg.Client): void {
  const { connection } = client;
  if (!Reflect.has(client, 'getTransactionStatus')) {
    let status: string | null = null;
    // This listener has to come before the driver's, which submits the next query.
    connection.on('readyForQuery', (message: { status: string }) => (status = message.status));
    Object.assign(client, { getTransactionStatus: () => status });
  }
  if (!Reflect.has(client, '_queryQueue')) Reflect.set(client, '_queryQueue', Reflect.get(client, 'queryQueue'));

  // If a parameter cannot be serialized, versions before 8.22 send no Sync, so the connection would never answer again. No feature
  // reveals that, so we add a Sync whenever the driver has sent none.
  const [bind, sync] = [connection.bind.bind(connection), connection.sync.bind(connection)];
  let lacksSync = false;
  connection.sync = () => {
    lacksSync = false;
    sync();
  };
  connection.bind = (...parameters) => {
    try {
      bind(...parameters);
    } catch (error) {
      lacksSync = true;
      process.nextTick(() => lacksSync && connection.sync());
      throw error;
    }
  };
}
