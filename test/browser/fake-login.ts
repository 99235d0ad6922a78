import { randomUUID } from 'node:crypto';
import type { FastifyRequest } from 'fastify';
import type { Static } from 'typebox';
import { AuditPage } from '../../apis/web/access/audit.ts';
import { Credentials, Session } from '../../apis/web/access/routes.ts';
import { PageQuery } from '../../apis/web/schemas.ts';
import { ApiError } from '../../apis/http/errors.ts';
import type { HttpServer } from '../../apis/http/http-server.ts';
import { pageAt } from './fake-page.ts';
import type { MadeUpDesk } from './fake-state.ts';

/** Users of a fake desk. Their password is `right`. */
const USERS = new Map<string, 'viewer' | 'operator'>([
  ['ana', 'operator'],
  ['vito', 'viewer'],
]);

/** The login of a fake desk. Tests can end its sessions. */
export function registerMadeUpLogin(
  app: HttpServer,
  audit: (actor: string, action: string, detail?: Record<string, unknown>) => void,
) {
  const sessions = new Map<string, Static<typeof Session>>();
  /** Lifetime of a session in seconds. */
  const options = { lifetime: 900 };
  const counts = { renewals: 0 };

  const sessionOf = (request: FastifyRequest) => {
    const token = request.headers['x-desk-token']?.toString() ?? '';
    const session = sessions.get(token);
    if (session === undefined || Date.parse(session.expires_at ?? '') <= Date.now())
      throw token === ''
        ? new ApiError(401, 'NOT_LOGGED_IN', 'This needs a login: POST /v0/login.')
        : new ApiError(401, 'SESSION_ENDED', 'This session has ended. Log in again.');
    return { token, session };
  };
  // Tokens expire at whole seconds.
  const end = () => new Date((Math.floor(Date.now() / 1000) + options.lifetime) * 1000).toISOString();

  app.post(
    '/v0/login',
    { schema: { body: Credentials, response: { 200: Session } } },
    ({ body: { name, password } }) => {
      const role = USERS.get(name);
      if (role === undefined || password !== 'right')
        throw new ApiError(401, 'LOGIN_REFUSED', 'Wrong username or password.');
      const token = randomUUID();
      const session = { name, role, expires_at: end() };
      sessions.set(token, session);
      audit(name, 'login', { role });
      return { ...session, token };
    },
  );
  app.get('/v0/session', { schema: { response: { 200: Session } } }, (request) => sessionOf(request).session);
  app.post('/v0/session/renew', { schema: { response: { 200: Session } } }, (request) => {
    const { session, token } = sessionOf(request);
    session.expires_at = end();
    counts.renewals += 1;
    return { ...session, token };
  });
  app.post('/v0/logout', (request, reply) => {
    const { token, session } = sessionOf(request);
    sessions.delete(token);
    audit(session.name, 'logout');
    return reply.code(204).send();
  });
  const actorOf = (request: FastifyRequest) => sessionOf(request).session;
  return {
    options,
    counts,
    actorOf,
    operatorOf(request: FastifyRequest): string {
      const { name, role } = actorOf(request);
      if (role !== 'operator')
        throw new ApiError(403, 'ROLE_REFUSED', `This needs role operator; ${name} has role ${role}.`);
      return name;
    },
    endAllSessions: () => sessions.clear(),
  };
}
export type MadeUpLogin = ReturnType<typeof registerMadeUpLogin>;

/** The audit log of a fake desk, which requires a login. */
export function registerMadeUpAudit(app: HttpServer, state: Pick<MadeUpDesk, 'audited'>, login: MadeUpLogin): void {
  app.get('/v0/audit', { schema: { querystring: PageQuery, response: { 200: AuditPage } } }, (request) => {
    login.actorOf(request);
    const { rows, next } = pageAt(state.audited, request.query.after, request.query.limit);
    return { entries: rows, next };
  });
}
