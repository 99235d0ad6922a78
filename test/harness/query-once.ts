import pg from 'pg';

/** Statements that may change a session, or look at the server's sessions and statistics. */
const NEEDS_NEW_SESSION = /^(?!\s*(select|table)\b)|;|\bpg_|set_config|current_setting/i;

let polls = 0;
const idle = new Map<string, pg.Client>();

/** Runs one statement on a connection of its own, and resolves with its rows. */
export async function queryOnce<Row extends pg.QueryResultRow>(
  url: string,
  text: string,
  values: unknown[] = [],
): Promise<Row[]> {
  const isPlain = !NEEDS_NEW_SESSION.test(text);
  if (!isPlain) await closeIdle();
  const kept = isPlain ? idle.get(url) : undefined;
  if (kept) idle.delete(url);
  const client = kept ?? (await connect(url));
  try {
    const { rows } = await client.query<Row>(text, values);
    if (isPlain && polls > 0 && !idle.has(url)) idle.set(url, client);
    return rows;
  } finally {
    if (idle.get(url) !== client) await client.end();
  }
}

/** While `poll` runs, plain reads reuse their connections, because opening one costs twenty times as much as a read. */
export async function reusingConnections<T>(poll: () => Promise<T>): Promise<T> {
  polls += 1;
  try {
    return await poll();
  } finally {
    polls -= 1;
    await closeIdle();
  }
}

async function connect(url: string): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: url });
  // If the server exits, a running query rejects.
  client.on('error', () => idle.get(url) === client && idle.delete(url));
  await client.connect();
  return client;
}

async function closeIdle(): Promise<void> {
  const clients = [...idle.values()];
  idle.clear();
  await Promise.all(clients.map((client) => client.end()));
}
