// Connection setup for the `verify` and `republish` commands.
import { createSourcePool } from '../../tables/capture/pool.ts';
import { learnTables } from '../../tables/schema/descriptions.ts';
import { createVerifyPool } from '../../db/destination/pool.ts';
import { readPrefix } from '../../db/destination/prefix.ts';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { type BrokerConnection, openConnection } from '../../rabbitmq/connection.ts';
import { readConfirmed } from '../../rabbitmq/confirmed-counts.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { type Closers, createClosers } from '../../runtime/lifecycle.ts';
import { createLogger, type Logger } from '../../runtime/logger.ts';
import { databaseSettings, destinationSettings, rabbitmqSettings, webSettings } from '../../runtime/settings.ts';
import { openTables } from '../../tables/read/tables.ts';
import { localSource } from '../source/verification.ts';
import { listSourceApis } from '../web/configuration.ts';
import type { FlowOptions } from '../../tables/verify/flow.ts';
import type { SourceSide } from '../../tables/verify/protocol.ts';
import { remoteSource } from './remote.ts';
import type { Project } from '../../tables/verify/result.ts';
import { requireAddress } from '../../db/destination/address.ts';

/** A source maps to undefined if it has neither a database URL nor an API URL. */
export type Sources = ReadonlyMap<string, SourceSide | undefined>;

interface Opened {
  sources: Sources;
  closers: Closers;
  logger: Logger;
  stop: AbortSignal;
}

/** Connects directly to each source database whose URL is in the config, and falls back to the source's API otherwise. */
export async function withSources<T>(
  env: NodeJS.ProcessEnv,
  project: Project,
  work: (opened: Opened) => Promise<T>,
): Promise<T> {
  const { SOURCE_API_URLS } = webSettings;
  const apis = listSourceApis(readConfiguration({ SOURCE_API_URLS }, env).SOURCE_API_URLS, env.SOURCE_API_TOKEN);
  const logger = createLogger('verify', { LOG_LEVEL: 'silent', LOG_FORMAT: 'json' });
  const closers = createClosers(logger);
  const { signal: stop } = new AbortController();
  const sideOf = (system: string): SourceSide | undefined => {
    const { url, ...configured } = project.sources[system]?.attached ?? { tables: [] };
    const api = apis.find((one) => one.system === system);
    if (!url) return api && remoteSource(api, stop);
    const pool = createSourcePool(url, { name: 'verify', logger, max: 2 });
    closers.push(`source ${system}`, () => pool.end());
    let opened: ReturnType<typeof openTables> | undefined;
    return localSource({ system, pool, openTables: () => (opened ??= openTables(pool, { ...configured, system })) });
  };
  try {
    const names = new Set([...Object.keys(project.sources), ...apis.map(({ system }) => system)]);
    const sources = new Map([...names].map((system) => [system, sideOf(system)]));
    return await work({ sources, closers, logger, stop });
  } finally {
    await closers.closeAll();
  }
}

/** Rejects if the settings are invalid or the destination is unavailable. Connects to the broker lazily. */
export async function openDestination(
  env: NodeJS.ProcessEnv,
  { kinds }: Project,
  { closers, logger, stop }: Opened,
): Promise<Omit<FlowOptions, 'timeout'>> {
  const settings = readConfiguration({ ...databaseSettings, ...destinationSettings, ...rabbitmqSettings }, env);
  requireAddress(env);
  await prepareDestination(settings.DESTINATION_DATABASE_URL, new Map(), logger, settings.MIGRATE === 'on');
  const pool = createVerifyPool(settings.DESTINATION_DATABASE_URL, { name: 'verify', logger });
  closers.push('the destination', () => pool.end());
  // Two tables that match a pattern may map to the same kind name. The destination records which table got the name, so load that mapping.
  await learnTables(pool, kinds);
  let broker: Promise<BrokerConnection> | undefined;
  closers.push('the broker', async () => (await broker?.catch(() => undefined))?.close());
  const prefix = (await readPrefix(pool)) ?? settings.RABBITMQ_PREFIX;
  const connect = () =>
    openConnection(settings.RABBITMQ_URL, { heartbeat: settings.RABBITMQ_HEARTBEAT, prefix, name: 'verify' });
  return { pool, kinds, stop, readQueue: async (queue) => readConfirmed(await (broker ??= connect()), queue) };
}
