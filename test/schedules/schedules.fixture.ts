import { pino } from 'pino';
import { onTestFinished } from 'vitest';
import { createPool, rowsOf } from '../../db/pool.ts';
import { defineConfig, defineKind, startConsumer, startWeb, Type } from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { createDestination } from '../harness/databases.ts';
import { deskSettings } from '../harness/processes.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

/** A kind that stores the time of each run in the table `runs`. */
export const digest = (cron: string | undefined, more: object = {}): AnyKind =>
  defineKind({
    name: 'digest',
    data: Type.Object({}),
    schedule: cron === undefined ? undefined : { cron },
    store: (_, { client, scheduledAt }) => client.query('insert into runs values ($1)', [scheduledAt]),
    ...more,
  });

/** Creates a virtual host and a destination for one test. */
export async function createStage({ broker }: { broker?: false } = {}) {
  const logger = pino({}, createServiceLog('schedules'));
  const [vhost, destination] = await Promise.all([createVhost(installedBroker()), createDestination()]);
  const pool = createPool(destination.url, { name: 'test', logger });
  const running: { stop(): Promise<void> }[] = [];
  onTestFinished(async () => {
    await Promise.all([pool.end(), ...running.map((one) => one.stop())]);
    await Promise.all([vhost.delete(), destination.drop()]);
  });
  await pool.query('create table runs (at timestamptz)');
  const env = {
    ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: destination.url },
    ...{ RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl, RETRY_TRANSPORT: 'ttl', HANDLER_TIMEOUT: '10m' },
    ...{ HTTP_HOST: '127.0.0.1', HTTP_PORT: '0', WEB_HTTP_PORT: '0', CONSUMER_HTTP_PORT: '0', ...deskSettings() },
  };
  const configOf = (kinds: AnyKind[]) => defineConfig({ kinds, ...(broker === false && { broker }) });
  function track<Service extends (typeof running)[number]>(service: Service) {
    running.push(service);
    return service;
  }
  const column = async <T>(text: string) => (await rowsOf<[T]>(pool, { text, rowMode: 'array' })).map(([one]) => one);
  return {
    publisherUrl: vhost.url,
    pool,
    env,
    configOf,
    destinationUrl: destination.url,
    logger,
    column,
    runs: () => column<Date>('select at from runs order by at'),
    consumer: (kinds: AnyKind[], more = {}) =>
      startConsumer(configOf(kinds), { env: { ...env, ...more }, logger }).then(track),
    web: (kinds: AnyKind[]) => startWeb(configOf(kinds), { env, logger }).then(track),
    /** Pretends that no consumer has run since 2001. */
    age: () =>
      pool.query(`update ingestion.kinds set served_at = '2001-01-01Z';
                  update ingestion.schedules set since = '2001-01-01Z', confirmed_at = '2001-01-01Z', next_at = '2004-02-29Z'`),
  };
}
