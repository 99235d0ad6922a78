// Runs the services of the demonstration inside the test worker, which saves one to two seconds of CPU for each. Tests of signals, crashes
// and commands use `processes.ts` instead.
import { startConsumer, type StartOptions, startSource, startWeb } from 'order-ingestion';
import { pino } from 'pino';
import config from '../../ingestion.config.ts';
import { deskSettings, type OurService, SERVICE_SETTINGS } from './processes.ts';
import { createServiceLog } from './service-logs.ts';

type Settings = Record<string, string>;

/** A stall during the shutdown must not fail a test, but a shutdown that hangs does. */
const DEFAULTS = { HTTP_PORT: '0', WEB_HTTP_PORT: '0', CONSUMER_HTTP_PORT: '0', STOP_TIMEOUT: '30s' };

/** Resolves when the service is ready. */
async function embed(
  name: string,
  settings: Settings,
  start: (options: StartOptions) => Promise<Partial<Pick<OurService, 'url' | 'port'>> & { stop(): Promise<void> }>,
): Promise<OurService> {
  const log = createServiceLog(name);
  const running = await start({ env: { ...SERVICE_SETTINGS, ...DEFAULTS, ...settings }, logger: pino({}, log) });
  const { url = '', port = 0 } = running;
  return { name, url, port, logLines: () => log.lines, stop: () => running.stop().then(log.expectNoSecrets) };
}

export const embedConsumer = (settings: Settings): Promise<OurService> =>
  embed('consumer', settings, (options) => startConsumer(config, options));

export const embedStorefront = (settings: Settings): Promise<OurService> =>
  embed('storefront', { ...deskSettings(), ...settings }, (options) => startWeb({ ...config, sources: {} }, options));

/** The setting SYSTEM can be any name. */
export function embedSource(settings: Settings): Promise<OurService> {
  const { SYSTEM: name = 'source' } = settings;
  return embed(name, settings, (options) => startSource({ ...config, sources: { [name]: {} } }, name, options));
}
