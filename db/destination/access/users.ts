import type { Scope } from '../dead-letters/scope.ts';
import { hasRow, type Pool, type PoolClient, rowsOf } from '../../pool.ts';

type Client = Pool | PoolClient;

/** In ascending order of privilege: each role includes the previous ones. Customers see only their own orders. */
export const USER_ROLES = ['customer', 'viewer', 'operator'] as const;
export type UserRole = (typeof USER_ROLES)[number];

export interface User {
  name: string;
  role: UserRole;
  /** The role only applies to the queues of these teams. Null if the user is global. */
  teams: string[] | null;
  passwordHash: string;
  createdAt: Date;
  disabledAt: Date | null;
}

/** Mirrors the table's check constraint. */
export const USER_NAME = '^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$';

const SELECT = `select name, role, teams, password_hash as "passwordHash", created_at as "createdAt", disabled_at as "disabledAt" from ingestion.users`;

/** Finds a user by name, ignoring case. The table may hold names that differ only in case, so an exact match wins. */
export async function findUser(client: Client, name: string): Promise<User | undefined> {
  const text = `${SELECT} where lower(name) = lower($1) order by name <> $1, created_at limit 1`;
  return (await rowsOf<User>(client, { name: 'find_user', text, values: [name] }))[0];
}

export const listUsers = (client: Client): Promise<User[]> =>
  rowsOf(client, `${SELECT} where role <> 'customer' order by name`);

/** Members of teams do not count, because they cannot run the whole desk. */
export const hasUsers = (client: Client): Promise<boolean> =>
  hasRow(client, `select from ingestion.users where role <> 'customer' and teams is null limit 1`);

/** Returns false if the name is taken (case-insensitive). Holds the users lock until the transaction ends. */
export async function addUser(
  client: PoolClient,
  {
    name,
    role,
    passwordHash,
    teams = null,
  }: Pick<User, 'name' | 'role' | 'passwordHash'> & Partial<Pick<User, 'teams'>>,
): Promise<boolean> {
  await lockUsers(client);
  const text = `
    insert into ingestion.users (name, role, password_hash, teams)
    select $1, $2, $3, $4 where not exists (select from ingestion.users where lower(name) = lower($1))`;
  return hasRow(client, text, [name, role, passwordHash, teams]);
}

/** The fields that are undefined stay as they are. */
export interface UserChange {
  passwordHash?: string;
  role?: UserRole;
  teams?: User['teams'] | undefined;
  disabled?: boolean;
}

/** Updates a user without ending their sessions (see `endSessions`). Returns false for an unknown user, or when setting a customer's role. */
export const changeUser = (
  client: Client,
  name: string,
  { passwordHash, role, teams, disabled }: UserChange,
): Promise<boolean> =>
  hasRow(
    client,
    `update ingestion.users
        set password_hash = coalesce($2, password_hash), role = coalesce($3, role), teams = case when $5 then $6 else teams end,
            disabled_at = case when $4::boolean is null then disabled_at
                               when $4 then coalesce(disabled_at, clock_timestamp()) end
      where name = $1 and ($3::text is null or role <> 'customer')`,
    [name, passwordHash, role, disabled, teams !== undefined, teams],
  );

/** Removes customers with this name, ignoring case. */
export async function removeCustomers(client: Client, name: string): Promise<void> {
  await client.query(`delete from ingestion.users where lower(name) = lower($1) and role = 'customer'`, [name]);
}

/** Takes a transaction-level advisory lock, so that web processes starting together do not race to create the first user. */
export async function lockUsers(client: PoolClient): Promise<void> {
  await client.query(`select pg_advisory_xact_lock(hashtext('order-ingestion users'))`);
}

export interface SessionOfUser {
  id: string;
  name: string;
  role: UserRole;
  teams: User['teams'];
  expiresAt: Date;
  renewableUntil: Date;
  /** False if the user has logged out or is disabled. */
  isOpen: boolean;
}

/**
 * Stores a login session. Resolves with false if the user was disabled or the password was changed after the login check. Either change
 * revokes all of the user's sessions, so we lock the user's row to keep a concurrent change from missing the new session.
 */
