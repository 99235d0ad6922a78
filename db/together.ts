import type pg from 'pg';

/** A statement whose result is only its number of rows, unless it has `onData` or `onRow`. */
export interface Statement {
  /** A statement with a name is planned once for each connection. Do not use the same name with `client.query`. */
  name?: string;
  text: string;
  values?: (string | Buffer)[];
  /** The input of `copy ... from stdin`. It is a function so that the statement does not keep the buffer, which would cause full garbage collections. */
  data?: () => Buffer;
  /** Receives the output of `copy ... to stdout`, message by message. The driver reuses the memory afterwards. */
  onData?: (data: Buffer) => void;
  /** Receives each row of the result, with its values as strings. It must not throw. */
  onRow?: (values: (string | null)[]) => void;
}

/** The names of the statements that each connection has prepared. */
const preparedOn = new WeakMap<pg.ClientBase, Set<string>>();

/**
 * Runs statements in one round trip, and resolves with the number of rows that each has changed or found. Without `begin`, they are committed
 * together. With it, the caller has to commit or roll back. If one fails, the server skips the rest, so nothing runs after a failed `begin`.
 *
 * The driver's pipeline mode would run the rest, and it does not support COPY. The package `pg-copy-streams` throws an uncaught error if the
 * server answers after a timeout.
 */
export async function runTogether(client: pg.ClientBase, statements: readonly Statement[]): Promise<number[]> {
  const prepared = preparedOn.get(client) ?? new Set();
  const counts: number[] = [];
  // The driver assigns a function to each query, and V8 allocates that function in the old generation. So the query stays in memory until the
  // next full garbage collection. If it kept the statements, every minor collection would have to copy their rows and messages.
  const pending = [...statements];
  const inputs = statements.map(({ data }) => data?.());
  await new Promise<void>((resolve, reject) => {
    let failure: Error | undefined;
    const query = {
      // The driver replaces this function, to start and stop its timeout.
      callback: (error?: Error) => (error ? reject(error) : resolve()),
      submit: (connection: pg.Connection) => {
        connection.stream.cork();
        try {
          for (const statement of pending) send(connection as CopyConnection, statement, inputs.shift(), prepared);
          connection.sync();
        } finally {
          connection.stream.uncork();
        }
      },
      handleCopyInResponse: () => undefined,
      handleCopyData: ({ chunk }: { chunk: Buffer }) => {
        try {
          pending[0]?.onData?.(chunk);
        } catch (error) {
          // Throwing into the driver would crash the process.
          failure ??= error as Error;
        }
      },
      handleDataRow: ({ fields }: { fields: (string | null)[] }) => pending[0]?.onRow?.(fields),
      handleCommandComplete: ({ text }: { text: string }) => {
        pending.shift();
        counts.push(Number(/\d+$/.exec(text)?.[0] ?? 0));
      },
      handleReadyForQuery: () => query.callback(failure),
      handleError: (error: Error) => query.callback(error),
    };
    client.query(query);
  });
  for (const { name } of statements) if (name !== undefined) prepared.add(name);
  preparedOn.set(client, prepared);
  return counts;
}

function send(
  connection: CopyConnection,
  statement: Statement,
  input: Buffer | undefined,
  prepared: ReadonlySet<string>,
): void {
  const { name = '', text, values = [] } = statement;
  if (!prepared.has(name)) {
    // A failed round trip may have prepared the statement already, so we close it first.
    if (name !== '') connection.close({ type: 'S', name }, true);
    connection.parse({ name, text, types: [] }, true);
  }
  connection.bind({ statement: name, values }, true);
  connection.execute({}, true);
  if (input === undefined || !connection.stream.writable) return;
  // We write the CopyData message ourselves, because the driver would copy the input to prepend this header.
  const header = Buffer.from('d\0\0\0\0');
  header.writeInt32BE(4 + input.length, 1);
  connection.stream.write(header);
  connection.stream.write(input);
  connection.endCopyFrom();
}

interface CopyConnection extends pg.Connection {
  endCopyFrom: () => void;
}
