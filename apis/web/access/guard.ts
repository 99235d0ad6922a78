import type { FastifyReply, FastifyRequest, onRequestAsyncHookHandler } from 'fastify';
import { rememberingAll } from '../../../runtime/remembering.ts';
import { ApiError } from '../../http/errors.ts';
import { type Actor, BadCredentials, type Authenticator, hasRole, type Role } from './actor.ts';
import type { Refusals } from './refusals.ts';

export interface LoginOptions {
  signingSecret: string;
  /** The lifetime of a session token, in milliseconds. */
  sessionTtl: number;
  reading: 'anyone' | 'login' | 'private';
  loginsPerMinute: number;
  /** Authenticates users who logged in through a proxy or the host application. */
  outside?: Authenticator | undefined;
  /** True if `outside` checks the token of a login link. */
  hasLink?: boolean;
}

/**
 * Authorizes requests before the body is parsed. `authenticators` are tried in order, and the first match wins. If the database is
 * unavailable, requests with a token get a 503.
 */
export function createGuard(
  authenticators: readonly (Authenticator | undefined)[],
  refusals: Refusals,
  { reading, hasLink = false }: Pick<LoginOptions, 'reading' | 'hasLink'>,
) {
  const answers = new WeakMap<FastifyRequest, Promise<Actor | undefined>>();
  const actors = new WeakMap<FastifyRequest, Actor>();

  const askAuthenticators = async (request: FastifyRequest): Promise<Actor | undefined> => {
    for (const authenticator of authenticators) {
      const actor = await authenticator?.(request);
      if (actor) return actor;
    }
    return undefined;
  };

  const askOnce = (request: FastifyRequest): Promise<Actor | undefined> => {
    const answer = answers.get(request) ?? askAuthenticators(request);
    answers.set(request, answer);
    return answer;
  };

  /** Resolves with undefined for an anonymous request. Rejects with a 401 if the credentials are invalid. */
  const identify = async (request: FastifyRequest, reply: FastifyReply): Promise<Actor | undefined> => {
    try {
      const actor = await askOnce(request);
      if (actor) actors.set(request, actor);
      return actor;
    } catch (error) {
      if (!(error instanceof BadCredentials)) throw error;
      void reply.header('www-authenticate', 'Bearer error="invalid_token"');
      throw refusals.refuse(request, new ApiError(401, error.code, error.message), error.who);
    }
  };

  /** `otherwise` tells an anonymous caller how to do without a login. */
  const hookFor = (role: Role, otherwise = ''): onRequestAsyncHookHandler =>
    async function mustHaveRole(request, reply) {
      const actor = await identify(request, reply);
      if (actor === undefined) {
        void reply.header('www-authenticate', 'Bearer');
        throw refusals.refuse(request, new ApiError(401, 'NOT_LOGGED_IN', loginNeeded(role) + otherwise));
      }
      if (!hasRole(actor, role))
        throw refusals.refuse(request, new ApiError(403, 'ROLE_REFUSED', roleNeeded(role, actor)), actor.name);
    };
  const requireRole = rememberingAll((role: Role) => hookFor(role));
  // A dashboard with a login link ignores DESK_READING.
  const howToOpen = hasLink ? '' : ' To let anyone read without a login, set DESK_READING=anyone.';

  const isViewer = async (request: FastifyRequest): Promise<boolean> =>
    hasRole(await askOnce(request).catch(() => undefined), 'viewer');

  return {
    /** Returns a hook that rejects anonymous (401) and unauthorized (403) requests, logging and auditing each rejection. Memoized per role. */
    requireRole,
    /** The hook for read-only routes. A no-op if `DESK_READING=anyone`, and requires a viewer otherwise. */
    reading: reading === 'anyone' ? () => Promise.resolve() : hookFor('viewer', howToOpen),
    /** The hook for `/metrics` with `DESK_READING=private`. */
    scraping: hookFor('viewer', ' For Prometheus, set WEB_METRICS_PORT=8004, and scrape that port.'),
    /** Whether the caller has read access. Does not fail the request, so the route can send a reduced response instead. */
    mayRead: async (request: FastifyRequest) => reading === 'anyone' || isViewer(request),
    /** Whether the caller is a viewer or operator, regardless of `DESK_READING`. Never rejects. */
    isViewer,
    /** Revalidates the credentials of a long-lived connection. Rejects if they cannot be checked right now. */
    async isStillViewer(request: FastifyRequest): Promise<boolean> {
      try {
        return hasRole(await askAuthenticators(request), 'viewer');
      } catch (error) {
        if (error instanceof BadCredentials) return false;
        throw error;
      }
    },
    /** Returns the authenticated caller. Throws if the route does not use `requireRole`. */
    actorOf(request: FastifyRequest): Actor {
      const actor = actors.get(request);
      if (actor === undefined) throw new Error(`${request.routeOptions.url ?? 'a route'} does not require a role`);
      return actor;
    },
    /** The name of the sender, or undefined for an anonymous request. Rejects with an `ApiError` (401) if the credentials are invalid. */
    userOf: async (request: FastifyRequest, reply: FastifyReply) => (await identify(request, reply))?.name,
  };
}
export type Guard = ReturnType<typeof createGuard>;

const createCommand = (role: Role): string => `"order-ingestion token create NAME --role ${role}"`;

function loginNeeded(role: Role): string {
  if (role === 'sender')
    return `This request needs a token in the header "Authorization: Bearer <token>". Create one with ${createCommand(role)}.`;
  const orToken = role === 'customer' ? '' : `, or create one for a program with ${createCommand(role)}`;
  return `This request needs a login. Get a token from POST /v0/login${orToken}.`;
}

function roleNeeded(role: Role, { name, role: given, via }: Actor): string {
  const needed = `This request needs the role ${role === 'sender' ? 'sender or operator' : role}`;
  if (via === 'sso') return `${needed}, which none of the groups of ${name} has. Ask an administrator for access.`;
  const remedy = via === 'token' ? 'Use another token.' : 'Log in as another user.';
  return `${needed}, but ${name} has the role ${given}. ${remedy}`;
}
