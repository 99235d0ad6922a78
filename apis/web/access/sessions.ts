import { createHmac, randomUUID } from 'node:crypto';
import jwt from '@fastify/jwt';
import { findUser, readSession, type SessionOfUser, type User } from '../../../db/destination/access/users.ts';
import type { Pool } from '../../../db/pool.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { isUuid } from '../../../messages/body.ts';
import { onDestination } from '../requests.ts';
import { BadCredentials, type Authenticator, rightsOf, tokenIn } from './actor.ts';
import { isError } from '../../../runtime/errors.ts';

/** Checking issuer and audience rejects tokens from other systems that share the secret. */
const ISSUER = 'order-ingestion';
const AUDIENCE = 'order-ingestion/desk';

/** `sub` is the username and `jti` is the session ID. The role is looked up on every request, so role changes apply immediately. */
interface Claims {
  sub: string;
  jti: string;
  exp: number;
  /** Only set if the session could not be stored. It changes with the user's password. */
  unstored?: string;
}

/** How long a session lasts that could not be stored, in milliseconds. It is short, because a logout cannot end it. */
const UNSTORED_TTL = 5 * 60_000;

/**
 * Authenticates password logins. The session is looked up in the database on every request, so a logout takes effect immediately in all
 * processes. The exception is a session from `openUnstored`, which has no row: a logout cannot end it, so it can only read and soon expires.
 */
export async function createSessions(app: HttpServer, pool: Pool, signingSecret: string) {
  await app.register(jwt, {
    secret: signingSecret,
    sign: { algorithm: 'HS256', iss: ISSUER, aud: AUDIENCE },
    verify: {
      algorithms: ['HS256'],
      allowedIss: ISSUER,
      allowedAud: AUDIENCE,
      requiredClaims: ['iss', 'aud', 'sub', 'jti', 'iat', 'exp'],
    },
  });

  const stampOf = ({ passwordHash }: User) =>
    createHmac('sha256', signingSecret).update(passwordHash).digest('base64url');
  const tokenOf = (
    { id, name, expiresAt }: Pick<SessionOfUser, 'id' | 'name' | 'expiresAt'>,
    unstored?: string,
  ): string => app.jwt.sign({ sub: name, jti: id, exp: Math.floor(expiresAt.getTime() / 1000), unstored });

  async function readUnstored({ sub: name, jti: id, exp, unstored }: Claims): Promise<SessionOfUser> {
    const user = await findUser(pool, name);
    const isOpen = user?.disabledAt === null && stampOf(user) === unstored;
    const expiresAt = new Date(exp * 1000);
    return { id, name, role: 'viewer', teams: user?.teams ?? null, expiresAt, renewableUntil: expiresAt, isOpen };
  }

  const authenticator: Authenticator = async (request) => {
    const token = tokenIn(request);
    if (token === undefined) return undefined;
    let claims: Claims | undefined;
    try {
      claims = app.jwt.verify<Claims>(token);
    } catch (error) {
      if (isError(error) && 'code' in error && error.code === 'FAST_JWT_EXPIRED')
        throw new BadCredentials('TOKEN_EXPIRED', 'The token has expired. Log in again.');
    }
    const id = claims?.jti ?? '';
    if (!isUuid(id))
      throw new BadCredentials('TOKEN_INVALID', 'This token was not issued by this server. Log in again.');
    if (claims?.unstored && request.method !== 'GET')
      throw new BadCredentials(
        'SESSION_ENDED',
        'This session can only read, because the destination took no writes at the login. A logout cannot end it, but it ends by itself within 5 minutes. Log in again once the destination takes writes.',
        claims.sub,
      );
    const session = await onDestination(() => (claims?.unstored ? readUnstored(claims) : readSession(pool, id)));
    if (session?.isOpen !== true || session.name !== claims?.sub)
      throw new BadCredentials('SESSION_ENDED', 'Your session has ended. Log in again.', session?.name);
    return { name: session.name, ...rightsOf(session), expiresAt: session.expiresAt, session };
  };

  return {
    authenticator,
    tokenOf,
    /** Lets a viewer or operator see what is wrong while the destination takes no writes. The session can only read. */
    openUnstored(user: User, ttl: number) {
      const expiresAt = new Date(Date.now() + Math.min(ttl, UNSTORED_TTL));
      const session = { id: randomUUID(), name: user.name, role: 'viewer' as const, teams: user.teams, expiresAt };
      return { ...session, token: tokenOf(session, stampOf(user)) };
    },
  };
}
export type Sessions = Awaited<ReturnType<typeof createSessions>>;
