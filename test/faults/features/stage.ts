import { execFile } from 'node:child_process';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import pLimit from 'p-limit';
import pg from 'pg';
import { inject, onTestFinished } from 'vitest';
import { nodeProgram } from '../../../local/services/node-program.ts';
import { createDatabase } from '../../harness/databases.ts';
import { logIn } from '../../harness/desk-login.ts';
import { privatePostgres, privateRabbitmq, type PrivateServer } from '../../harness/private-services.ts';
import type { OurProcess } from '../../harness/processes.ts';
import { allOrFirstError } from '../../harness/servers.ts';
import { call, createSystem } from '../../harness/system.ts';
import { startTcpProxy, through } from '../../harness/tcp-proxy.ts';
import { type RunningBroker, withChannel } from '../../harness/vhosts.ts';
import type { Pause } from '../checker/history.ts';
import { isWhole } from '../form.ts';
import { queueOf } from './kinds.ts';
import { type KindPlan, TIMES } from './options.ts';

const SETTINGS = {
  LEASE_TIME: `${TIMES.lease}ms`,
  HANDLER_TIMEOUT: `${TIMES.handlerTimeout}ms`,
  OUTAGE_HOLD: `${TIMES.outageHold}ms`,
  STORE_TIMEOUT: '5m',
  SWEEP_INTERVAL: '1s',
  SWEEP_OVERDUE: '5s',
  DESK_SESSION_TTL: '1h',
  // With this, the broker drops a frozen consumer. On a busy machine, it would also drop the others.
  ...(isWhole && { RABBITMQ_HEARTBEAT: '3' }),
};

const ITEMS = `create table items (tenant text, name text, revision serial, behavior text not null default 'succeeds', primary key (tenant, name))`;

/** Starts `ingestion.config.ts` with two consumers, a source and a web process, on servers that may be killed. All end with the test. */
export async function startStage({ serverDir }: RunningBroker, kinds: readonly KindPlan[]) {
  const [destination, rabbitmq, sourceDatabase, attemptLog, reports] = await allOrFirstError([
    privatePostgres(['destination']),
    privateRabbitmq(serverDir),
    createDatabase(),
    createDatabase(),
    mkdtemp(join(inject('services').folder, 'reports-')),
  ] as const);
  const urls = {
    rabbitmq: rabbitmq.url,
    management: rabbitmq.managementUrl,
    redis: '',
    sources: [sourceDatabase.url],
    endput: destination.url('destination'),
    attemptLog: attemptLog.url,
  };
  const proxies = await Promise.all([startTcpProxy(rabbitmq.port), startTcpProxy(destination.port)]);
  const pools = {
    source: poolOf(sourceDatabase.url),
    destination: poolOf(urls.endput),
    attemptLog: poolOf(attemptLog.url),
  };
  const system = createSystem(
    urls,
    { ...SETTINGS, REPORTS: reports, DRAWN_KINDS: JSON.stringify(kinds) },
    'test/faults/features',
  );
  /** Includes those that have ended. */
  const processes: OurProcess[] = [];
  const logs = () => processes.flatMap(({ logLines }) => logLines()).join('\n');
  onTestFinished(async () => {
    await writeFile(join(reports, 'processes.log'), logs());
    await system.stop();
    await Promise.all([...Object.values(pools).map((pool) => pool.end()), ...proxies.map((proxy) => proxy.close())]);
    await Promise.all([destination.remove(), rabbitmq.remove(), sourceDatabase.drop(), attemptLog.drop()]);
  });

  await pools.source.query(ITEMS);
  await promisify(execFile)(process.execPath, [...(await nodeProgram('attach')), sourceDatabase.url, 'public.items']);
  await withChannel(urls.rabbitmq, async (channel) => {
    for (const { name } of kinds.filter(({ inlet }) => inlet === 'queue'))
      await channel.assertQueue(queueOf(name), { arguments: { 'x-queue-type': 'quorum' } });
  });

  /** `start` gets the port of the first process when it replaces that one. */
  async function run(start: (port: string) => Promise<OurProcess>) {
    const startOn = async (port: string) => {
      const started = await start(port);
      processes.push(started);
      return started;
    };
    const first = await startOn('');
    return { url: first.url, ...breakable(first, () => startOn(String(first.port))) };
  }
  const proxied = {
    RABBITMQ_URL: through(proxies[0], urls.rabbitmq),
    DESTINATION_DATABASE_URL: through(proxies[1], urls.endput),
  };
  const [source, ...consumers] = await Promise.all([
    run((port) => system.startSource(0, { SYSTEM: 'shop', HTTP_PORT: port })),
    run(() => system.startConsumer(proxied)),
    run(() => system.startConsumer()),
  ]);
  const web = await run((port) =>
    system.startStorefront({ SOURCE_API_URLS: `shop=${source.url}`, WEB_HTTP_PORT: port }),
  );
  const { token } = await logIn(web);

  return {
    urls,
    reports,
    pools,
    proxies,
    processes,
    logs,
    source,
    consumers,
    web,
    destination: breakable(destination, () => destination.start().then(() => destination)),
    rabbitmq: breakable(rabbitmq, () => rabbitmq.start().then(() => rabbitmq)),
    pauses: [] as Pause[],
    /** Sends a request as an operator. Rejects unless it succeeds. */
    desk: async <Body>(method: 'GET' | 'POST', path: string, request?: object): Promise<Body> => {
      const { status, body } = await call(web, method, path, request, token);
      if (status >= 300) throw new Error(`${method} ${path}: ${status} ${JSON.stringify(body)}`);
      return body as Body;
    },
  };
}
export type Stage = Awaited<ReturnType<typeof startStage>>;

/** Connections break when their server is killed. */
const poolOf = (connectionString: string) =>
  new pg.Pool({ connectionString, max: 4 })
    .on('error', () => undefined)
    .on('connect', (client) => client.on('error', () => undefined));

/** Injects faults into a process or a server, one at a time. */
function breakable<Target extends Pick<PrivateServer, 'kill' | 'stop' | 'pause' | 'resume'>>(
  target: Target,
  start: () => Promise<Target>,
) {
  const inTurn = pLimit(1);
  return {
    restart: (how: 'kill' | 'stop', meanwhile?: () => Promise<void>) =>
      inTurn(async () => {
        await target[how]();
        await meanwhile?.();
        return (target = await start());
      }),
    freeze: (milliseconds: number) =>
      inTurn(async () => {
        target.pause();
        await sleep(milliseconds);
        target.resume();
      }),
  };
}
