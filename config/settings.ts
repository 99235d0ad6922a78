import type { Static, TObject, TProperties } from 'typebox';
import type { Kinds } from '../messages/message-kind.ts';
import { settingsOfPlugins } from '../messages/plugin.ts';
import { suggest } from '../runtime/options.ts';
import { namesOf, type RELEASED_NAMES } from '../runtime/released-names.ts';
import * as groups from '../runtime/settings.ts';
import { launcherSettings } from '../runtime/launcher-settings.ts';
import { FORMER_CORE_SETTINGS } from './order-settings.ts';

const CORE = {
  ...{ ...groups.processSettings, ...groups.databaseSettings, ...groups.rabbitmqSettings },
  ...{ ...groups.destinationSettings, ...groups.consumerSettings, ...groups.attemptLogSettings },
  ...{ ...groups.webSettings, ...groups.sourceSettings, ...groups.kafkaRelaySettings, ...launcherSettings },
};

/** All settings allowed in a config, keyed by their current names. */
export const KNOWN_SETTINGS = { ...CORE, ...FORMER_CORE_SETTINGS };

type Current = Partial<Static<TObject<typeof KNOWN_SETTINGS>>>;
/**
 * Settings by the names of their environment variables, such as `{ MAX_ATTEMPTS: 5, LOG_LEVEL: 'warn' }`. The reference of the settings lists
 * them all.
 */
export type Settings = Current & {
  [Name in keyof typeof RELEASED_NAMES as (typeof RELEASED_NAMES)[Name]]?: Current[Name];
};

/** Returns the core settings, plus any settings added by these kinds' plugins. */
export const settingsFor = (kinds: Kinds): typeof CORE => ({ ...settingsOfPlugins(kinds), ...CORE });

/** Returns the schema of a setting, given its current or former name. */
export function findSetting(name: string): TProperties[string] | undefined {
  const [current = name] = namesOf(name);
  return Object.entries(KNOWN_SETTINGS).find(([known]) => known === current)?.[1];
}

export const unknownSetting = (name: string): string =>
  `settings: ${name} does not exist. ${suggest(name, Object.keys(KNOWN_SETTINGS), 'The package lists all settings in docs/settings.env')}`;
