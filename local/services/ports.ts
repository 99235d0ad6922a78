import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import { rememberingAll } from '../../runtime/remembering.ts';
import { findProcess, outputOf, programOf } from './process.ts';

/** Stay below the ephemeral port range (from 32768 on Linux, 49152 on macOS), where an outgoing connection could take a port at any time. */
const [LOWEST, HIGHEST] = [10_240, 32_767];

/** Ports that this process has claimed or will claim. */
const chosen = new Set<number>();

/**
 * Reserves a port until this process exits. Returns false if another launcher has reserved the port, even if nothing is listening yet.
 * Works by binding the same UDP port, which does not conflict with a TCP server and is released by the OS on exit.
 */
const claim = rememberingAll(
  (port: number) =>
    new Promise<boolean>((resolve) => {
      const socket = createSocket('udp4').unref();
      socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'EADDRINUSE'));
      socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(true));
    }),
);

/** Returns a free port on 127.0.0.1. No other launcher or test run can claim the port until this process exits. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(LOWEST, HIGHEST + 1);
    if (chosen.has(port)) continue;
    chosen.add(port);
    if ((await claim(port)) && (await listenError(port)) === undefined) return port;
  }
}

export const freePorts = (count: number): Promise<number[]> => Promise.all(Array.from({ length: count }, freePort));

/** Tries to listen on a port on 127.0.0.1. Returns the error code, or undefined if the port is free. */
export function listenError(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer()
      .once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? 'unknown'))
      .listen(port, '127.0.0.1', () => server.close(() => resolve(undefined)));
  });
}

/** A server's requested port, where 0 means any free port. `owner` is the server's display name, and `variable` is its port setting. */
interface PortRequest<Name> {
  name: Name;
  owner: string;
  variable: string;
  port: number;
}

/** Assigns each server its configured port, falling back to a free port on conflict. `notices` explains each conflict to the user. */
export async function choosePorts<Name extends string>(requests: readonly PortRequest<Name>[], errorOf = listenError) {
  // Mark all requested ports first, so that `freePort` cannot hand out a port that a later request needs.
  for (const { port } of requests) chosen.add(port);
  const owners = new Map<number, string>();
  const ports: Partial<Record<Name, number>> = {};
  const notices: string[] = [];
  const whyNot = async (port: number) => {
    const rival = owners.get(port);
    if (rival !== undefined) return `is already used for ${rival}`;
    const error = await errorOf(port);
    // On Linux, ports below 1024 are reserved for root.
    if (error === 'EACCES') return 'is reserved for root';
    if (error) return `is in use by ${await findPortHolder(port)}`;
    return (await claim(port)) ? undefined : 'is reserved by another system that is starting';
  };
  for (const { name, owner, variable, port: requested } of requests) {
    const reason = requested === 0 ? undefined : await whyNot(requested);
    const port = requested === 0 || reason ? await freePort() : requested;
    if (reason)
      notices.push(
        `Port ${requested} for ${owner} ${reason}. Using ${port} instead; set ${variable} to choose another.`,
      );
    owners.set(port, owner);
    ports[name] = port;
  }
  return { ports: ports as Record<Name, number>, notices };
}

/** Identifies the Docker container or process listening on a port. If this user cannot see the process, suggests a sudo command instead. */
export async function findPortHolder(port: number): Promise<string> {
  // Check containers first. Their published ports belong to Docker's own process, and reporting that would not help the user.
  const containers = await outputOf('docker', ['ps', '--filter', `publish=${port}`, '--format', '{{.Names}}']);
  const [container] = containers.split('\n', 1);
  if (container) return `the Docker container ${container}`;
  const [tool, args] =
    process.platform === 'linux'
      ? ['ss', ['-ltnp', 'sport', '=', `:${port}`]]
      : ['lsof', ['-nP', '-sTCP:LISTEN', '-Fp', '-i', `:${port}`]];
  const [, pid] = /(?:pid=|^p)(\d+)/m.exec(await outputOf(tool, args)) ?? [];
  const holder = pid === undefined ? undefined : await findProcess(Number(pid));
  if (!holder) return `another program (sudo ${[tool, ...args].join(' ')} shows which)`;
  // Some servers replace their argv with a title such as "nginx: master process", so strip the colon after the program name.
  return `${programOf(holder).replace(/:$/, '') || 'a program'} (process ${holder.pid})`;
}
