import jwt from '@fastify/jwt';
import { readSession, type SessionOfUser } from '../../../db/destination/access/users.ts';
import type { Pool } from '../../../db/pool.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { isMessageId, onDestination } from '../requests.ts';
import { BadCredentials, type Authenticator, tokenIn } from './actor.ts';

/** Checking issuer and audience rejects tokens from other systems that share the secret. */
const ISSUER = 'order-ingestion';
const AUDIENCE = 'order-ingestion/desk';

/** `sub` is the username and `jti` is the session ID. The role is looked up on every request, so role changes apply immediately. */
interface Claims {
  sub: string;
  jti: string;
}

/** Authenticates password logins. The session is looked up in the database on every request, so a logout takes effect immediately in all processes. */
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

  const authenticator: Authenticator = async (request) => {
    const token = tokenIn(request);
    if (token === undefined) return undefined;
    let claims: Claims | undefined;
    try {
      claims = app.jwt.verify<Claims>(token);
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'FAST_JWT_EXPIRED')
        throw new BadCredentials('TOKEN_EXPIRED', 'The token has expired. Log in again.');
    }
    const id = claims?.jti ?? '';
    if (!isMessageId(id))
      throw new BadCredentials('TOKEN_INVALID', 'This token was not issued by this server. Log in again.');
    const session = await onDestination(() => readSession(pool, id));
    if (session?.isOpen !== true || session.name !== claims?.sub)
      throw new BadCredentials('SESSION_ENDED', 'Your session has ended. Log in again.', session?.name);
    return { name: session.name, role: session.role, expiresAt: session.expiresAt, session };
  };

  return {
    authenticator,
    tokenOf: ({ id, name, expiresAt }: Pick<SessionOfUser, 'id' | 'name' | 'expiresAt'>): string =>
      app.jwt.sign({ sub: name, jti: id, exp: Math.floor(expiresAt.getTime() / 1000) }),
  };
}
export type Sessions = Awaited<ReturnType<typeof createSessions>>;
