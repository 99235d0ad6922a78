import { onTestFinished } from 'vitest';
import { createWebPool } from '../../../db/destination/pool.ts';
import { addUser, USER_ROLES, type UserRole } from '../../../db/destination/access/users.ts';
import { createWriteProbe } from '../../../db/destination/status/reports.ts';
import { inTransaction, type Pool } from '../../../db/pool.ts';
import { createOwnershipReader } from '../../../desk/teams/ownership.ts';
import config from '../../../ingestion.config.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { NO_TEAMS } from '../../../messages/teams.ts';
import { registerSignUp } from '../../../plugins/orders/web/shop-part.ts';
import { createEndput, queryOnce } from '../../../test/harness/databases.ts';
import { createBareServer } from '../../../test/harness/http-server.ts';
import { recordingLogger } from '../../../test/harness/recording-logger.ts';
import { SIGNING_SECRET } from '../../../test/harness/secret.ts';
import type { HttpServer } from '../../http/http-server.ts';
import type { Guard, LoginOptions } from './guard.ts';
import { createPasswords } from './passwords.ts';
import { registerLogin } from './routes.ts';

export const USERS: Record<UserRole, { name: string; password: string }> = {
  operator: { name: 'olga', password: 'correct horse battery' },
  viewer: { name: 'victor', password: 'staple of a viewer' },
  customer: { name: 'carla', password: 'a customer of the shop' },
};

/** Like the storefront's, but hashing takes almost no time. */
const createCheapPasswords = () => createPasswords({ ln: 4, r: 8, p: 1 });

/** Creates a server with the login routes, its own destination database and a user for each role. Requests are injected. */
export async function createDesk(
  login: Partial<LoginOptions> = {},
  registerMore: (app: HttpServer, services: { kinds: Kinds; pool: Pool; deskPool: Pool; guard: Guard }) => void = () =>
    undefined,
) {
  const database = await createEndput();
  const { logger, lines } = recordingLogger();
  const pool = createWebPool(database.url, { name: 'desk', logger });
  const passwords = createCheapPasswords();
  for (const role of USER_ROLES) {
    const { name, password } = USERS[role];
    const passwordHash = await passwords.hash(password);
    await inTransaction(pool, (client) => addUser(client, { name, role, passwordHash }));
  }
  const app = await createBareServer({
    logger,
    // Injected requests have no socket to close, so the timeout must not fire even if hashing is slow on a busy machine.
    bodyTimeout: 1_200_000,
  });
  const { guard, signUp } = await registerLogin(app, {
    pool,
    logger,
    passwords,
    readOwnership: createOwnershipReader(pool, config.kinds, login.teams ?? NO_TEAMS),
    monitor: { probeWrites: createWriteProbe(pool) },
    login: { signingSecret: SIGNING_SECRET, sessionTtl: 900_000, reading: 'anyone', loginsPerMinute: 1_000, ...login },
  });
  registerSignUp(app, { signUp });
  // Stand-ins for the routes that the guard protects.
  app.post('/change', { onRequest: guard.requireRole('operator') }, (request) => {
    const { name, role } = guard.actorOf(request);
    return { name, role };
  });
  app.get('/read', { onRequest: guard.reading }, () => ({ read: true }));
  app.get('/unguarded', (request) => guard.actorOf(request));
  registerMore(app, { kinds: config.kinds, pool, deskPool: pool, guard });
  onTestFinished(async () => {
    await app.close();
    await pool.end().catch(() => undefined);
    await database.drop();
  });

  const logIn = async (role: UserRole) => {
    const answer = await app.inject({ method: 'POST', url: '/v0/login', body: USERS[role] });
    if (answer.statusCode !== 200) throw new Error(`login: ${answer.body}`);
    return answer.json<{ token: string; expires_at: string; name: string; role: string }>();
  };
  return {
    app,
    pool,
    passwords,
    logIn,
    lines,
    endput: <Row extends object>(text: string, values: unknown[] = []) => queryOnce<Row>(database.url, text, values),
    get: (url: string, token: string) =>
      app.inject({ method: 'GET', url, headers: { authorization: `Bearer ${token}` } }),
    post: (url: string, token: string) =>
      app.inject({ method: 'POST', url, headers: { authorization: `Bearer ${token}` } }),
  };
}
export type Desk = Awaited<ReturnType<typeof createDesk>>;
