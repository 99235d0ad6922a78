import { inTime } from '../../../runtime/abort.ts';
import { hasRow, type Pool, type PoolClient, rowsOf } from '../../pool.ts';

export const TOKEN_ROLES = ['sender', 'viewer', 'operator'] as const;

export interface ApiToken {
  name: string;
  role: (typeof TOKEN_ROLES)[number];
  /** The role only applies to the queues of these teams. Null if the token is global. */
  teams: string[] | null;
  state: 'valid' | 'expired' | 'revoked';
  createdAt: Date;
  expiresAt: Date;
  /** Accurate to a minute. */
  lastUsedAt: Date | null;
}
export type NewToken = Pick<ApiToken, 'name' | 'role' | 'expiresAt'> & Partial<Pick<ApiToken, 'teams'>>;

const SELECT = `
  select name, role, teams, created_at as "createdAt", expires_at as "expiresAt", last_used_at as "lastUsedAt",
         case when revoked_at is not null then 'revoked' when expires_at <= now() then 'expired' else 'valid' end as state
    from ingestion.api_tokens`;

export const listTokens = (pool: Pool): Promise<ApiToken[]> =>
  rowsOf(pool, `${SELECT} order by lower(name), created_at`);

/** How long a request waits for the update of `last_used_at`, in milliseconds. */
const UPDATE_TIMEOUT = 1_000;

/** Looks up a token by hash. For a valid token, also updates `last_used_at`, at most once a minute, if the destination takes writes. */
export async function useToken(pool: Pool, hash: Buffer): Promise<ApiToken | undefined> {
  const [token] = await rowsOf<ApiToken>(pool, {
    name: 'use_token',
    text: `${SELECT} where hash = $1`,
    values: [hash],
  });
  if (token?.state === 'valid' && Date.now() - Number(token.lastUsedAt) > 60_000) {
    const text = `update ingestion.api_tokens set last_used_at = now()
                   where hash = (select hash from ingestion.api_tokens where hash = $1 for update skip locked)`;
    await inTime(pool.query(text, [hash]), UPDATE_TIMEOUT).catch(() => undefined);
  }
  return token;
}

/** Returns false if a valid token already has this name (case-insensitive). An expired token's name can be reused. */
export async function addToken(client: PoolClient, hash: Buffer, token: NewToken): Promise<boolean> {
  const { name, role, expiresAt, teams } = token;
  await client.query(
    `update ingestion.api_tokens set revoked_at = now() where lower(name) = lower($1) and revoked_at is null and expires_at <= now()`,
    [name],
  );
  const text = `insert into ingestion.api_tokens (hash, name, role, expires_at, teams) values ($1, $2, $3, $4, $5) on conflict do nothing`;
  return hasRow(client, text, [hash, name, role, expiresAt, teams]);
}

/** Revokes a token. Resolves with its name as stored, or undefined if it does not exist or is already revoked. */
export async function markRevoked(client: PoolClient, name: string): Promise<string | undefined> {
  const text = `update ingestion.api_tokens set revoked_at = now() where lower(name) = lower($1) and revoked_at is null returning name`;
  return (await rowsOf<{ name: string }>(client, text, [name]))[0]?.name;
}
