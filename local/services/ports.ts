import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import { rememberingAll } from '../../runtime/remembering.ts';
import { findProcess, outputOf, programOf } from './process.ts';

/** Below the ephemeral ports of Linux (32768) and macOS (49152), which outgoing connections could take at any time. */
const [LOWEST, HIGHEST] = [10_240, 32_767];

/** Ports that this process has claimed or will claim. */
const chosen = new Set<number>();

/**
 * Claims a port until this process exits. Returns false if another launcher has claimed it, even if nothing listens on it yet.
 * The claim is a UDP socket with the same number: it does not conflict with a TCP server, and the system releases it.
 */
const claim = rememberingAll(
  (port: number) =>
    new Promise<boolean>((resolve) => {
      const socket = createSocket('udp4').unref();
      socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'EADDRINUSE'));
      socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(true));
    }),
);

/** Returns a free port of 127.0.0.1, which no other launcher or test run gets while this process runs. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(LOWEST, HIGHEST + 1);
    if (chosen.has(port)) continue;
    chosen.add(port);
    if ((await claim(port)) && (await listenError(port)) === undefined) return port;
  }
}

export const freePorts = (count: number): Promise<number[]> => Promise.all(Array.from({ length: count }, freePort));

/** Tries to listen on a port of 127.0.0.1. Returns the code of the error, or undefined if the port is free. */
export function listenError(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer()
      .once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? 'unknown'))
      .listen(port, '127.0.0.1', () => server.close(() => resolve(undefined)));
  });
}

/**
 * The port that a server asks for. `owner` is its name on the screen, `variable` the setting, and port 0 means any free port.
 */
interface PortRequest<Name> {
  name: Name;
  owner: string;
  variable: string;
  port: number;
}

/** Assigns each server its configured port, or a free one if that is taken. `notices` tell the user what uses the port. */
export async function choosePorts<Name extends string>(requests: readonly PortRequest<Name>[], errorOf = listenError) {
  // `freePort` must not hand out a port that a later entry of the list asks for.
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

/** Names the Docker container or process that listens on a port, or the command that shows it if this user may not see it. */
export async function findPortHolder(port: number): Promise<string> {
  // Docker itself listens on the ports of its containers, and naming its process would not help the user.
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
  // Some servers overwrite their arguments with a title.
  return `${programOf(holder).replace(/:$/, '') || 'a program'} (process ${holder.pid})`;
}
