import type { Static, TProperties } from 'typebox';
import type { Kinds } from '../messages/message-kind.ts';
import { settingsOfPlugins } from '../messages/plugin.ts';
import { SETTING_PREFIX } from '../runtime/configuration.ts';
import { suggest } from '../runtime/options.ts';
import * as groups from '../runtime/settings.ts';
import { launcherSettings } from '../runtime/launcher-settings.ts';
import { ORDER_SETTINGS } from './order-settings.ts';
import { REFUSED_SETTINGS, refuseOtherDatabase } from './refused-settings.ts';

const CORE = {
  ...{ ...groups.processSettings, ...groups.databaseSettings, ...groups.rabbitmqSettings },
  ...{ ...groups.destinationSettings, ...groups.consumerSettings, ...groups.attemptLogSettings },
  ...{ ...groups.webSettings, ...groups.sourceSettings, ...groups.kafkaRelaySettings, ...launcherSettings },
};

/** All settings allowed in a config. */
export const KNOWN_SETTINGS = { ...CORE, ...ORDER_SETTINGS };

/**
 * Settings by the names of their environment variables, such as `{ MAX_ATTEMPTS: 5, LOG_LEVEL: 'warn' }`. The reference of the settings lists
 * them all.
 */
export type Settings = { [Name in keyof typeof KNOWN_SETTINGS]?: Static<(typeof KNOWN_SETTINGS)[Name]> };

/** Returns the core settings, plus any settings added by these kinds' plugins. */
export const settingsFor = (kinds: Kinds): typeof CORE => ({ ...settingsOfPlugins(kinds), ...CORE });

export const findSetting = (name: string): TProperties[string] | undefined =>
  Object.entries(KNOWN_SETTINGS).find(([known]) => known === name)?.[1];

/** Lists the settings that `env` has with the prefix. Skips what Kubernetes sets for a service such as `ingestion-web`: INGESTION_WEB_PORT=tcp://… */
export const prefixedIn = (env: NodeJS.ProcessEnv): string[] =>
  Object.entries(env)
    .filter(([name, text]) => name.startsWith(SETTING_PREFIX) && text !== undefined && !text.startsWith('tcp://'))
    .map(([name]) => name.slice(SETTING_PREFIX.length))
    .filter(findSetting);

/**
 * Gives each setting the value of its prefixed variable. An empty one hides the plain variable. All other code reads the plain names.
 * Throws a `ConfigurationError` if a variable that we refuse names another database.
 */
export function resolvePrefixed(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const prefixed = prefixedIn(env);
  const hidden = new Set(prefixed);
  const values = prefixed.map((name) => [name, env[SETTING_PREFIX + name]] as const).filter(([, text]) => text);
  const resolved: NodeJS.ProcessEnv = Object.fromEntries([
    ...Object.entries(env).filter(([name]) => !hidden.has(name)),
    ...values,
  ]);
  refuseOtherDatabase(resolved);
  return resolved;
}

/** Leaves out empty variables, which count as unset. Empty prefixed settings stay, because they hide the plain ones. */
export function withoutEmpty(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const kept = new Set(prefixedIn(env).map((name) => SETTING_PREFIX + name));
  return Object.fromEntries(Object.entries(env).filter(([name, text]) => kept.has(name) || text));
}

/** Copies plain values to the prefixed variables that are set, so that changes to a resolved environment survive when it is resolved again. */
export const pinSettings = (env: NodeJS.ProcessEnv, names = prefixedIn(env)): NodeJS.ProcessEnv => ({
  ...env,
  ...Object.fromEntries(names.map((name) => [SETTING_PREFIX + name, env[name] ?? ''])),
});

/** Prepares a resolved environment for a child process, in which handlers must find the application's own values under the plain names. */
export function forChildProcess(env: NodeJS.ProcessEnv, original = process.env): NodeJS.ProcessEnv {
  const shadowed = prefixedIn(env).filter((name) => original[name] && (env[name] ?? '') === env[SETTING_PREFIX + name]);
  return { ...pinSettings(env), ...Object.fromEntries(shadowed.map((name) => [name, original[name]])) };
}

/**
 * Adds the prefixed name to each line of an error that is about a plain variable, because the application may need that variable for
 * itself. Such a line begins with the name of a setting. `variables` must not include the settings from the config or from options.
 */
export function withPrefixHints(message: string, variables: NodeJS.ProcessEnv): string {
  const hidden = new Set(prefixedIn(variables));
  const isPlain = (name: string) => findSetting(name) && variables[name] && !hidden.has(name);
  const withHint = (line: string) => {
    const name = findSetting(line.split(/[ :]/, 1).join()) && line.match(/\w+/g)?.find(isPlain);
    if (!name || line.includes(SETTING_PREFIX + name)) return line;
    return `${line.replace(/\.$/, '')}. If ${name} belongs to your application, override it with ${SETTING_PREFIX}${name}, which may be empty`;
  };
  return message.split('\n').map(withHint).join('\n');
}

export function unknownSetting(name: string): string {
  const replacement = REFUSED_SETTINGS.get(name);
  const advice = replacement
    ? `Rename it to ${replacement}`
    : suggest(name, Object.keys(KNOWN_SETTINGS), 'The package lists all settings in docs/settings.env');
  return `settings: ${name} does not exist. ${advice}`;
}
