// Rules for the arguments of the functions that start services and run commands.
import type { VerifyOptions } from '../../apis/verify/command.ts';
import type { RepublishOptions } from '../../apis/verify/republish.ts';
import type { ConsumerOptions, IdleOptions, StartOptions } from '../../config/start-options.ts';
import { fieldsOf } from '../../messages/body.ts';
import { SERVICES } from '../../messages/services.ts';
import {
  ANYTHING,
  FLAG,
  FUNCTION,
  hasMethods,
  LOGGER,
  NAME,
  OBJECT,
  objectWith,
  optional,
  quoting,
  rule,
  SIGNAL,
  STRING,
  STRINGS,
} from '../../runtime/arguments.ts';
import type { ImportOptions } from '../queues/importing/options.ts';

const isKinds = (value: unknown) => hasMethods(value, 'get', 'values');
export const CONFIG = rule('the result of defineConfig', (value) => isKinds(fieldsOf(value).kinds));
export const CONFIG_OR_KINDS = rule(
  `${CONFIG.expected} or kindsOf`,
  (value) => CONFIG.accepts(value) || isKinds(value),
);
export const CONFIG_OR_LIST = rule(
  `${CONFIG.expected} or a list of kinds`,
  (value) => CONFIG.accepts(value) || Array.isArray(value),
);
export const ENV = rule(
  'environment variables, such as process.env',
  (value) => OBJECT.accepts(value) && !CONFIG.accepts(value),
);
export const FASTIFY = rule('a Fastify instance', (value) => hasMethods(value, 'addHook'));
export const WEB_URL = optional(rule('a URL', (value) => STRING.accepts(value) || hasMethods(value, 'toJSON')));

const DATABASE = { databaseUrl: optional(STRING), databasePassword: optional(FUNCTION) };
const START = { ...DATABASE, settings: optional(OBJECT), env: optional(ENV), logger: LOGGER, signal: optional(SIGNAL) };
export const START_OPTIONS = objectWith<StartOptions>(START);
export const CONSUMER_OPTIONS = objectWith<ConsumerOptions>({ ...START, services: SERVICES });
const DURATION = rule('a duration, such as 50s', STRING.accepts);
export const IDLE_OPTIONS = objectWith<IdleOptions>({ ...START, services: SERVICES, maxTime: optional(DURATION) });

// `startMounted` checks `authorize`.
const DESK = { config: CONFIG, ...DATABASE, settings: START.settings, env: START.env, authorize: ANYTHING };
export const DESK_OPTIONS = objectWith({
  ...DESK,
  // Fastify passes these on from `register`.
  prefix: ANYTHING,
  logLevel: ANYTHING,
  logSerializers: ANYTHING,
});

const PREFIX = rule('a path, such as /ops', (value) => typeof value === 'string' && /^(\/[^?#*]*)?$/.test(value));
export const HANDLER_OPTIONS = objectWith({ ...DESK, prefix: PREFIX, logger: LOGGER });

export const VERIFY_OPTIONS = objectWith<VerifyOptions>({
  tables: optional(STRINGS),
  repair: FLAG,
  onDifference: optional(FUNCTION),
  onProgress: optional(FUNCTION),
});

export const REPUBLISH_OPTIONS = objectWith<RepublishOptions>({
  table: NAME,
  source: optional(STRING),
  kind: optional(STRING),
  from: ANYTHING,
  to: ANYTHING,
  rerun: FLAG,
  wait: FLAG,
  onProgress: optional(FUNCTION),
});

const AS = quoting(rule("'dead' or 'waiting'", (value) => value === 'dead' || value === 'waiting'));
export const IMPORT_OPTIONS = objectWith<ImportOptions>({
  queue: NAME,
  kind: NAME,
  as: optional(AS),
  url: optional(STRING),
  source: optional(STRING),
  errorHeader: optional(STRING),
  readQuorum: FLAG,
  signal: optional(SIGNAL),
  onProgress: optional(FUNCTION),
});
