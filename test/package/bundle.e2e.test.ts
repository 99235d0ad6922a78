import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build, type BuildOptions } from 'esbuild';
import { describe, expect, onTestFinished, test } from 'vitest';
import { DIST } from '../../build/build.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const BANNER = 'const require = process.getBuiltinModule("module").createRequire(import.meta.url);';
const NOWHERE = {
  RABBITMQ_URL: 'amqp://127.0.0.1:1',
  RABBITMQ_MANAGEMENT_URL: 'http://127.0.0.1:1',
  DESTINATION_DATABASE_URL: 'postgres://127.0.0.1:1/none',
  ATTEMPT_LOG_URL: 'postgres://127.0.0.1:1/none',
};

/** Runs a bundle in an empty folder, and resolves with its output. */
async function runBundled(code: string, options: BuildOptions, env = NOWHERE): Promise<string> {
  const cwd = await mkdtemp(join(tmpdir(), 'order-ingestion-bundle-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const outfile = join(cwd, options.format === 'esm' ? 'worker.mjs' : 'worker.cjs');
  const contents = `import { createPublisher, defineConfig, defineKind, startConsumer, startWeb, Type } from './index.js';
    const configOf = (more) => defineConfig({ kinds: [defineKind({ name: 'mail', data: Type.Object({}), ...more })] });
    (async () => { ${code} })();`;
  await build({
    stdin: { contents, resolveDir: DIST },
    bundle: true,
    platform: 'node',
    logLevel: 'error',
    outfile,
    ...options,
  });
  return (await promisify(execFile)(process.execPath, [outfile], { cwd, env, timeout: 120_000 })).stdout;
}

describe.each<BuildOptions>([{ format: 'cjs' }, { format: 'esm', banner: { js: BANNER } }])(
  'in a bundle as $format',
  (options) => {
    test('a consumer migrates empty databases, and stores what the publisher sends', async () => {
      const [vhost, destination, log] = await Promise.all([
        createVhost(installedBroker()),
        createDatabase(),
        createDatabase(),
      ]);
      onTestFinished(async () => {
        await Promise.all([vhost.delete(), destination.drop(), log.drop()]);
      });
      const code = `
      let handle;
      const handled = new Promise((resolve) => (handle = () => resolve()));
      const consumer = await startConsumer(configOf({ handle }), { settings: { STOP_TIMEOUT: '1m' } });
      const publisher = createPublisher(process.env.RABBITMQ_URL);
      await publisher.send('mail', {}, { key: 'a' });
      await handled;
      await Promise.all([publisher.close(), consumer.stop()]);`;
      await runBundled(code, options, {
        RABBITMQ_URL: vhost.url,
        RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
        DESTINATION_DATABASE_URL: destination.url,
        ATTEMPT_LOG_URL: log.url,
      });
      expect(await queryOnce(destination.url, 'select state from ingestion.messages')).toEqual([{ state: 'stored' }]);
    });

    test('a function that lacks files rejects at once, and says what to do', async () => {
      const code = `
      const config = configOf({ handle() {}, migrations: new URL('file:///missing/migrations') });
      for (const start of [startWeb, startConsumer]) await start(config).catch((error) => console.log(error.message));`;
      expect(await runBundled(code, options)).toMatch(
        /--external:order-ingestion.*\n.*missing\/migrations.*copy it there/,
      );
    });
  },
);

test('an ESM bundle without the banner says that it needs one', async () => {
  await expect(runBundled('', { format: 'esm' })).rejects.toThrow('Error: order-ingestion needs require');
});
