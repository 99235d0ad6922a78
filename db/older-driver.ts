// The light edition uses the application's copy of node-postgres, which may be as old as 8.16.
import type pg from 'pg';

/** Adds what we need from later versions to a new client. Does nothing if the driver is recent. */
export function adaptOlderDriver(client: pg.Client): void {
  if (Reflect.has(client, 'getTransactionStatus')) return;
  const { connection } = client;
  let status: string | null = null;
  // This listener has to come before the driver's, which submits the next query.
  connection.on('readyForQuery', (message: { status: string }) => (status = message.status));
  Object.assign(client, { getTransactionStatus: () => status });
  if (!Reflect.has(client, '_queryQueue')) Reflect.set(client, '_queryQueue', Reflect.get(client, 'queryQueue'));

  // If a parameter cannot be serialized, some versions send no Sync, so the connection would never answer again.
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
