import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { freePort } from '../../local/services/ports.ts';
import { connects, findOnPath, startProcess, untilReady } from '../../local/services/process.ts';
import { createDatabase } from './databases.ts';
import { LONGEST_WAIT } from './eventually.ts';

/** The program, if it is installed. */
export const pgbouncer = findOnPath('pgbouncer', `${process.env.PATH ?? ''}:/usr/sbin`);

/** Starts PgBouncer in front of a new database until the end of the test, and returns the URL of the database behind it. */
export async function startPgbouncer(mode: string, create = createDatabase): Promise<string> {
  if (pgbouncer === undefined) throw new Error('PgBouncer is not installed');
  const { url, drop } = await create();
  const folder = await mkdtemp(join(tmpdir(), 'pgbouncer-test-'));
  const server = new URL(url);
  const port = await freePort();
  const settings = [
    ...['[databases]', `* = host=${server.hostname} port=${server.port}`],
    ...['[pgbouncer]', 'listen_addr = 127.0.0.1', `listen_port = ${port}`, 'unix_socket_dir =', `pool_mode = ${mode}`],
    ...['auth_type = plain', `auth_file = ${folder}/users`],
  ];
  await writeFile(join(folder, 'settings'), settings.join('\n'));
  await writeFile(join(folder, 'users'), `"${server.username}" "${decodeURIComponent(server.password)}"\n`);
  // It refuses to run as root.
  await chmod(folder, 0o755);
  const args = [...(process.getuid?.() === 0 ? ['-u', 'nobody'] : []), join(folder, 'settings')];
  const service = startProcess({ name: 'pgbouncer', file: pgbouncer, args });
  onTestFinished(async () => {
    await service.kill();
    await drop();
    await rm(folder, { recursive: true });
  });
  await untilReady(service, () => connects(port), LONGEST_WAIT);
  server.port = String(port);
  return server.toString();
}
