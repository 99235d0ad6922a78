import { join } from 'node:path';
import type { Config } from '../config/define.ts';
import { sampleOf } from '../messages/sample.ts';
import { ADDRESS_FILE, dataFolder } from '../runtime/data-folder.ts';
import { withoutPassword } from '../runtime/url-login.ts';
import { inColumns } from '../runtime/columns.ts';
import { BY_MAKE, commandLine } from './command-line.ts';
import { isWeb, numbered, type Running } from './layout.ts';
import { USER } from './service.ts';

/** The arguments of the command `first-login`. Only a terminal may show a password, because other output often goes to a log. */
export const firstLoginFlags = (isTerminal: boolean): string[] => ['--token', ...(isTerminal ? [] : ['--no-password'])];

/** Returns a row for each address: title, URL and note. Without `password`, the rows only say where to find it. */
export function addressesOf(running: readonly Running[], password: string | undefined, desk: string): string[][] {
  return running.flatMap(({ service, url, copy = 1, isOwn }) => {
    const { path = '', note = '', noteIfOwn, asksForLogin, settings = [], links = [] } = service;
    const title = service.shownAs ?? service.title;
    // The URL of a user-provided server may contain a password, so redact it.
    if (isOwn) return [[title, withoutPassword(url), noteIfOwn ?? `your ${settings[0] ?? ''}`]];
    const login = asksForLogin ? `user ${USER}, password ${password ?? 'from SERVERS_PASSWORD, see .env'}` : note;
    const shown = password === undefined && url.includes('@') ? withoutPassword(url) : url;
    const address = [numbered(title, copy), shown + path, login];
    if (copy > 1) return [address];
    const pages = isWeb(service) ? [...links, ['dead-letter desk', '/desk', desk] as const] : links;
    return [address, ...pages.map(([name, page, about]) => [name, url + page, about])];
  });
}

export const addressTable = (addresses: readonly string[][]): string[] =>
  inColumns(addresses, false).map((line) => `  ${line}`);

/** The banner shown after a successful start. The `next` parameter is a hint on how to send a first message. */
export const readyText = (addresses: readonly string[][], seconds: string, next: string): string => `
Everything is ready (${seconds} s).

${addressTable(addresses).join('\n')}

${next}Ctrl-C stops everything and keeps the data.
`;

/**
 * Returns login instructions for the dead-letter desk. `answer` is the `first-login` command's output, which contains the password on the
 * first run and the password file's path after that. `show` is a prefix for that path, such as a `cat` command.
 */
export function deskNote(env: NodeJS.ProcessEnv, answer: string, show = 'in'): string {
  const command = commandLine(env, 'desk-user');
  if (!answer.startsWith('{')) return `${command} lists who may log in`;
  const login = JSON.parse(answer) as { user: string; password?: string; file?: string; isSet?: boolean };
  const { user, password, file, isSet } = login;
  if (password !== undefined) return `user ${user}, password ${password} (shown only once)`;
  if (isSet) return `user ${user}, password from DESK_OPERATOR_PASSWORD`;
  if (file !== undefined) return `user ${user}, password: ${show} ${file}`;
  return `user ${user}, password was changed; ${command} sets a new one`;
}

const NEXT_IN_DEMONSTRATION = `Next, in another terminal:

  make sample-desk   lets the services of other teams fail, and guides you through their desk
  make sample        inserts orders into both sources, and publishes them

`;

/** Returns a hint on how to send a first message, or an empty string if there is no sample command. */
export function nextStep(
  env: NodeJS.ProcessEnv,
  { kinds }: Pick<Config, 'kinds'>,
  running: readonly Running[],
): string {
  if (env[BY_MAKE]) return NEXT_IN_DEMONSTRATION;
  const { url = '' } = running.find(({ service }) => isWeb(service)) ?? {};
  const sample = sampleOf(kinds)?.replaceAll('{origin}', url);
  if (sample === undefined) return '';
  const loadToken = sample.includes('$INGESTION_TOKEN') ? `  . '${join(dataFolder(env), ADDRESS_FILE)}'\n` : '';
  return `Next, send a message from another terminal:\n\n${loadToken}  ${sample}\n\n`;
}
