import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { Registry } from 'prom-client';
import { onTestFinished } from 'vitest';
import { createTasks } from '../../runtime/tasks.ts';
import { planAttach } from '../capture/attach.ts';
import { planMigration } from '../capture/migrations/plan.ts';
import { runPlan } from '../capture/steps.ts';
import { createPool, withClient } from '../../db/pool.ts';
import { createSourcePool } from '../capture/pool.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { copyOf, type SourceTables } from '../../messages/source-table.ts';
import { configuredTablesOf, kindsOfPatterns } from '../../messages/table-patterns.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { postgresUrl } from '../../test/harness/context.ts';
import { queryOnce } from '../../test/harness/databases.ts';
import { createVhost, drain, installedBroker } from '../../test/harness/vhosts.ts';
import { createApp } from '../../apis/source/app.ts';
import { attachedSource } from '../../apis/source/attached.ts';
import { backlogTask } from './backlog.ts';
import { createSourceDatabase } from '../../apis/source/database.ts';
import { createPublishing, createSourceMetrics } from '../../apis/source/publishing.ts';

const logger = pino({ level: 'silent' });
const system = 'shop';

interface Body {
  type: string;
  message_id: string;
  origin: { table?: string };
  key?: Record<string, string>;
  data?: Record<string, unknown>;
  deleted?: string;
  refused?: string;
  refused_by_source?: string;
}

/**
 * A database whose `tables` are copied with the given columns by sources that run in this process. `options` are those of `create database`.
 * Everything is removed after the test.
 */
export async function createAttached(sql: string, tables: Record<string, string[]>, options = '') {
  const name = `test_${randomUUID().replaceAll('-', '')}`;
  const broker = installedBroker();
  const [vhost] = await Promise.all([
    createVhost(broker),
    queryOnce(postgresUrl(), `create database ${name} ${options}`),
  ]);
  const url = Object.assign(new URL(postgresUrl()), { pathname: `/${name}` }).href;
  const application = createPool(url, { name: 'application', logger });
  const stops = new Set<() => Promise<void>>();
  onTestFinished(async () => {
    for (const stop of stops) await stop();
    await Promise.all([application.end(), vhost.delete()]);
    await queryOnce(postgresUrl(), `drop database ${name} with (force)`);
  });
  await application.query(sql);
  const attach = (...names: string[]) =>
    withClient(application, async (client) => {
      await runPlan(client, await planMigration(client));
      await runPlan(client, await planAttach(client, names));
    });
  const given = Object.entries(tables).map(([table, columns]) => ({
    ...{ table, kind: copyOf({ columns })(table), deletes: 'follow' as const, columns },
  }));
  const laneNames = new Set<string>();

  /** `tables` replaces the given ones with those of a config. */
  async function start({
    isContinuous = true,
    pageSize = 500,
    migrates = true,
    tables = undefined as SourceTables | undefined,
    decisions = {},
  } = {}) {
    const configured = tables ? configuredTablesOf(tables) : { tables: given };
    const kinds = kindsOf(...configured.tables.map(({ kind }) => kind), ...kindsOfPatterns(system, configured));
    const lanes = lanesOf(kinds);
    for (const lane of lanes.all.keys()) laneNames.add(lane);
    const pool = createSourcePool(url, { name: system, logger });
    const registry = new Registry();
    const context = { system, pool, lanes, pageSize, migrates, logger };
    const source = attachedSource(context, { ...configured, ...decisions }, kinds);
    const publishing = createPublishing(source, {
      ...context,
      outageLimit: 180_000,
      metrics: createSourceMetrics(registry),
      rabbitmq: brokerOf({
        ...{ RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl },
        ...{ RABBITMQ_HEARTBEAT: 30, RABBITMQ_PREFIX: '', QUEUE_MEMBERS: 1 },
      }),
    });
    const database = createSourceDatabase(context, source);
    const services = { ...context, ...source, database, publishing, registry };
    const app = await createApp(services);
    const tasks = createTasks(services.logger);
    await Promise.all([database.prepare(tasks.signal), publishing.connect()]);
    tasks.start(backlogTask({ ...services, isContinuous }));
    const running = isContinuous ? [publishing.publishContinuously({ ...source, interval: 50 }, tasks.signal)] : [];
    const stop = async () => {
      stops.delete(stop);
      await tasks.stop();
      await Promise.all([publishing.stop(10_000), ...running, app.close()]);
      await Promise.all([publishing.disconnect(), pool.end()]);
    };
    stops.add(stop);
    const call = async (method: 'GET' | 'POST', path: string, payload?: object) => {
      const answer = await app.inject({ method, url: path, ...(payload && { payload }) });
      return { status: answer.statusCode, body: answer.json<Record<string, unknown>>() };
    };
    return {
      ...{ stop, call },
      state: async () => (await call('GET', '/v0/process')).body,
      run: async () => (await call('POST', '/v0/process/run?wait=true')).body,
      metrics: () => registry.metrics(),
    };
  }

  const bodies: Body[] = [];
  /** Everything that has been published so far. */
  const published = async () => {
    for (const lane of laneNames)
      for (const { content, properties } of await drain(
        vhost.url,
        lane === 'primary' ? 'primary_queue' : `lane_${lane}`,
      ))
        for (const body of [JSON.parse(content.toString()) as Body | Body[]].flat())
          bodies.push({ ...body, type: properties.type as string });
    return bodies;
  };
  /** The latest message of each row of a table, by its key. */
  const rowsOf = async (table: string): Promise<Record<string, Body>> => {
    const own = (await published()).filter(({ origin }) => origin.table === `public.${table}`);
    return Object.fromEntries(own.map((body) => [Object.values(body.key ?? {}).join(), body]));
  };
  return { url, vhost, application, sql: (text: string) => application.query(text), attach, start, published, rowsOf };
}
