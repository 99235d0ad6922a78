import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { queryOnce } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { withoutSettings } from '../test/harness/environment.ts';
import { startProgram } from './services/node-program.ts';
import { stopLeftovers } from './services/process.ts';

const PORTS = [
  ...['DESTINATION_PORT', 'ATTEMPT_LOG_PORT', 'MONGO_PORT', 'RABBITMQ_PORT', 'RABBITMQ_MANAGEMENT_PORT'],
  ...['CONSUMER_PORT', 'WEB_PORT'],
];

const CONFIG = `import { defineConfig } from 'order-ingestion';
import { kinds } from './kinds/all.ts';
export default defineConfig({ broker: false, kinds });
`;
const kindsNamed = (...names: string[]) => `import { defineKind, Type } from 'order-ingestion';
export const kinds = ${JSON.stringify(names)}.map((name) => defineKind({
  name, data: Type.Object({ n: Type.Integer() }), handle: (data) => data, http: { path: '/' + name, role: 'anyone', answer: 'Thanks' },
  table: name, columns: ['n'], schema: new URL(name + '.sql', import.meta.url),
}));
`;

test('start --watch restarts our processes after a change, survives mistakes, and leaves the servers running', async () => {
  const project = await mkdtemp(join(tmpdir(), 'watch-'));
  // As many editors do.
  const save = async (file: string, text: string) => {
    await writeFile(join(project, `${file}~`), text);
    await rename(join(project, `${file}~`), join(project, file));
  };
  const saveTable = (name: string, type = 'integer') =>
    save(`kinds/${name}.sql`, `create table ${name} (message_id uuid primary key, n ${type})`);
  await mkdir(join(project, 'kinds'));
  await save('ingestion.config.ts', CONFIG);
  await save('kinds/all.ts', kindsNamed('first'));
  await saveTable('first');

  const lines: string[] = [];
  const launcher = await startProgram({
    ...{ name: 'start', main: 'start', args: ['--watch'], cwd: project },
    env: { ...withoutSettings(process.env), ...Object.fromEntries(PORTS.map((name) => [name, '0'])) },
    onLine: (line) => lines.push(line),
  });
  onTestFinished(async () => {
    await launcher.kill();
    await stopLeftovers(join(project, '.local'));
    await rm(project, { recursive: true, force: true });
  });
  let seen = 0;
  const says = async (text: string) => {
    const output = () => lines.slice(seen).join('\n');
    await eventually(() => {
      if (!launcher.hasExited()) expect(output()).toContain(text);
    });
    expect(output()).toContain(text);
    seen += lines.slice(seen).findIndex((line) => line.includes(text)) + 1;
  };

  await says('Everything is ready');
  const running = parseEnv(await readFile(join(project, '.local/running.env'), 'utf8'));
  const { INGESTION_URL = '', DESTINATION_DATABASE_URL: database = '' } = running;
  const startedAt = () => queryOnce(database, 'select pg_postmaster_start_time()');
  const started = await startedAt();
  const stores = async (name: string) => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"n":1}' };
    expect((await fetch(`${INGESTION_URL}/${name}`, request)).ok).toBe(true);
    await eventually(async () => expect(await queryOnce(database, `select n from ${name}`)).toEqual([{ n: 1 }]));
  };

  await save('kinds/all.ts', 'export const kinds = [');
  await says('The processes keep running without this change.');
  await stores('first');

  await saveTable('second', 'intger');
  await save('kinds/all.ts', kindsNamed('first', 'second'));
  await says('intger');
  await saveTable('second');
  await says('Changed: kinds/second.sql');
  // The waiting consumer reads the corrected file, so the first restart can end at any time until the next one stops it.
  await says('stopping on SIG');
  await says('The processes have restarted.');
  await stores('second');
  expect(await startedAt()).toEqual(started);

  launcher.signal('SIGINT');
  expect(await launcher.exited).toBe('ended with exit code 0');
  expect(lines.filter((line) => /storefront|endput|\bshop|redis|product/i.test(line))).toEqual([]);
});
