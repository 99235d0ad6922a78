import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { withoutSettings } from '../test/harness/environment.ts';
import { serveRequests } from './api-client/client.fixture.ts';
import { buildPrograms } from '../build/build.ts';
import { nodeProgram } from '../local/services/node-program.ts';

beforeAll(() => buildPrograms());

/** A folder without a config, in which the system at `url` seems to run. */
async function folderOf(url: string, dotEnv = '') {
  const cwd = await mkdtemp(join(tmpdir(), 'terminal-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  await writeFile(join(cwd, '.env'), dotEnv);
  await mkdir(join(cwd, '.local'));
  await writeFile(join(cwd, '.local/running.env'), `INGESTION_URL='${url}'\nINGESTION_TOKEN='oit_local'\n`);
  return async (command: string, ...args: string[]) => {
    const env = withoutSettings(process.env);
    const child = spawn(process.execPath, [...(await nodeProgram(command)), ...args], { cwd, env });
    onTestFinished(() => void child.kill('SIGKILL'));
    const ended = Promise.all([once(child, 'close'), text(child.stderr)]);
    return { child, ended: ended.then(([[code], stderr]) => ({ code: code as number | null, stderr })) };
  };
}

test('only the running system gets its token, and a mistake has the exit code of a refusal', async () => {
  const tokens: unknown[] = [];
  const serve = () =>
    serveRequests((request, response) => {
      tokens.push(request.headers.authorization);
      response.end('{"lanes": []}');
    });
  const start = await folderOf(await serve());
  expect((await (await start('lanes')).ended).code).toBe(0);
  expect((await (await start('lanes', 'list', '--url', await serve())).ended).code).toBe(0);
  expect((await (await start('dead-letters', 'redrive', '--kind', '')).ended).code).toBe(3);
  expect(tokens).toEqual(['Bearer oit_local', undefined]);
});

test('a command does not ask the running system if BALANCE_URL names another one', async () => {
  const url = await serveRequests((_, response) => response.end('{"lanes": []}'));
  const start = await folderOf(url, 'BALANCE_URL=http://127.0.0.1:1\n');
  expect(await (await start('lanes')).ended).toEqual({
    code: 3,
    stderr: expect.stringMatching(/^BALANCE_URL .* Set INGESTION_URL instead/) as string,
  });
  expect((await (await start('lanes', 'list', '--url', url)).ended).code).toBe(0);
});

test('waiting outlasts a restart, and Ctrl-C leaves the operation running', async () => {
  const id = randomUUID();
  const messages = { total: 2, waiting: 1, sent: 1, stored: 1, dead_again: 0, skipped: 0 };
  const operation = { id, kind: 'redrive', state: 'running', messages };
  const methods: unknown[] = [];
  const url = await serveRequests((request, response) => {
    const count = methods.push(request.method);
    if (count === 2) request.socket.destroy();
    else if (count === 3) response.writeHead(502).end('Bad Gateway');
    else if (count < 5) response.end(JSON.stringify(operation));
    // This request gets no response.
    else child.kill('SIGINT');
  });
  const { child, ended } = await (await folderOf(url))('operations', 'show', id, '--wait', '--json');
  expect(JSON.parse(await text(child.stdout))).toEqual(operation);
  expect(await ended).toEqual({ code: 2, stderr: expect.stringContaining(`operations show ${id} --wait`) as string });
  expect(new Set(methods)).toEqual(new Set(['GET']));
});

test('an export ends quietly when its reader has enough', async () => {
  const letter = { message_id: randomUUID(), body_bytes: 2, body: { encoding: 'utf8', text: '{}' } };
  const url = await serveRequests((_, response) =>
    response.end(JSON.stringify({ dead_letters: [letter], next: 'on' })),
  );
  const { child, ended } = await (await folderOf(url))('dead-letters', 'export');
  await once(child.stdout, 'data');
  child.stdout.destroy();
  const { code, stderr } = await ended;
  expect(code).toBe(0);
  expect(stderr).not.toMatch(/EPIPE|failed/);
});