export function openSession(
  client: Client,
  session: Omit<SessionOfUser, 'role' | 'teams' | 'isOpen'> & { passwordHash: string; issuedAt: Date },
): Promise<boolean> {
  const { id, name, passwordHash, issuedAt, expiresAt, renewableUntil } = session;
  const text = `
    insert into ingestion.sessions (id, user_name, issued_at, expires_at, renewable_until)
    select $1, name, $4, $5, $6 from ingestion.users where name = $2 and password_hash = $3 and disabled_at is null for share`;
  return hasRow(client, text, [id, name, passwordHash, issuedAt, expiresAt, renewableUntil]);
}

export async function readSession(client: Client, id: string): Promise<SessionOfUser | undefined> {
  const text = `
    select s.id, s.user_name as name, u.role, u.teams, s.expires_at as "expiresAt", s.renewable_until as "renewableUntil",
           s.revoked_at is null and u.disabled_at is null as "isOpen"
      from ingestion.sessions s join ingestion.users u on u.name = s.user_name where s.id = $1`;
  return (await rowsOf<SessionOfUser>(client, { name: 'read_session', text, values: [id] }))[0];
}

/** Extends the session to `expiresAt`, the expiry of a newly issued token. Returns false if the session has ended. */
export function renewSession(client: Client, id: string, expiresAt: Date): Promise<boolean> {
  const text =
    'update ingestion.sessions set expires_at = greatest(expires_at, $2) where id = $1 and revoked_at is null';
  return hasRow(client, text, [id, expiresAt]);
}

export async function endSession(client: Client, id: string): Promise<void> {
  await client.query(
    'update ingestion.sessions set revoked_at = clock_timestamp() where id = $1 and revoked_at is null',
    [id],
  );
}

/** Resolves with the number of sessions revoked. */
export async function endSessions(client: Client, name: string): Promise<number> {
  const text = `
    update ingestion.sessions set revoked_at = clock_timestamp() where user_name = $1 and revoked_at is null and expires_at > now()`;
  return (await client.query(text, [name])).rowCount ?? 0;
}

/** Deletes up to `limit` expired sessions. This is safe because a token with no session is rejected. */
export async function forgetSessions(client: Client, endedBefore: Date, limit: number): Promise<void> {
  const text = `delete from ingestion.sessions where id in (select id from ingestion.sessions where expires_at < $1 order by expires_at limit $2)`;
  await client.query(text, [endedBefore, limit]);
}

export interface AuditEntry {
  /** The user name, or empty for an unauthenticated request. */
  actor: string;
  /** For example `login`, `redrive`, `discard` or `refused`. */
  action: string;
  /** Details of the action. Must not contain secrets or message bodies. */
  detail: Record<string, unknown>;
  /** Set if the entry is only about these queues of other programs. The members of their teams can then read it. */
  queues?: readonly string[] | undefined;
}

export async function writeAudit(client: Client, { actor, action, detail, queues }: AuditEntry): Promise<void> {
  const text = 'insert into ingestion.audit (actor, action, detail, queues) values ($1, $2, $3, $4)';
  await client.query(text, [actor, action, detail, queues]);
}

/** Reads a page of audit entries, newest first. If an ID is given, reads only older entries. */
export const readAudit = (client: Pool, scope: Scope, limit: number, before: string | undefined) =>
  rowsOf<Omit<AuditEntry, 'queues'> & { id: string; at: Date; queues: string[] | null }>(
    client,
    `select id, at, actor, action, detail, queues from ingestion.audit
      where id < coalesce($2::bigint, 9223372036854775807) and ($3::text[] is null or queues is not null and queues <@ $3)
      order by id desc limit $1`,
    [limit, before, scope],
  );

/** Deletes up to `limit` audit entries for refused requests and logins. */
export async function forgetRefusals(client: Pool, before: Date, limit: number): Promise<void> {
  await client.query(
    `delete from ingestion.audit where id in (
       select id from ingestion.audit where action in ('refused', 'login_refused') and at < $1 order by at limit $2)`,
    [before, limit],
  );
}
