// API tokens, which let programs send messages and use the desk API.
import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  addToken,
  type ApiToken,
  markRevoked,
  type NewToken,
  useToken,
} from '../../../db/destination/access/api-tokens.ts';
import { writeAudit } from '../../../db/destination/access/users.ts';
import { inTransaction, type Pool } from '../../../db/pool.ts';
import { CodedError } from '../../../runtime/errors.ts';
import { onDestination } from '../requests.ts';
import { actorVia, BadCredentials, type Authenticator, rightsOf, tokenIn } from './actor.ts';

/** Lets people and secret scanners recognize a token. */
const PREFIX = 'oit_';

/** How long each process caches a valid token, in milliseconds. */
const REUSED_FOR = 1_000;

export const generateToken = (): string => PREFIX + randomBytes(32).toString('hex');

/** A token has 256 random bits, so it needs neither a salt nor a slow hash. */
export const hashOfToken = (token: string): Buffer => createHash('sha256').update(token).digest();

/** Authenticates API tokens. Each process looks up a valid token at most once per second. */
export function createTokenAuthenticator(pool: Pool): Authenticator {
  const lookups = new Map<string, { startedAt: number; found: Promise<ApiToken | undefined> }>();

  const lookUp = (token: string): Promise<ApiToken | undefined> => {
    const startedAt = performance.now();
    const recent = lookups.get(token);
    if (recent && startedAt - recent.startedAt < REUSED_FOR) return recent.found;
    const found = onDestination(() => useToken(pool, hashOfToken(token)));
    lookups.set(token, { startedAt, found });
    // Cache only valid tokens, so that guessing cannot exhaust memory.
    const forget = () => lookups.delete(token);
    found.then((known) => known?.state === 'valid' || forget(), forget);
    return found;
  };

  return async (request) => {
    const token = tokenIn(request);
    if (!token?.startsWith(PREFIX)) return undefined;
    const known = await lookUp(token);
    const remedy = 'Create another one with "order-ingestion token create".';
    if (!known) throw new BadCredentials('TOKEN_INVALID', `This system has no such API token. ${remedy}`);
    const { name, state, expiresAt } = known;
    const actor = { ...actorVia('token', name, rightsOf(known)), expiresAt };
    if (state === 'revoked')
      throw new BadCredentials('TOKEN_REVOKED', `The API token ${name} was revoked. ${remedy}`, actor.name);
    if (state === 'expired') {
      const message = `The API token ${name} expired at ${expiresAt.toISOString()}. ${remedy}`;
      throw new BadCredentials('TOKEN_EXPIRED', message, actor.name);
    }
    return actor;
  };
}

/** Resolves with the new token, which cannot be retrieved later. Rejects with a `CodedError` if the name is taken. `actor` is for the audit log. */
export async function createToken(
  pool: Pool,
  wanted: NewToken,
  actor: string,
  token = generateToken(),
): Promise<string> {
  const { name, role, teams, expiresAt } = wanted;
  await inTransaction(pool, async (client) => {
    if (!(await addToken(client, hashOfToken(token), wanted)))
      throw new CodedError('NAME_TAKEN', `There is already a token ${name}. Revoke it, or choose another name.`);
    const detail = { name, role, ...(teams && { teams }), expires_at: expiresAt };
    await writeAudit(client, { actor, action: 'token_created', detail });
  });
  return token;
}

/** Revokes a token and waits for it to expire from every process's cache. Rejects with a `CodedError` if there is no such token. */
export async function revokeToken(pool: Pool, given: string, actor: string): Promise<void> {
  await inTransaction(pool, async (client) => {
    const name = await markRevoked(client, given);
    if (name === undefined) {
      const message = `There is no token ${given}, or it is already revoked. "order-ingestion token list" shows all of them.`;
      throw new CodedError('TOKEN_UNKNOWN', message);
    }
    await writeAudit(client, { actor, action: 'token_revoked', detail: { name } });
  });
  await sleep(REUSED_FOR * 1.1);
}
