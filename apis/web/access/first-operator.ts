import { randomBytes, randomUUID } from 'node:crypto';
import { chmod, link, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import ms from 'ms';
import { useToken } from '../../../db/destination/access/api-tokens.ts';
import {
  addUser,
  changeUser,
  endSessions,
  hasUsers,
  lockUsers,
  findUser,
  removeCustomers,
  writeAudit,
} from '../../../db/destination/access/users.ts';
import { inTransaction, type Pool, type PoolClient } from '../../../db/pool.ts';
import { isError, reasonOf } from '../../../runtime/errors.ts';
import { readWebConfiguration } from '../configuration.ts';
import { generatePassword } from './passwords.ts';
import type { LoginServices } from './routes.ts';
import { withTokens } from './token-command.ts';
import { createToken, generateToken, hashOfToken, revokeToken } from './tokens.ts';

/**
 * Creates the first operator if no user exists. Uses the configured password, or generates one and saves it in `folder`. A configured password also overrides
 * that user's current password and ends their sessions. Safe to call concurrently from several processes. On failure, the database is unchanged.
 */
export async function ensureFirstOperator(
  services: Pick<LoginServices, 'pool' | 'passwords' | 'logger'>,
  { name, password: given }: { name: string; password: string | undefined },
  folder: string,
): Promise<void> {
  const { pool, passwords, logger } = services;
  const read = async (client: Pool | PoolClient) => {
    const known = await findUser(client, name);
    // A customer may have signed up with this name before the operator existed.
    return known?.role === 'customer' ? undefined : known;
  };
  const user = await read(pool);
  if (await (given === undefined ? hasUsers(pool) : user && passwords.matches(given, user.passwordHash))) return;

  // Write the file first: if only the hash were stored, the password would be lost.
  const password = given ?? (await readOrMakeSecret(folder, SECRET_FILES.operatorPassword, generatePassword));
  // Hash outside the transaction. On a busy machine, hashing can exceed the idle-in-transaction timeout.
  const passwordHash = await passwords.hash(password);
  if (given !== undefined) await forgetOperatorPassword(folder);
  const done = await inTransaction(pool, async (client) => {
    await lockUsers(client);
    const hasChanged =
      given === undefined ? await hasUsers(client) : (await read(client))?.passwordHash !== user?.passwordHash;
    if (hasChanged) return undefined;
    if (user !== undefined) {
      await changeUser(client, user.name, { passwordHash });
      await endSessions(client, user.name);
      await writeAudit(client, { actor: '', action: 'password_changed', detail: { name, by: 'setting' } });
      return 'the first operator now has the password from the settings';
    }
    await removeCustomers(client, name);
    await addUser(client, { name, role: 'operator', passwordHash });
    const why = given === undefined ? { first: true } : { by: 'setting' };
    await writeAudit(client, { actor: '', action: 'user_added', detail: { name, role: 'operator', ...why } });
    return given === undefined
      ? `created the first operator; the password is in ${join(folder, SECRET_FILES.operatorPassword)}`
      : 'created the first operator with the password from the settings';
  });
  if (done !== undefined) {
    logger.info({ user: name }, done);
    return;
  }

  // Another process wrote the user first. Retry if the password is configured. If we generated one and it does not work, delete its file.
  if (given !== undefined) return ensureFirstOperator(services, { name, password: given }, folder);
  const created = await read(pool);
  if (created && !(await passwords.matches(password, created.passwordHash))) await forgetOperatorPassword(folder);
}

/**
 * Prints the first operator's login as a JSON line, bypassing the log. A generated password is printed the first time, and later only the
 * path of its file. A password from the settings appears only as `isSet: true`. If the user has changed the password, only the username is
 * printed. With the `token` option, also prints an operator API token, or the reason why there is none. With `password: false`,
 * it prints the path from the start.
 */
export async function printFirstLogin(env: NodeJS.ProcessEnv, { token = false, password = true } = {}): Promise<void> {
  const { secretsFolder, operator } = readWebConfiguration(env);
  const login = operator.password === undefined ? await generatedLogin(secretsFolder, password) : { isSet: true };
  const forCommands =
    token &&
    (await tokenOfStart(env, secretsFolder).then(
      (text) => ({ token: text }),
      (error: unknown) => ({ tokenFault: reasonOf(error) }),
    ));
  process.stdout.write(`${JSON.stringify({ user: operator.name, ...login, ...forCommands })}\n`);
}

/** The `start` command only renews its API token at startup, and may then run for months, so it renews long before expiry. In milliseconds. */
const START_TOKEN = { lifetime: ms('2y'), minRemaining: ms('1y') };

/** Returns the API token for local CLI commands. Reuses the saved token unless it has been revoked or is due for rotation. */
function tokenOfStart(env: NodeJS.ProcessEnv, folder: string): Promise<string> {
  return withTokens(env, async (pool, actor) => {
    const held = await readSecret(folder, SECRET_FILES.startToken);
    const known = held === undefined ? undefined : await useToken(pool, hashOfToken(held));
    if (held !== undefined && known?.state === 'valid') {
      if (known.expiresAt.getTime() - Date.now() > START_TOKEN.minRemaining) return held;
      await revokeToken(pool, known.name, actor);
    }
    await rm(join(folder, SECRET_FILES.startToken), { force: true });
    // Write the file first, so that an unwritable folder does not leave an orphaned token in the database.
    const token = await readOrMakeSecret(folder, SECRET_FILES.startToken, generateToken);
    // Use a random suffix, because several machines may share one destination.
    const name = `start-${randomBytes(3).toString('hex')}`;
    const expiresAt = new Date(Date.now() + START_TOKEN.lifetime);
    return createToken(pool, { name, role: 'operator', expiresAt }, actor, token);
  });
}

async function generatedLogin(folder: string, mayShow: boolean): Promise<{ password?: string; file?: string }> {
  const password = await readSecret(folder, SECRET_FILES.operatorPassword);
  if (password === undefined) return {};
  const isFirst =
    mayShow && (await writeNew(join(folder, SECRET_FILES.shown), '').then(() => true, passOver('EEXIST')));
  return isFirst ? { password } : { file: join(folder, SECRET_FILES.operatorPassword) };
}

/** Files in `DESK_SECRETS_FOLDER`. */
export const SECRET_FILES = {
  signingSecret: 'signing-secret',
  /** The generated password of the first operator. Deleted when the password changes. */
  operatorPassword: 'operator-password',
  /** A marker file, created once the generated password has been shown. */
  shown: 'operator-password.shown',
  /** The API token that `start` passes to the other commands. */
  startToken: 'start-token',
};

/** The minimum length of the signing secret, in characters. HS256 needs 256 bits. */
export const SHORTEST_SECRET = 32;

/** Reads the token signing secret, creating it if needed. Processes that share the folder share the secret. */
export async function readSigningSecret(folder: string): Promise<string> {
  const make = () => randomBytes(48).toString('base64url');
  const secret = await readOrMakeSecret(folder, SECRET_FILES.signingSecret, make);
  if (secret.length >= SHORTEST_SECRET) return secret;
  const file = join(folder, SECRET_FILES.signingSecret);
  throw new Error(
    `the secret in ${file} is shorter than ${SHORTEST_SECRET} characters; delete the file to get a new one`,
  );
}

/** Reads a secret file, creating it with `make` if it is missing. Concurrent processes get the same secret. */
export async function readOrMakeSecret(folder: string, name: string, make: () => string): Promise<string> {
  const held = await readSecret(folder, name);
  if (held !== undefined) return held;
  // If the folder already exists, its permissions are left unchanged.
  await mkdir(folder, { recursive: true, mode: 0o700 });
  // Write to a temp file first, so that other processes never read a partial secret. `link` fails if the target exists.
  const draft = join(folder, `.${name}.${randomUUID()}`);
  try {
    await writeNew(draft, `${make()}\n`);
    await link(draft, join(folder, name)).catch(passOver('EEXIST'));
  } finally {
    await rm(draft, { force: true });
  }
  const made = await readSecret(folder, name);
  if (made === undefined) throw new Error(`${join(folder, name)} was deleted while it was being created`);
  return made;
}

/** Reads a secret file, or resolves with undefined if it is missing. Restricts the file to its owner where possible. */
export async function readSecret(folder: string, name: string): Promise<string | undefined> {
  const path = join(folder, name);
  const text = await readFile(path, 'utf8').catch(passOver('ENOENT'));
  if (text !== undefined) await chmod(path, 0o600).catch(passOver('EPERM', 'EROFS', 'ENOENT'));
  return text?.trim();
}

/** Deletes the generated password. Call it after the first operator's password has changed. */
export async function forgetOperatorPassword(folder: string): Promise<void> {
  await rm(join(folder, SECRET_FILES.operatorPassword), { force: true });
  await rm(join(folder, SECRET_FILES.shown), { force: true });
}

/** Creates a file that only its owner can read. Rejects if the file exists. */
const writeNew = (path: string, text: string): Promise<void> =>
  writeFile(path, text, { flag: 'wx', mode: 0o600, flush: true });

/** Returns a `catch` handler that ignores the given error codes. */
export const passOver =
  (...codes: string[]) =>
  (error: unknown): undefined => {
    if (!(isError(error) && 'code' in error && codes.includes(String(error.code)))) throw error;
  };
