import { pino } from 'pino';
import { OPEN_DESK } from '../../test/harness/secret.ts';
import type { TableResult } from '../figures.ts';
import type { Stage } from '../peers/stage.ts';
import { readVersions } from '../system.ts';

export type Table = Pick<TableResult, 'of' | 'head' | 'rows'>;

/** Starts a broker and a destination. `options` are for processes that run inside the benchmark. */
export async function openServers(stage: Stage) {
  const [broker, database] = await Promise.all([stage.startBroker(), stage.startDatabase('destination', {})]);
  const env = {
    ...{ RABBITMQ_URL: broker.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl },
    ...{ DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url, WEB_HTTP_PORT: '0' },
    ...OPEN_DESK,
  };
  const versions = await readVersions(database.url, broker.url);
  return { stage, broker, database, versions, options: { env, logger: pino({ level: 'error' }) } };
}
export type Servers = Awaited<ReturnType<typeof openServers>>;
