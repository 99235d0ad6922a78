import { mkdir, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join, resolve } from 'node:path';
import { startProcess, untilReady } from '../../../local/services/process.ts';
import type { ServerOptions } from '../../../local/service.ts';
import { redisUrlOf } from './redis-url.ts';

/** Starts redis-server on 127.0.0.1 and resolves once it is ready. If `persistent` is set, data survives a restart. */
export async function startRedis(options: ServerOptions & { persistent: boolean }) {
  const { port, password, env, onLine } = options;
  const folder = resolve(options.folder);
  await mkdir(folder, { recursive: true });
  // Put the password in a file, because command-line arguments are visible to all local users.
  await writeFile(join(folder, 'password.conf'), `requirepass ${password}\n`, { mode: 0o600 });
  const args = [
    ...['password.conf', '--port', String(port), '--bind', '127.0.0.1', '--dir', folder, '--daemonize', 'no'],
    ...['--save', '', '--appendonly', options.persistent ? 'yes' : 'no'],
  ];
  // Run Redis in its data folder, by which `findLeftovers` recognizes an orphaned one. Its environment is no help, because Redis overwrites it.
  const service = startProcess({ name: 'redis', file: 'redis-server', args, cwd: folder, env, onLine });
  await untilReady(service, () => hasLoaded(port, password, service.pid ?? 0), 60_000);
  return { ...service, port, url: redisUrlOf(port, password) };
}

/** Whether Redis has finished loading its data. Also checks the PID, in case a different server is listening on the port. */
async function hasLoaded(port: number, password: string, pid: number): Promise<boolean> {
  const socket = connect({ port, host: '127.0.0.1', timeout: 2_000 });
  socket.once('timeout', () => socket.destroy(new Error('no answer to PING')));
  socket.write(`AUTH ${password}\r\nPING\r\nINFO server\r\nQUIT\r\n`);
  let answer = '';
  for await (const chunk of socket) answer += String(chunk);
  return answer.startsWith('+OK\r\n+PONG') && answer.includes(`process_id:${pid}\r\n`);
}
