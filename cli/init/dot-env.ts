import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { readDotEnv } from '../../config/project-settings.ts';
import { outputOf } from '../../local/services/process.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { appendToEnvFile } from '../../runtime/env-file.ts';

export const savedSettings = (folder: string): NodeJS.ProcessEnv => readDotEnv(join(folder, '.env')).values;

/** Percent-encodes single quotes, because `.env` has no way to escape them. */
const escaped = (url: string): string => url.replaceAll("'", '%27');

/**
 * Resolves with a function that appends the URLs to `.env` and makes the file readable only by its owner. Rejects with a
 * `ConfigurationError` if a variable is already set to a different value, or if Git tracks the file.
 */
export async function planSecrets(folder: string, urls: Readonly<Record<string, string>>): Promise<() => void> {
  const saved = savedSettings(folder);
  for (const [name, url] of Object.entries(urls))
    for (const [place, value] of Object.entries({ '.env': saved[name], 'the environment': process.env[name] }))
      if (value && escaped(value) !== escaped(url)) {
        const otherwise = name === 'DESTINATION_DATABASE_URL' ? 'leave out --to' : 'choose another name with --source';
        throw new ConfigurationError(`${name} has another value in ${place}. Remove it there, or ${otherwise}`);
      }
  const lines = Object.entries(urls).flatMap(([name, url]) => (saved[name] ? [] : `${name}='${escaped(url)}'\n`));
  if (lines.length > 0 && (await isTracked(folder)))
    throw new ConfigurationError(
      'Git tracks .env, so it would publish the passwords in it. Run git rm --cached .env, or use another folder',
    );
  return () => appendToEnvFile(join(folder, '.env'), lines.join(''));
}

/** Generates a source API token in `.env`, unless a token exists or Git tracks the file. Resolves with the lines to print. */
export async function saveSourceToken(folder: string): Promise<string[]> {
  if (savedSettings(folder).SOURCE_API_TOKEN) return [];
  if (await isTracked(folder))
    return ['did not generate SOURCE_API_TOKEN, because Git tracks .env: set it before you add a source'];
  appendToEnvFile(join(folder, '.env'), `SOURCE_API_TOKEN=${randomBytes(32).toString('hex')}\n`);
  return ['generated SOURCE_API_TOKEN in .env, which protects the APIs of sources'];
}

const isTracked = async (folder: string): Promise<boolean> =>
  (await outputOf('git', ['ls-files', '.env'], { cwd: folder })) !== '';
