// Hands the login link of `desk` to the person who has started it.
import { rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { readOrMakeSecret } from '../../apis/web/access/first-operator.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { Host } from '../../runtime/lifecycle.ts';

const WARNING = 'Anyone who opens this link is an operator until the desk stops';

/**
 * Resolves with the line to print. Only a terminal gets the link, because other output often goes to a log. Otherwise, the link is
 * in a file in `folder` that only this user can read, until the desk stops.
 */
export async function describeLogin(
  link: string,
  folder: string,
  { closers }: Pick<Host, 'closers'>,
  isTerminal = process.stdout.isTTY,
): Promise<string> {
  if (isTerminal) return `${WARNING}: ${link}`;
  const { origin, port } = new URL(link);
  // Several desks may share the folder.
  const name = `login-link-${port}`;
  const file = join(resolve(folder), name);
  try {
    // A desk that was killed leaves its file behind.
    await rm(file, { force: true });
    await readOrMakeSecret(folder, name, () => link);
  } catch (error) {
    return `The desk is at ${origin}/, but its login link cannot be saved (${reasonOf(error)}). Set DESK_OPERATOR_PASSWORD, or DESK_SECRETS_FOLDER to a writable folder.`;
  }
  closers.push('the file with the login link', () => rm(file, { force: true }));
  return `The desk is at ${origin}/, and its login link is in ${file}. ${WARNING}.`;
}
