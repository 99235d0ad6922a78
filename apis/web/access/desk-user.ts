import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import {
  addUser,
  changeUser,
  endSessions,
  findUser,
  listUsers,
  type User,
  type UserRole,
  writeAudit,
} from '../../../db/destination/access/users.ts';
import { createPool, inTransaction, type Pool } from '../../../db/pool.ts';
import { inColumns } from '../../../runtime/columns.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import { createLogger } from '../../../runtime/logger.ts';
import { readWebConfiguration } from '../configuration.ts';
import { DESK_USER_USAGE } from './desk-user-usage.ts';
import { forgetOperatorPassword } from './first-operator.ts';
import { createPasswords, generatePassword, SHORTEST_PASSWORD } from './passwords.ts';
import { readTeams, requireValidName, shownRole, userOfMachine } from './token-command.ts';
import { requireAddress } from '../../../db/destination/address.ts';

/** Runs a `desk-user` subcommand against DESTINATION_DATABASE_URL and prints the result. Resolves with the exit code. Rejects on database errors. */
export async function runDeskUser(env: NodeJS.ProcessEnv, args: string[]): Promise<number> {
  try {
    process.stdout.write(await resultOf(env, args));
    return 0;
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    process.stderr.write(`${error.message.trimEnd()}\n`);
    return 1;
  }
}

/** Resolves with the text to print. Rejects with a `ConfigurationError` or a database error. */
async function resultOf(env: NodeJS.ProcessEnv, args: string[]): Promise<string> {
  const { request, fromStdin } = readArguments(args);
  const configuration = readWebConfiguration(env);
  requireAddress(env);
  const logger = createLogger('desk-user', { LOG_LEVEL: 'error', LOG_FORMAT: configuration.LOG_FORMAT });
  const pool = createPool(configuration.destinationUrl, { name: 'desk-user', logger, max: 1 });
  try {
    if (request.command === 'list') return tableOf(await listUsers(pool));
    const password = fromStdin ? (await text(process.stdin)).replace(/\r?\n$/, '') : undefined;
    const known = request.command === 'add' ? undefined : await findUser(pool, request.name);
    const name = known?.name ?? request.name;
    const done = await change(pool, { ...request, name }, password);
    // Delete the generated password file, which is now stale.
    if (request.command === 'password' && name === configuration.operator.name)
      await forgetOperatorPassword(configuration.secretsFolder);
    return done;
  } finally {
    await pool.end();
  }
}

type DeskRequest = { command: 'list' } | UserRequest;
type UserRequest =
  | { command: 'add' | 'role'; name: string; role: UserRole; teams: User['teams'] | undefined }
  | { command: 'password' | 'disable' | 'enable'; name: string };

const OPTIONS = {
  role: { type: 'string' },
  team: { type: 'string', multiple: true },
  global: { type: 'boolean' },
  'password-stdin': { type: 'boolean', default: false },
} as const;

function readArguments(args: string[]): { request: DeskRequest; fromStdin: boolean } {
  try {
    const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
    return { request: requestOf(positionals, values), fromStdin: values['password-stdin'] };
  } catch (error) {
    throw error instanceof ConfigurationError ? error : new ConfigurationError(DESK_USER_USAGE);
  }
}

function requestOf(
  [command, name, ...more]: string[],
  { role, team, global }: { role?: string; team?: string[]; global?: boolean },
): DeskRequest {
  if (team && global) throw new ConfigurationError('Give either --team or --global, but not both.');
  if ((team ?? global) && command !== 'add' && command !== 'role')
    throw new ConfigurationError('--team and --global only work with add and role.');
  if (command === 'list' && name === undefined) return { command };
  if (name !== undefined && more.length === 0) {
    // Without either flag, `role` keeps the teams, so that a promotion does not make a member global.
    if ((command === 'add' || command === 'role') && (role === 'viewer' || role === 'operator'))
      return { command, name, role, teams: global ? null : readTeams(team) };
    if (command === 'password' || command === 'disable' || command === 'enable') return { command, name };
  }
  throw new Error('there is no such command');
}

function tableOf(users: readonly User[]): string {
  const rows = users.map(({ name, role, teams, createdAt, disabledAt }) => [
    name,
    shownRole(role, teams),
    disabledAt ? `disabled since ${disabledAt.toISOString()}` : `since ${createdAt.toISOString()}`,
  ]);
  return inColumns(rows, false)
    .map((line) => `${line}\n`)
    .join('');
}

/** Atomically updates a user and ends their sessions. Resolves with the text to print. */
async function change(pool: Pool, request: UserRequest, given: string | undefined): Promise<string> {
  const { command, name } = request;
  requireValidName(name);
  const needsPassword = command === 'add' || command === 'password';
  const password = given ?? generatePassword();
  if (needsPassword && password.length < SHORTEST_PASSWORD)
    throw new ConfigurationError(`The password is too short. Use at least ${SHORTEST_PASSWORD} characters.`);
  const passwordHash = needsPassword ? await createPasswords().hash(password) : '';
  const role = 'role' in request && { role: request.role, teams: request.teams };
  await inTransaction(pool, async (client) => {
    if (request.command === 'add') {
      if (!(await addUser(client, { name, role: request.role, teams: request.teams ?? null, passwordHash })))
        throw new ConfigurationError(`The name ${name} is taken. Choose another one.`);
    } else {
      const changed = role || (command === 'password' ? { passwordHash } : { disabled: command === 'disable' });
      if (!(await changeUser(client, name, changed)))
        throw new ConfigurationError(
          `The desk has no user ${name}. "order-ingestion desk-user list" shows all of them.`,
        );
    }
    await endSessions(client, name);
    const actor = `desk-user (${userOfMachine()})`;
    await writeAudit(client, { actor, action: ACTIONS[command], detail: { name, ...role } });
  });
  return needsPassword && given === undefined ? `Done. Password of ${name}: ${password}\n` : 'Done.\n';
}

const ACTIONS: Record<UserRequest['command'], string> = {
  add: 'user_added',
  password: 'password_changed',
  role: 'role_changed',
  disable: 'user_disabled',
  enable: 'user_enabled',
};
