import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join, resolve } from 'node:path';
import { loginOf, type ServerOptions } from '../service.ts';
import { freePorts } from './ports.ts';
import { connects, findOnPath, startProcess, untilReady } from './process.ts';
import { rabbitmqUsers } from './users.ts';

/** Starts MongoDB on 127.0.0.1, without authentication. Resolves once it accepts connections. */
export async function startMongodb({ port, folder, name = 'mongodb', ...options }: ServerOptions) {
  await mkdir(folder, { recursive: true });
  const args = ['--dbpath', folder, '--port', String(port), '--bind_ip', '127.0.0.1', '--nounixsocket'];
  const mongod = startProcess({ ...options, name, file: 'mongod', args });
  await untilReady(mongod, () => connects(port), 60_000);
  return mongod;
}

interface RabbitmqOptions extends ServerOptions {
  serverDir?: string | undefined;
  managementPort: number;
  pluginsDir?: string | undefined;
  morePlugins?: readonly string[];
  /** In bytes. The default suffices for our own messages. */
  maxMessageSize?: number | undefined;
  /** For cluster nodes only: the node name, the shared epmd port, and the peer discovery config lines. */
  cluster?: { node: string; epmdPort: number; configuration: readonly string[] };
}

const DELAYED_MESSAGE_PLUGIN = 'rabbitmq_delayed_message_exchange';

/** All RabbitMQ versions log this when startup completes. Probing the port is not enough, because some versions accept connections earlier. */
const STARTED = /completed with \d+ plugins/;

/** Starts a RabbitMQ node on 127.0.0.1 with the management plugin, plus the delayed-message plugin if installed. */
export async function startRabbitmq(options: RabbitmqOptions) {
  const { port, managementPort, password, name = 'rabbitmq', serverDir = findRabbitmq() } = options;
  if (serverDir === undefined)
    throw new Error('rabbitmq-server was not found: install RabbitMQ, and add it to the PATH');
  const cwd = resolve(options.folder);
  const env = await configure(options, serverDir, cwd);
  // Start epmd ourselves so that we can stop it after the node. RabbitMQ would start it as a daemon and leave it running.
  const epmd = options.cluster ? undefined : await startEpmd(Number(env.ERL_EPMD_PORT), { name, cwd, env });
  let hasStarted = false;
  const onLine = (line: string) => {
    if (STARTED.test(line)) hasStarted = true;
    options.onLine?.(line);
  };
  const service = startProcess({ name, file: join(serverDir, 'rabbitmq-server'), args: [], cwd, env, onLine });
  try {
    await untilReady(service, () => Promise.resolve(hasStarted), 300_000);
  } catch (error) {
    await epmd?.kill();
    throw error;
  }
  return {
    ...service,
    url: `amqp://${loginOf(password)}@127.0.0.1:${port}`,
    managementUrl: `http://${loginOf(password)}@127.0.0.1:${managementPort}`,
    /** Pass this environment to rabbitmqctl and similar tools to target this node. */
    env,
    stop: (deadline?: number) => service.stop(deadline).then(() => epmd?.stop()),
    kill: () => service.kill().then(() => epmd?.kill()),
  };
}

export async function startEpmd(port: number, options: { name: string; cwd: string; env: NodeJS.ProcessEnv }) {
  const args = ['-port', String(port), '-address', '127.0.0.1'];
  const epmd = startProcess({ ...options, name: `${options.name}: epmd`, file: 'epmd', args });
  await untilReady(epmd, () => connects(port), 60_000);
  return epmd;
}

