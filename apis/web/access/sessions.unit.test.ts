import Fastify, { type FastifyRequest } from 'fastify';
import { expect, test } from 'vitest';
import type { User } from '../../../db/destination/access/users.ts';
import { createSessions } from './sessions.ts';

test('a session that was not stored refuses a logout, and says that it ends by itself', async () => {
  const sessions = await createSessions(Fastify(), undefined as never, 's'.repeat(32));
  const { token } = sessions.openUnstored({ name: 'olga', passwordHash: 'hash' } as User, 3_600_000);
  const logout = { method: 'POST', headers: { authorization: `Bearer ${token}` } } as FastifyRequest;
  await expect(sessions.authenticator(logout)).rejects.toMatchObject({
    code: 'SESSION_ENDED',
    who: 'olga',
    message: expect.stringContaining('ends by itself within 5 minutes') as string,
  });
});
