import { createRequire } from 'node:module';
import { destination, type DestinationStream, pino, type Logger } from 'pino';
import { loggable } from './errors.ts';

export type { Logger } from 'pino';

/**
 * The launcher sets this variable if it shows a process's log on a terminal. A line may then have the field `on_terminal`, whose members
 * replace the line's redacted fields on the screen. The launcher never writes them to a file.
 */
export const ON_TERMINAL_VARIABLE = 'ORDER_INGESTION_ON_TERMINAL';

/** Matches the stack frames of Node and of this package. */
const INTERNAL_FRAME = /^ +at .*(?:[ (]node:|node_modules\/order-ingestion\/|\(<anonymous>\))/;

/** Prints a stack with one frame per line, and only the frames of the application and its libraries, if it has any. */
function prettyStack(stack: unknown): string {
  if (typeof stack !== 'string') return JSON.stringify(stack);
  const all = stack.split('\n').map((line) => line.replaceAll(/\p{Cc}/gu, ' '));
  const own = all.filter((line) => !INTERNAL_FRAME.test(line));
  return (own.some((line) => /^ +at /.test(line)) ? own : all).join('\n');
}

const PRETTY = {
  colorize: true,
  ignore: 'pid,hostname',
  translateTime: 'HH:MM:ss.l',
  // By default, `error` would be printed last, below its stack.
  errorLikeObjectKeys: ['err'],
  customPrettifiers: { stack: prettyStack },
};

/** Loads pino-pretty if it is installed. It is an optional dependency, because production logs are JSON. */
function loadPretty(): typeof import('pino-pretty') | undefined {
  try {
    return createRequire(import.meta.url)('pino-pretty') as typeof import('pino-pretty');
  } catch {
    return undefined;
  }
}

export const canPrettify = (): boolean => loadPretty() !== undefined;

/** Formats JSON log lines like `LOG_FORMAT=pretty`. Other lines pass through unchanged. */
export function createPrettifier(): (line: string) => string[] {
  const prettify = loadPretty()?.prettyFactory(PRETTY);
  return (line) => (prettify === undefined ? [line] : prettify(line).trimEnd().split('\n'));
}

export const serializers = { err: loggable };

export interface LogSettings {
  LOG_LEVEL: string;
  LOG_FORMAT: 'auto' | 'json' | 'pretty';
}

/** Creates the process logger. Log lines about a message always use the `message_id`, `attempt` and `source` fields. */
export function createLogger(name: string, configuration: LogSettings, output = standardOutput): Logger {
  const { LOG_FORMAT: format, LOG_LEVEL: level } = configuration;
  const pretty = format === 'pretty' || (format === 'auto' && process.stdout.isTTY) ? loadPretty() : undefined;
  if (pretty) return pino({ name, level, serializers }, pretty.build({ ...PRETTY, sync: true }));
  const logger = pino({ name, level, serializers }, output());
  if (format === 'pretty') logger.warn('LOG_FORMAT=pretty needs another package: npm install pino-pretty');
  return logger;
}

/**
 * A pino logger, such as `app.log` in Fastify, or any object with the same methods `trace`, `debug`, `info`, `warn`, `error`, `fatal` and
 * `child`.
 */
export interface HostLogger extends Record<
  'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal',
  (fields: object, text?: string) => void
> {
  child(fields: Record<string, unknown>): HostLogger;
}

/** Creates the logger for an embedded service. Avoids buffered output, which would register a process exit listener. */
export const createEmbeddedLogger = (name: string, settings: LogSettings, given: HostLogger | undefined): Logger =>
  given
    ? (given as unknown as Logger).child({ component: name }, { serializers })
    : createLogger(name, settings, () => process.stdout);

/** Writes lines as buffers. With strings, pino copies all pending lines on every write, which is slow when thousands of messages fail. */
function standardOutput(): DestinationStream & { flushSync?: () => void } {
  // If `process.stdout.write` has been patched, write through it, as pino does.
  if (Object.hasOwn(process.stdout, 'write')) return process.stdout;
  const bytes = destination({ dest: 1, sync: false, contentMode: 'buffer' });
  return { write: (line) => bytes.write(Buffer.from(line) as unknown as string), flushSync: () => bytes.flushSync() };
}