async function configure(options: RabbitmqOptions, serverDir: string, folder: string): Promise<NodeJS.ProcessEnv> {
  const { cluster } = options;
  await mkdir(join(folder, 'log'), { recursive: true });
  const [distributionPort, epmdPort] = await freePorts(2);
  const more = options.pluginsDir?.split(delimiter).filter((entry) => entry !== '') ?? [];
  const plugins = [...new Set([...more, ...pluginFolders(serverDir)])];
  const delayed = holdsPlugin(plugins, DELAYED_MESSAGE_PLUGIN) ? [DELAYED_MESSAGE_PLUGIN] : [];
  const files = {
    enabled_plugins: `[${['rabbitmq_management', ...delayed, ...(options.morePlugins ?? [])].join(',')}].`,
    'rabbitmq.conf': [
      `listeners.tcp.1 = 127.0.0.1:${options.port}`,
      'management.tcp.ip = 127.0.0.1',
      `management.tcp.port = ${options.managementPort}`,
      // Raise the 5 s default idle timeout. Node.js keeps idle connections for 4 s, so a busy broker could close one just as it is reused.
      'management.tcp.request_timeout = 60000',
      'log.console.level = warning',
      `load_definitions = ${folder}/users.json`,
      options.maxMessageSize ? `max_message_size = ${options.maxMessageSize}` : 'max_message_size = 1250000',
      'consumer_timeout = 2147483647',
      ...(cluster?.configuration ?? []),
    ].join('\n'),
    'users.json': rabbitmqUsers(options.password),
    // TTL-based retries pass through RabbitMQ's dead-letter worker. Raising its prefetch lifts their throughput from 6,500/s to 14,000/s.
    'advanced.config': '[{rabbit, [{dead_letter_worker_consumer_prefetch, 1000}]}].',
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), `${text}\n`, { mode: 0o600 });

  // Drop inherited RabbitMQ and Erlang variables, which are meant for another node or for our own processes.
  const inherited = Object.entries(options.env ?? process.env).filter(([key]) => !/^(RABBITMQ|ERL)_/.test(key));
  return {
    ...Object.fromEntries(inherited),
    HOME: folder,
    // The data directory is named after the node, so the name must not depend on the port.
    RABBITMQ_NODENAME: cluster?.node ?? 'orders@localhost',
    RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
    RABBITMQ_NODE_PORT: String(options.port),
    RABBITMQ_DIST_PORT: String(distributionPort),
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
    ERL_EPMD_PORT: String(cluster?.epmdPort ?? epmdPort),
    ERL_EPMD_ADDRESS: '127.0.0.1',
    RABBITMQ_MNESIA_BASE: join(folder, 'mnesia'),
    RABBITMQ_LOG_BASE: join(folder, 'log'),
    RABBITMQ_LOGS: '-',
    RABBITMQ_PID_FILE: join(folder, 'pid'),
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'enabled_plugins'),
    RABBITMQ_CONFIG_FILE: join(folder, 'rabbitmq.conf'),
    RABBITMQ_ADVANCED_CONFIG_FILE: join(folder, 'advanced.config'),
    RABBITMQ_GENERATED_CONFIG_DIR: join(folder, 'config'),
    RABBITMQ_CONF_ENV_FILE: join(folder, 'rabbitmq-env.conf'),
    ...(more.length > 0 && { RABBITMQ_PLUGINS_DIR: plugins.join(delimiter) }),
  };
}

/** Where Debian keeps the real `rabbitmq-server` script. We avoid the wrapper in /usr/sbin, which requires root and switches user and directory. */
const DEBIAN = '/usr/lib/rabbitmq/bin';

/** Homebrew's locations for `rabbitmq-server` on Apple silicon and Intel. These are often not on the PATH. */
const HOMEBREW = ['/opt/homebrew/sbin', '/usr/local/sbin'];

export function findRabbitmq(path = process.env.PATH ?? '', debian = DEBIAN, homebrew = HOMEBREW): string | undefined {
  if (existsSync(join(debian, 'rabbitmq-server'))) return debian;
  const script = findOnPath('rabbitmq-server', [path, ...homebrew].join(delimiter));
  return script && dirname(realpathSync(script));
}

export function pluginFolders(serverDir: string): string[] {
  // On Debian, the script is a symlink into a versioned folder. Homebrew and the generic package put `plugins` next to `sbin`.
  const version = join(dirname(realpathSync(join(serverDir, 'rabbitmq-server'))), '..');
  const shared = serverDir.endsWith(join('rabbitmq', 'bin')) ? [join(version, '..', '..', 'plugins')] : [];
  return [join(version, 'plugins'), ...shared].filter((folder) => existsSync(folder));
}

/** Whether any of the folders contains the plugin, either as an .ez archive or unpacked. */
export const holdsPlugin = (folders: readonly string[], plugin: string): boolean =>
  folders.some((folder) => existsSync(folder) && readdirSync(folder).some((entry) => entry.split('-')[0] === plugin));
