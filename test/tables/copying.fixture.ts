import { pino } from 'pino';
import { expect, onTestFinished } from 'vitest';
import { defineConfig, type SourceTable, startConsumer, startSource, startWeb, verify } from '../../index.ts';
import { withClient } from '../../db/pool.ts';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createApplicationPool, createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK, OPERATOR } from '../harness/secret.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

async function attach(url: string, table: string): Promise<void> {
  const pool = createApplicationPool({ connectionString: url });
  await withClient(pool, async (client) => runPlan(client, await planAttach(client, [table]))).finally(() =>
    pool.end(),
  );
}

/** Publishes the tables that `sql.source` creates, or only `table`, with a source and two consumers inside the worker. */
export async function startCopying(entry: SourceTable, sql: { source: string; destination?: string }, table?: string) {
  const [app, copy, vhost] = await Promise.all([createDatabase(), createDestination(), createVhost(installedBroker())]);
  onTestFinished(async () => {
    await Promise.all([vhost.delete(), app.drop(), copy.drop()]);
  });
  const inSource = (text: string) => queryOnce(app.url, text);
  const inDestination = (text: string) => queryOnce(copy.url, text);
  await Promise.all([inSource(sql.source), inDestination(sql.destination ?? '')]);
  if (table) await attach(app.url, table);
  const config = defineConfig({
    sources: { app: { url: app.url, tables: { [table ?? 'public.*']: entry } } },
    keep: { stored: '30d' },
  });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl },
    ...{ DESTINATION_DATABASE_URL: copy.url, ATTEMPT_LOG_URL: copy.url, RETRY_DELAYS: '1s' },
    ...OPEN_DESK,
    ...{ STOP_TIMEOUT: '60s', HTTP_PORT: '0', WEB_HTTP_PORT: '0', CONSUMER_HTTP_PORT: '0' },
  };
  const optionsOf = (name: string, more = {}) => ({
    env: { ...env, ...more },
    logger: pino({}, createServiceLog(name)),
  });
  const stopLater = <Service extends { stop(): Promise<void> }>(service: Service) => {
    onTestFinished(() => service.stop());
    return service;
  };
  for (const name of ['consumer 1', 'consumer 2']) stopLater(await startConsumer(config, optionsOf(name)));
  const source = stopLater(await startSource(config, 'app', optionsOf('source')));
  const apis = { SOURCE_API_URLS: `app=${source.url}` };
  return {
    destinationUrl: copy.url,
    inSource,
    inDestination,
    verify: (options = {}) => verify({ ...env, ...apis }, config, options),
    /** Resolves with a function that asks its API as an operator. */
    startWeb: async () => {
      const { url } = stopLater(await startWeb(config, optionsOf('web', apis)));
      const headers: Record<string, string> = { 'content-type': 'application/json' };
      const ask = async (path: string, body?: object) => {
        const response = await fetch(url + path, {
          headers,
          ...(body && { method: 'POST', body: JSON.stringify(body) }),
        });
        return (await response.json()) as Record<string, unknown>;
      };
      headers.authorization = `Bearer ${String((await ask('/v0/login', OPERATOR)).token)}`;
      return ask;
    },
    /** Waits until each table has the same rows in both databases, and one stored message for each. */
    expectEqual: (...tables: string[]) =>
      eventually(async () => {
        for (const table of tables) {
          const text = `select left(r, 60) as start, md5(r) from (select t::text as r from ${table} t offset 0) t order by 2`;
          const rows = await inSource(text);
          const messages = `select state, error_message from ingestion.messages where kind = '${table}' and state <> 'deleted'`;
          expect(await inDestination(messages), table).toEqual(
            rows.map(() => ({ state: 'stored', error_message: null })),
          );
          expect(await inDestination(text), table).toEqual(rows);
        }
      }),
  };
}
