/** Sets up a service's queue with its dead-letter queue, and the command `desk` beside them. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { nodeProgram } from '../../local/services/node-program.ts';
import { withoutSettings } from '../../test/harness/environment.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { OPEN_DESK, OPERATOR } from '../../test/harness/secret.ts';
import { numberOf } from '../groups/stage.ts';
import { call, openSystem, type Services, type System } from '../system.ts';

export const PREFETCH = 1_000;
export const IN_STATE = `select sum(messages)::int as n from (table ingestion.totals union all table ingestion.totals_changes) t where state = $1`;

const SIZE = `select sum(pg_total_relation_size(oid)) from pg_class where relkind = 'r' and relnamespace::regnamespace::text like 'ingestion%'`;

/** Runs `work` in an empty system, whose queue `billing` dead-letters to `billing.dlq`. */
export async function withQueues<T>(services: Services, work: (system: System, channel: ConfirmChannel) => Promise<T>) {
  const system = await openSystem(services, OPEN_DESK);
  try {
    // An error also rejects the next call. Without a listener, it would end the whole run.
    const connection = (await connect(system.urls.rabbitmq, { noDelay: true })).on('error', () => undefined);
    const channel = (await connection.createConfirmChannel()).on('error', () => undefined);
    await channel.prefetch(PREFETCH);
    await channel.assertQueue('billing.dlq');
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    const result = await work(system, channel);
    await connection.close();
    return result;
  } finally {
    await system.close();
  }
}

/** Starts the built command `desk` on `billing.dlq`. As by default, it has everything in one database. */
export async function startDesk(system: System, ...flags: string[]) {
  const { endput } = system.urls;
  const args = ['--take', 'billing.dlq', ...flags];
  const server = await system.start({
    name: 'desk',
    main: 'desk',
    args,
    portName: 'WEB_HTTP_PORT',
    env: { ATTEMPT_LOG_URL: endput },
  });
  const { token } = await call<{ token: string }>(server, 'POST', '/login', OPERATOR);
  const env = { ...withoutSettings(process.env), INGESTION_URL: server.url, INGESTION_TOKEN: token };
  return {
    ...server,
    token,
    post: (path: string, body: object) => call(server, 'POST', path, body, token),
    /** Runs one of our commands against this desk, and resolves with its output. */
    run: async (command: string, ...words: string[]): Promise<string> =>
      (
        await promisify(execFile)(process.execPath, [...(await nodeProgram(command)), ...words], {
          env,
          maxBuffer: Infinity,
        })
      ).stdout,
    /** Like `run`, but drops the output, which may be too long for a string. Resolves with the exit code. */
    async exitCodeOf(command: string, ...words: string[]): Promise<number | null> {
      const args = [...(await nodeProgram(command)), ...words];
      const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'inherit'] });
      await once(child, 'exit');
      return child.exitCode;
    },
    /** Resolves with the bytes of our tables and indexes. */
    async sizeAfter(vacuum: 'vacuum analyze' | 'vacuum full'): Promise<number> {
      await queryOnce(endput, vacuum);
      return numberOf(endput, SIZE);
    },
  };
}
export type Desk = Awaited<ReturnType<typeof startDesk>>;
