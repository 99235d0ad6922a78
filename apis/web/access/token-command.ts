// The `token` command. Like `desk-user`, it accesses the database directly, so creating the first token requires no login.
import { userInfo } from 'node:os';
import { type ApiToken, listTokens } from '../../../db/destination/access/api-tokens.ts';
import { USER_NAME } from '../../../db/destination/access/users.ts';
import { isDatabaseError } from '../../../db/errors.ts';
import { createPool, type Pool } from '../../../db/pool.ts';
import { faultOfTeamName } from '../../../messages/teams.ts';
import { ConfigurationError, isDuration, parseDuration, readConfiguration } from '../../../runtime/configuration.ts';
import { CodedError } from '../../../runtime/errors.ts';
import { inColumns } from '../../../runtime/columns.ts';
import { createLogger } from '../../../runtime/logger.ts';
import { destinationSettings } from '../../../runtime/settings.ts';
import { createToken, revokeToken } from './tokens.ts';
import { requireAddress } from '../../../db/destination/address.ts';

export const LONGEST_LIFETIME = '10y';

/** Runs the callback with a destination pool and with the local OS user's name, which it needs for the audit log. */
export async function withTokens<T>(
  env: NodeJS.ProcessEnv,
  work: (pool: Pool, actor: string) => Promise<T>,
): Promise<T> {
  const { DESTINATION_DATABASE_URL: url } = readConfiguration(destinationSettings, env);
  requireAddress(env);
  const logger = createLogger('token', { LOG_LEVEL: 'silent', LOG_FORMAT: 'json' });
  const pool = createPool(url, { name: 'token', logger, max: 1 });
  try {
    return await work(pool, `command line (${userOfMachine()})`);
  } catch (error) {
    if (!isDatabaseError(error, 'undefined_table')) throw error;
    const message = 'The destination has no table for tokens yet. Start the system, or run "order-ingestion migrate".';
    throw new CodedError('NOT_MIGRATED', message, { cause: error });
  } finally {
    await pool.end();
  }
}

/** Returns the OS username, or the UID if the user has no name, as can happen in a container. */
export function userOfMachine(): string {
  try {
    return userInfo().username;
  } catch {
    return `user ${process.getuid?.()}`;
  }
}

/** Throws a `ConfigurationError` if a username or token name is invalid. */
export function requireValidName(name: string): void {
  if (!new RegExp(USER_NAME).test(name))
    throw new ConfigurationError(
      `"${name}" is not a valid name. Use 1 to 63 letters, digits and . _ @ -, starting with a letter or digit.`,
    );
}

/** Returns the values of `--team` without repeats. Throws a `ConfigurationError` if one is invalid. */
export function readTeams(names: readonly string[] | undefined): string[] | undefined {
  const [fault] = (names ?? []).flatMap((name) => faultOfTeamName(name) ?? []);
  if (fault !== undefined) throw new ConfigurationError(`${fault}. For several teams, repeat --team.`);
  return names && [...new Set(names)];
}

export const shownRole = (role: string, teams: readonly string[] | null): string =>
  teams ? `${role} in ${teams.join(', ')}` : role;

/** Prints only the token on standard output, so that a script can capture it. */
export async function printNewToken(
  env: NodeJS.ProcessEnv,
  name: string,
  { role, team, expires }: { role: ApiToken['role']; team?: string[]; expires: string },
): Promise<void> {
  requireValidName(name);
  const teams = readTeams(team) ?? null;
  if (teams && role === 'sender')
    throw new ConfigurationError(
      'A sender only sends jobs, which belong to no team. Remove --team, or choose another role.',
    );
  const lifetime = isDuration(expires) ? parseDuration(expires) : 0;
  if (lifetime <= 0 || lifetime > parseDuration(LONGEST_LIFETIME))
    throw new ConfigurationError(
      `--expires must be a number and a unit, such as 12h, 90d or 1y, and at most ${LONGEST_LIFETIME}.`,
    );
  const expiresAt = new Date(Date.now() + lifetime);
  const token = await withTokens(env, (pool, actor) => createToken(pool, { name, role, teams, expiresAt }, actor));
  process.stderr.write(
    `Created the token ${name} with the role ${shownRole(role, teams)}, valid until ${timeOf(expiresAt)}. It is shown only once:\n`,
  );
  process.stdout.write(`${token}\n`);
}

export async function printTokens(env: NodeJS.ProcessEnv, { json = false }: { json?: boolean }): Promise<void> {
  const tokens = (await withTokens(env, listTokens)).map(({ createdAt, expiresAt, lastUsedAt, ...token }) => ({
    ...token,
    created_at: createdAt,
    expires_at: expiresAt,
    last_used_at: lastUsedAt,
  }));
  const rows = tokens.map(({ name, role, teams, state, created_at, expires_at, last_used_at }) => [
    ...[name, shownRole(role, teams), state],
    ...[created_at, expires_at, last_used_at].map((time) => (time ? timeOf(time) : 'never')),
  ]);
  const table = inColumns([['name', 'role', 'state', 'created', 'expires', 'last used'], ...rows], false).join('\n');
  const none = 'There are no tokens. "order-ingestion token create NAME --role ROLE" creates one.';
  process.stdout.write(`${json ? JSON.stringify({ tokens }) : rows.length > 0 ? table : none}\n`);
}

export async function printRevocation(env: NodeJS.ProcessEnv, name: string): Promise<void> {
  await withTokens(env, (pool, actor) => revokeToken(pool, name, actor));
  process.stdout.write(`Revoked the token ${name}.\n`);
}

const timeOf = (time: Date): string => `${time.toISOString().slice(0, 16).replace('T', ' ')} UTC`;
