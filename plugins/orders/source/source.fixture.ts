import { randomUUID } from 'node:crypto';
import { Redis } from 'ioredis';
import { expect, onTestFinished } from 'vitest';
import { embedSource } from '../../../test/harness/embedded.ts';
import type { OrderMessage } from '../message.ts';
import { redisUrl } from '../../../test/harness/context.ts';
import { createDatabase, queryOnce } from '../../../test/harness/databases.ts';
import { callManagement } from '../../../test/harness/management.ts';
import { type OurService, startSource } from '../../../test/harness/processes.ts';
import { allowVhost } from '../../../test/harness/secret.ts';
import { createVhost, drain, installedBroker } from '../../../test/harness/vhosts.ts';
import { closeGate } from '../../../test/harness/gate.ts';

export interface Answer {
  status: number;
  body: Record<string, unknown>;
}

/** Sends one request. A string or buffer is sent unchanged, anything else as JSON. */
export async function send(
  api: { url: string },
  method: string,
  path: string,
  body?: unknown,
  contentType = 'application/json',
): Promise<Answer> {
  const raw = typeof body === 'string' || Buffer.isBuffer(body) ? new Uint8Array(Buffer.from(body)) : undefined;
  const response = await fetch(`${api.url}${path}`, {
    method,
    ...(body === undefined ? {} : { headers: { 'content-type': contentType }, body: raw ?? JSON.stringify(body) }),
  });
  return { status: response.status, body: (await response.json()) as Record<string, unknown> };
}

interface SourceOptions {
  databaseUrl?: string;
  env?: Record<string, string>;
}

/** Starts a source API inside the test worker, with its own database, virtual host and name. Everything is removed after the test. */
export const startSourceUnderTest = (options: SourceOptions = {}) => openSource(embedSource, options);

/** Does the same with a process, which a test can kill, measure, or query before it is ready. */
export const startSourceProcess = (options: SourceOptions = {}) => openSource(startSource, options);

async function openSource<Service extends OurService>(
  startService: (env: Record<string, string>, waits: boolean) => Promise<Service>,
  options: SourceOptions,
) {
  const system = `system_${randomUUID().replaceAll('-', '').slice(0, 12)}`;
  const broker = installedBroker();
  const vhost = await createVhost(broker);
  const database = options.databaseUrl === undefined ? await createDatabase() : undefined;
  const databaseUrl = options.databaseUrl ?? database?.url ?? '';
  const redis = new Redis(redisUrl());
  const services: OurService[] = [];
  const start = async (env: Record<string, string> = {}, waits = true) => {
    const started = await startService(
      {
        SYSTEM: system,
        SOURCE_DATABASE_URL: databaseUrl,
        REDIS_URL: redisUrl(),
        RABBITMQ_URL: vhost.url,
        RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
        PUBLISH_OUTAGE_LIMIT: '10m',
        RUN_LEASE: '1m',
        ...options.env,
        ...env,
      },
      waits,
    );
    services.push(started);
    return started;
  };
  onTestFinished(async () => {
    await Promise.all(services.map((one) => one.stop()));
    redis.disconnect();
    await vhost.delete();
    await database?.drop();
  });
  const api = await start();
  const taken: OrderMessage[] = [];
  /** A message carries one order, or a list if many are waiting. */
  const take = async () => {
    for (const { content } of await drain(vhost.url, 'primary_queue')) {
      taken.push(...[JSON.parse(content.toString()) as OrderMessage | OrderMessage[]].flat());
    }
    return taken;
  };
  return {
    system,
    api,
    redis,
    rabbitmqUrl: vhost.url,
    databaseUrl,
    startAnother: start,
    sql: <Row extends Record<string, unknown>>(text: string, values: unknown[] = []) =>
      queryOnce<Row>(databaseUrl, text, values),
    run: () => send(api, 'POST', '/v0/process/run?wait=true'),
    /** Starts a run, and resolves when it has finished its first page and sent the second. It stays there until the gate is opened. */
    async startHeldRun() {
      // A source that opens the table tries an empty delete, which has to pass.
      const isSecondPage = `current_query() like '%with gone as%' and exists (select from ingestion.attached_tables where published > 0)`;
      const gate = await closeGate(databaseUrl, 'delete on ingestion.changes_public_orders', isSecondPage);
      expect(await send(api, 'POST', '/v0/process/run')).toMatchObject({ status: 202, body: { state: 'running' } });
      await gate.reached();
      return gate;
    },
    state: async () => (await send(api, 'GET', '/v0/process')).body,
    insert: (positive_inserts: number, negative_inserts = 0) =>
      send(api, 'POST', '/v0/insert-data', { positive_inserts, negative_inserts }),
    /** Number of orders published since the last call of `published`. */
    queued: async () => (await take()).length,
    /** Simulates a broker outage: closes the connection of this source and refuses new ones. */
    brokerAway: () => vhost.delete(),
    /** Ends the outage. The broker comes back without its data. */
    brokerBack: async () => {
      await callManagement(broker.managementUrl, `/vhosts/${vhost.name}`, 'PUT');
      await allowVhost(broker.managementUrl, vhost.name);
    },
    /** Takes all published orders, in their order. */
    published: async () => (await take()).splice(0),
  };
}
