import { randomUUID } from 'node:crypto';
import type { FastifyReply, FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import {
  addUser,
  endSession,
  findUser,
  forgetSessions,
  openSession,
  renewSession,
  USER_NAME,
  type User,
  writeAudit,
  type SessionOfUser,
} from '../../../db/destination/access/users.ts';
import { inTransaction } from '../../../db/pool.ts';
import type { OwnershipReader } from '../../../desk/teams/ownership.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import type { Services } from '../services.ts';
import { onDestination } from '../requests.ts';
import { named, strict, Time } from '../schemas.ts';
import { type Actor, hasRole, type Rights, rightsOf, ROLES, teamsWith, VIAS } from './actor.ts';
import { registerAudit } from './audit.ts';
import { createGuard, type Guard, type LoginOptions } from './guard.ts';
import type { Passwords } from './passwords.ts';
import { makePrivate } from './private.ts';
import { createRefusals, type Refusals } from './refusals.ts';
import { createSessions, type Sessions } from './sessions.ts';
import { createLoginLimit } from './login-limit.ts';
import { createTokenAuthenticator } from './tokens.ts';

export type LoginServices = Pick<Services, 'pool' | 'logger' | 'masking'> & {
  monitor: Pick<Services['monitor'], 'probeWrites'>;
  passwords: Passwords;
  login: LoginOptions;
  readOwnership: OwnershipReader;
};
type RouteServices = LoginServices & { refusals: Refusals; guard: Guard; sessions: Sessions };

/** Creates and logs in an account with no desk access. Counts toward the login rate limit. May reject with a 409 or 429 `ApiError`. */
export type SignUp = (
  request: FastifyRequest,
  reply: FastifyReply,
  account: Static<typeof Credentials>,
) => Promise<Static<typeof Session>>;

/** Registers the login routes and resolves with the guard. Call it before registering a route that `DESK_READING=private` must protect. */
export async function registerLogin(
  app: HttpServer,
  services: LoginServices & { isMounted?: boolean },
): Promise<{ guard: Guard; signUp: SignUp }> {
  const refusals = createRefusals(services);
  app.addHook('onClose', () => refusals.close());
  const { pool, login } = services;
  const sessions = await createSessions(app, pool, login.signingSecret);
  // Try sessions last, because the session authenticator would reject a bearer token forwarded by a proxy.
  const authenticators = [createTokenAuthenticator(pool), login.link, login.outside, sessions.authenticator];
  const guard = createGuard(authenticators, refusals, login, services.readOwnership);
  if (login.reading === 'private') makePrivate(app, guard);
  // Run the host application's authenticator on static files and metrics too, so that it can reject unknown users.
  if (services.isMounted)
    app.addHook('onRequest', async (request, reply) => {
      if (!request.routeOptions.config.isPublic) await guard.userOf(request, reply);
    });
  const signUp = await registerLoginRoute(app, { ...services, refusals, guard, sessions });
  registerSessionRoutes(app, { ...services, refusals, guard, sessions });
  registerAudit(app, { ...services, guard });
  return { guard, signUp };
}

export const Credentials = strict('Credentials', {
  name: Type.String({ minLength: 1, maxLength: 100 }),
  password: Type.String({ minLength: 1, maxLength: 1_000 }),
});
export const Session = named('Session', {
  name: Type.String({ description: 'As in the audit log. It begins with `via` and a colon, if that is set.' }),
  role: Type.Enum([...ROLES], {
    description: 'With `teams`, it is the highest role in any of them, or the global one.',
  }),
  teams: Type.Optional(
    Type.Array(Type.Object({ team: Type.String(), role: Type.Enum(['viewer', 'operator']) }), {
      description: 'Only set for a member of teams.',
    }),
  ),
  global_role: Type.Optional(
    Type.Enum(['viewer', 'operator'], { description: 'Only set if a member of teams has a global role, too.' }),
  ),
  via: Type.Optional(
    Type.Enum([...VIAS], {
      description: 'An API token, single sign-on, or the host application. Missing after a login with a password.',
    }),
  ),
  expires_at: Type.Optional(Time('When the token expires. Missing if `via` is sso or host')),
  token: Type.Optional(Type.String({ description: 'Send it as `Authorization: Bearer <token>`.' })),
});

function shownRights(rights: Rights): Pick<Static<typeof Session>, 'role' | 'teams' | 'global_role'> {
  const { role, teams } = rights;
  if (!teams) return { role };
  return {
    role: hasRole(rights, 'operator') || teamsWith(rights, 'operator').length > 0 ? 'operator' : 'viewer',
    teams: [...teams].map(([team, own]) => ({ team, role: own })),
    ...((role === 'viewer' || role === 'operator') && { global_role: role }),
  };
}

const shownSession = ({ name, via, expiresAt, ...rights }: Rights & Pick<Actor, 'name' | 'via' | 'expiresAt'>) => ({
  name,
  ...shownRights(rights),
  ...(via && { via }),
  // Round down, because token expiry has one-second precision.
  ...(expiresAt && { expires_at: new Date(Math.floor(expiresAt.getTime() / 1000) * 1000).toISOString() }),
});

/** Shows a login with a password, together with its new token. */
const shownLogin = (session: Pick<SessionOfUser, 'name' | 'role' | 'teams' | 'expiresAt'>, token: string) => ({
  ...shownSession({ name: session.name, expiresAt: session.expiresAt, ...rightsOf(session) }),
  token,
});

/** A session can be renewed for `RENEWABLE_FOR` ms after login, and is deleted `SESSION_RETENTION` ms after its last token expires. */
export const RENEWABLE_FOR = 12 * 3_600_000;
const SESSION_RETENTION = 24 * 3_600_000;
const FORGET_AT_ONCE = 100;

const endOfToken = ({ sessionTtl }: LoginOptions, renewableUntil: Date): Date =>
  new Date(Math.min(Date.now() + sessionTtl, renewableUntil.getTime()));

export const TOO_MANY = {
  429: 'Too many attempts from this address or with this name. Try again after `Retry-After` seconds.',
};

async function registerLoginRoute(app: HttpServer, services: RouteServices): Promise<SignUp> {
  const { pool, passwords, login, refusals, sessions } = services;
  const limited = await createLoginLimit(app, login.loginsPerMinute, refusals);

  /** Opens a session. Resolves with undefined if the password has since changed or the user has been disabled. */
  const open = async (user: Pick<User, 'name' | 'role' | 'teams' | 'passwordHash'>, address: string) => {
    const { name, role, teams, passwordHash } = user;
    const issuedAt = new Date();
    const renewableUntil = new Date(issuedAt.getTime() + RENEWABLE_FOR);
    const session = {
      id: randomUUID(),
      name,
      role,
      teams,
      expiresAt: endOfToken(login, renewableUntil),
      renewableUntil,
    };
    const isOpen = await inTransaction(pool, async (client) => {
      if (!(await openSession(client, { ...session, issuedAt, passwordHash }))) return false;
      // The audit table only covers the desk, so skip customer logins.
      if (role !== 'customer') await writeAudit(client, { actor: name, action: 'login', detail: { role, address } });
      await forgetSessions(client, new Date(Date.now() - SESSION_RETENTION), FORGET_AT_ONCE);
      return true;
    });
    return isOpen ? shownLogin(session, sessions.tokenOf(session)) : undefined;
  };

  const logIn = async (user: User, address: string) => {
    const mayRead = user.role !== 'customer' && user.disabledAt === null;
    if (!mayRead || !(await services.monitor.probeWrites())) return open(user, address);
    const session = sessions.openUnstored(user, login.sessionTtl);
    return shownLogin(session, session.token);
  };

  const loginSchema = {
    tags: ['login'],
    summary: 'Log in',
    description: 'Returns a token that is valid for a while. Send it as `Authorization: Bearer <token>`.',
    security: [],
    body: Credentials,
    response: { 200: Session, ...errorAnswers({ ...TOO_MANY, 401: 'The name or the password is wrong.' }) },
  };
  app.post('/v0/login', { config: { isOpen: true }, schema: loginSchema }, (request, reply) =>
    limited(request, reply, async () => {
      const { name, password } = request.body;
      const user = new RegExp(USER_NAME).test(name) ? await onDestination(() => findUser(pool, name)) : undefined;
      // Check the password even for an unknown user, so that timing does not reveal which names exist.
      const isRight = await passwords.matches(password, user?.passwordHash);
      const session = user && isRight ? await onDestination(() => logIn(user, request.ip)) : undefined;
      if (session === undefined) {
        const refusal = new ApiError(401, 'LOGIN_REFUSED', 'The name or the password is wrong.');
        throw refusals.refuse(request, refusal, user?.name, 'login_refused');
      }
      request.log.info({ user: session.name, address: request.ip }, 'logged in at the desk');
      return session;
    }),
  );
  const signUp: SignUp = async (request, _, { name, password }) => {
    const user = { name, role: 'customer' as const, teams: null, passwordHash: await passwords.hash(password) };
    const session = await onDestination(async () =>
      (await inTransaction(pool, (client) => addUser(client, user))) ? open(user, request.ip) : undefined,
    );
    if (session === undefined) throw new ApiError(409, 'NAME_TAKEN', `The name ${name} is taken. Choose another one.`);
    return session;
  };
  return (request, reply, account) => limited(request, reply, () => signUp(request, reply, account), true);
}

function registerSessionRoutes(app: HttpServer, { pool, login, refusals, guard, sessions }: RouteServices): void {
  const onRequest = guard.requireRole('customer');
  const sessionOf = (request: FastifyRequest): SessionOfUser => {
    const actor = guard.actorOf(request);
    if (actor.via === undefined) return actor.session;
    const message = `${actor.name} has not logged in with a password, so there is no session to renew or end.`;
    throw new ApiError(403, 'NO_SESSION', message);
  };
  app.get(
    '/v0/session',
    {
      config: { isOpen: true },
      // A page calls this to find out whether to show the login form, so a missing token is not recorded as a refusal.
      onRequest: async (request, reply) => {
        void reply.header('cache-control', 'no-store');
        if ((await guard.userOf(request, reply)) === undefined)
          throw new ApiError(401, 'NOT_LOGGED_IN', 'You are not logged in. Get a token from POST /v0/login.');
      },
      schema: { tags: ['login'], summary: 'Show who is logged in', response: { 200: Session } },
    },
    (request) => shownSession(guard.actorOf(request)),
  );
  const renewSchema = {
    tags: ['login'],
    summary: 'Get a new token for the current session',
    description: 'Possible until 12 hours after the login. The previous token stays valid until it expires.',
    response: { 200: Session },
  };
  app.post('/v0/session/renew', { onRequest, schema: renewSchema }, async (request, reply) => {
    void reply.header('cache-control', 'no-store');
    const session = sessionOf(request);
    const expiresAt = endOfToken(login, session.renewableUntil);
    const isRenewed =
      expiresAt.getTime() > Date.now() && (await onDestination(() => renewSession(pool, session.id, expiresAt)));
    if (!isRenewed) {
      const message = 'Your session has ended or can no longer be renewed. Log in again.';
      throw refusals.refuse(request, new ApiError(401, 'SESSION_ENDED', message), session.name);
    }
    const renewed = { ...session, expiresAt };
    return shownLogin(renewed, sessions.tokenOf(renewed));
  });
  const logoutSchema = {
    tags: ['login'],
    summary: 'Log out',
    description: 'All tokens of this session become invalid at once.',
    response: { 204: Type.Null({ description: 'Logged out.' }) },
  };
  app.post('/v0/logout', { onRequest, schema: logoutSchema }, async (request, reply) => {
    const { id, name, role } = sessionOf(request);
    await onDestination(() =>
      inTransaction(pool, async (client) => {
        await endSession(client, id);
        if (role !== 'customer')
          await writeAudit(client, { actor: name, action: 'logout', detail: { address: request.ip } });
      }),
    );
    return reply.code(204).send(null);
  });
}
