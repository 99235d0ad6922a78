// Releases before 1.1.0 had no config. Their users edited `consumer/main.ts` and `messages/kinds.ts` in a clone of this repository.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Kinds } from '../../messages/message-kind.ts';
import { order } from '../orders/kind.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { reasonOf } from '../../runtime/logger.ts';
import type { Config } from '../../config/define.ts';
import { importFile } from '../../config/import-file.ts';
import { warningsOfKind } from '../../config/warnings.ts';
import { adaptKinds } from './kind.ts';

/** Returns the path of a file if the project is a clone in which it no longer forwards to `target`. */
function findEdited(file: string, target: string): string | undefined {
  const path = join(ROOT, file);
  // Other projects may have files with the same names.
  const isClone = existsSync(join(ROOT, 'plugins/orders/table.sql')) && existsSync(join(ROOT, 'consumer/process.ts'));
  return isClone && existsSync(path) && !readFileSync(path, 'utf8').includes(target) ? path : undefined;
}

/** Returns the path of `consumer/main.ts` if it starts the consumer itself, for example with the user's own handler. */
export const findOwnConsumer = (): string | undefined => findEdited('consumer/main.ts', '../cli/main.ts');

/** Adds the kinds that `messages/kinds.ts` lists to a config, and warns about the parts of the config that an edited `consumer/main.ts` ignores. */
export async function withEditsOfClone(given: Config): Promise<Config> {
  const list = findEdited('messages/kinds.ts', '../ingestion.config');
  const warnings = [...given.warnings];
  const ignored = given.listeners.length > 0 ? ['the listeners'] : [];
  let { kinds } = given;
  try {
    if (list !== undefined) {
      const { KINDS: listed } = (await importFile(list)) as { KINDS: Kinds };
      // The config is newer, so its kinds win, except for the standard kind `order`, whose handler the list may have replaced.
      const newer = [...kinds].filter(([name, kind]) => !listed.has(name) || kind.handle !== order.handle);
      warnings.push(...[...listed.values()].filter(({ name }) => !kinds.has(name)).flatMap(warningsOfKind));
      ignored.push(...[...kinds.keys()].filter((name) => !listed.has(name)).map((name) => `kind "${name}"`));
      kinds = new Map([...listed, ...newer]);
    }
  } catch (error) {
    warnings.push(
      `messages/kinds.ts cannot be loaded, so its kinds are ignored: ${reasonOf(error)}. Correct it, or list them in the config and delete it`,
    );
  }
  if (findOwnConsumer() !== undefined && ignored.length > 0)
    warnings.push(
      `consumer/main.ts starts the consumer without ${ignored.join(' and ')} of the config. Move your handler to the config, and delete that file`,
    );
  return { ...given, kinds: adaptKinds(kinds), warnings };
}
