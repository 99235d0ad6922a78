import type { SourceOrigin } from '../../apis/source/process.ts';
import type { Config } from '../../config/define.ts';
import { pluginSourceOf } from '../../messages/plugin.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { suggest } from '../../runtime/options.ts';

/** Returns what a source publishes: its tables, or else the rows of a plugin. Throws a `ConfigurationError` if there are neither. */
export function originOf({ sources, kinds }: Config, name: string): SourceOrigin {
  const origin = sources[name]?.attached ?? pluginSourceOf(kinds);
  if (origin) return origin;
  const hint = suggest(name, Object.keys(sources), 'Add it to sources');
  throw new ConfigurationError(`the config has no source "${name}". ${hint}`);
}
