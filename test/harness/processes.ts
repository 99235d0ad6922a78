import { join } from 'node:path';
import { inject } from 'vitest';
import { DATA_FOLDER_VARIABLE } from '../../local/services/process.ts';
import { type Program, startServer } from '../../local/services/node-program.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import './end-with-worker.ts';
import { OPEN_DESK, OPERATOR } from './secret.ts';
import { createServiceLog } from './service-logs.ts';

/** A consumer, a source or a storefront, in a process or inside the test worker. */
export interface OurService {
  name: string;
  url: string;
  port: number;
  logLines: () => string[];
  /** Rejects if the service has logged a secret, in every test. */
  stop: () => Promise<void>;
}

/** By default, the management API is expected on a port that may belong to another program. `fetch` refuses port 1. */
export const SERVICE_SETTINGS = { LOG_FORMAT: 'json', RABBITMQ_MANAGEMENT_URL: 'http://127.0.0.1:1' };

/** The default settings of a storefront. Its operator is `OPERATOR`. */
export const deskSettings = () => ({
  ...OPEN_DESK,
  DESK_SECRETS_FOLDER: join(inject('services').folder, 'desk'),
  DESK_OPERATOR_NAME: OPERATOR.name,
  DESK_LOGINS_PER_MINUTE: '1000',
});

/** Starts one of our processes as users do. If `waits`, resolves when it is ready. Set a port for processes that will be restarted. */
async function startOurs(
  name: string,
  main: string,
  env: Record<string, string>,
  waits: boolean,
  more: Partial<Pick<Program, 'portName' | 'cwd'>> = {},
) {
  // Loaded by tests that change the clock.
  const clock = env.CLOCK_SHIFT_FILE === undefined ? [] : ['--import', './test/harness/shifted-clock.js'];
  const log = createServiceLog(name);
  const surroundings = { ...process.env, [DATA_FOLDER_VARIABLE]: inject('services').folder, NODE_ENV: '' };
  const child = await startServer({
    name,
    main,
    ...more,
    nodeOptions: clock,
    env: { ...surroundings, ...SERVICE_SETTINGS, ...env },
    onLine: log.write,
  });
  if (waits) await child.ready();
  return {
    ...child,
    logLines: () => log.lines,
    stop: (deadline?: number) => child.stop(deadline).then(log.expectNoSecrets),
  };
}
export type OurProcess = Awaited<ReturnType<typeof startOurs>>;

/** Starts a consumer. `main` can be another program that behaves like one, and `project` the folder of another config. */
export const startConsumer = (
  env: Record<string, string>,
  waits = true,
  main = 'consumer',
  project?: string,
): Promise<OurProcess> => startOurs('consumer', main, env, waits, { ...(project && { cwd: join(ROOT, project) }) });

export const startRelay = (env: Record<string, string>, waits = true): Promise<OurProcess> =>
  startOurs('kafka-relay', 'kafka-relay', env, waits);

export const startSource = (env: Record<string, string>, waits = true, project?: string): Promise<OurProcess> =>
  startOurs(env.SYSTEM ?? 'source', 'source', env, waits, { ...(project && { cwd: join(ROOT, project) }) });

/** Starts a storefront. `main` and `project`: see `startConsumer`. */
export const startStorefront = (
  env: Record<string, string>,
  waits = true,
  main = 'web',
  project?: string,
): Promise<OurProcess> =>
  startOurs('storefront', main, { ...deskSettings(), ...env }, waits, {
    portName: 'WEB_HTTP_PORT',
    ...(project && { cwd: join(ROOT, project) }),
  });

/** Starts a consumer whose handler misbehaves as the product's name says, see `treacherous-consumer.ts`. */
export const startTreacherousConsumer = (env: Record<string, string>, waits = true): Promise<OurProcess> =>
  startOurs('consumer', 'test/harness/treacherous-consumer.ts', env, waits);
