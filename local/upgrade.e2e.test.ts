import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { FORMAT } from '../runtime/format.ts';
import { createDestination, queryOnce } from '../test/harness/databases.ts';
import { withoutSettings } from '../test/harness/environment.ts';
import { eventually } from '../test/harness/eventually.ts';
import { listOlderProcess, PRETEND_OLDER_FORMAT } from '../test/harness/older-format.ts';
import { startProgram } from './services/node-program.ts';
import { stopLeftovers } from './services/process.ts';

const CONFIG = `import { defineConfig, defineKind, Type } from 'order-ingestion';
export default defineConfig({ broker: false, kinds: [defineKind({ name: 'greet', data: Type.Object({}), handle() {} })] });
`;

test('start names an older process that uses its database, and upgrades once that has stopped', async () => {
  const { url, drop } = await createDestination();
  await queryOnce(url, `${PRETEND_OLDER_FORMAT}; ${listOlderProcess('consumer on elsewhere:1')}`);
  const project = await mkdtemp(join(tmpdir(), 'upgrade-'));
  await writeFile(join(project, 'ingestion.config.ts'), CONFIG);
  const lines: string[] = [];
  const launcher = await startProgram({
    ...{ name: 'start', main: 'start', cwd: project },
    env: { ...withoutSettings(process.env), DESTINATION_DATABASE_URL: url, CONSUMER_PORT: '0', WEB_PORT: '0' },
    onLine: (line) => lines.push(line),
  });
  onTestFinished(async () => {
    await launcher.kill();
    await stopLeftovers(join(project, '.local'));
    await Promise.all([drop(), rm(project, { recursive: true, force: true })]);
  });

  await eventually(() => expect(lines.join('\n')).toMatch(/waiting for .*consumer on elsewhere:1\. Stop the old/));
  await queryOnce(url, 'delete from ingestion.processes');
  await eventually(() => expect(lines.join('\n')).toContain('Everything is ready'));
  expect(await queryOnce(url, 'select format from ingestion.store_format')).toEqual([{ format: FORMAT.format }]);
});
