import { createHash, timingSafeEqual } from 'node:crypto';
import type { FastifyInstance } from 'fastify';
import { ApiError } from '../http/errors.ts';

/** Routes that need no token, because health probes and Prometheus do not send one. */
const OPEN = new Set(['/health/live', '/health/ready', '/metrics']);

const hashOf = (text: string): Buffer => createHash('sha256').update(text).digest();

/** Requires the token on all routes but health and metrics. Accepts a bearer token or, for browsers, a Basic auth password with any username. */
export function requireToken(app: FastifyInstance, token: string): void {
  const expected = hashOf(token);
  app.addHook('onRequest', ({ headers, routeOptions }, reply, done) => {
    const given = tokenIn(headers.authorization ?? '');
    if (OPEN.has(routeOptions.url ?? '') || timingSafeEqual(hashOf(given), expected)) {
      done();
      return;
    }
    void reply.header('www-authenticate', ['Bearer', 'Basic realm="Enter SOURCE_API_TOKEN as the password"']);
    const remedy = 'Send its SOURCE_API_TOKEN as "Authorization: Bearer <token>".';
    done(
      given === ''
        ? new ApiError(401, 'TOKEN_MISSING', `This source requires a token. ${remedy}`)
        : new ApiError(401, 'TOKEN_INVALID', `This is not the token of this source. ${remedy}`),
    );
  });
}

function tokenIn(authorization: string): string {
  const [, scheme = '', credentials = ''] = /^(bearer|basic) +(\S+)$/i.exec(authorization) ?? [];
  if (scheme.toLowerCase() !== 'basic') return credentials;
  const pair = Buffer.from(credentials, 'base64').toString();
  return pair.slice(pair.indexOf(':') + 1);
}
