// The login of a dashboard that runs without a config. Its token exists only in memory, so it needs no user and no file.
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto';
import { actorVia, type Authenticator, tokenIn } from './actor.ts';

const hashOf = (text = '') => createHash('sha256').update(text).digest();

export function createLoginLink() {
  const token = randomBytes(32).toString('base64url');
  const authenticator: Authenticator = (request) =>
    timingSafeEqual(hashOf(tokenIn(request)), hashOf(token))
      ? actorVia('host', 'link', { role: 'operator' })
      : undefined;
  // Browsers send a fragment neither to the server nor in `Referer`.
  return { authenticator, urlAt: (origin: string) => `${origin}/#token=${token}` };
}
