import { isDeepStrictEqual } from 'node:util';
import type { FastifyReply, FastifyRequest, onRequestAsyncHookHandler } from 'fastify';
import { type Access, accessOfMember, FULL_ACCESS } from '../../../desk/teams/access.ts';
import type { OwnershipReader } from '../../../desk/teams/ownership.ts';
import { NO_TEAMS, type TeamRole, type Teams } from '../../../messages/teams.ts';
import { rememberingAll } from '../../../runtime/remembering.ts';
import { ApiError } from '../../http/errors.ts';
import { onDestination } from '../requests.ts';
import { type Actor, BadCredentials, type Authenticator, hasRole, type Role, teamsWith } from './actor.ts';
import type { Refusals } from './refusals.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Declares that the route limits itself to `guard.accessOf`. Without this, a role in a team does not count. */
    admitsTeams?: true;
  }
}

/** The `config` of a route that limits itself to `guard.accessOf`. */
export const FOR_TEAMS = { admitsTeams: true } as const;

export interface LoginOptions {
  signingSecret: string;
  /** The lifetime of a session token, in milliseconds. */
  sessionTtl: number;
  reading: 'anyone' | 'login' | 'private';
  loginsPerMinute: number;
  /** Authenticates users who logged in through a proxy or the host application. */
  outside?: Authenticator | undefined;
  /** Checks the token of a login link. */
  link?: Authenticator | undefined;
  /** If there are any, `reading` must be `private`. */
  teams?: Teams;
}

/**
 * Authorizes requests before the body is parsed. `authenticators` are tried in order, and the first match wins. If the database is
 * unavailable, requests with a token get a 503.
 */
export function createGuard(
  authenticators: readonly (Authenticator | undefined)[],
  refusals: Refusals,
  { reading, link, teams = NO_TEAMS }: Pick<LoginOptions, 'reading' | 'link' | 'teams'>,
  readOwnership: OwnershipReader,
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

  /** Returns undefined if the actor has this role globally. A team that is gone from the config gives no rights. */
  const teamsOf = (actor: Actor | undefined, role: TeamRole): string[] | undefined =>
    hasRole(actor, role) ? undefined : teamsWith(actor, role).filter((team) => teams.has(team));

  function isAdmitted(request: FastifyRequest, actor: Actor | undefined, role: Role): boolean {
    const countsTeams = request.routeOptions.config.admitsTeams && (role === 'viewer' || role === 'operator');
    return countsTeams ? teamsOf(actor, role)?.length !== 0 : hasRole(actor, role);
  }

  /** `otherwise` tells an anonymous caller how to do without a login. */
  const hookFor = (role: Role, otherwise = ''): onRequestAsyncHookHandler =>
    async function mustHaveRole(request, reply) {
      const actor = await identify(request, reply);
      if (actor === undefined) {
        void reply.header('www-authenticate', 'Bearer');
        const challenge = new ApiError(401, 'NOT_LOGGED_IN', loginNeeded(role) + otherwise);
        // Pages and commands find out whether they need a login by reading, so that is not recorded as a refusal.
        throw request.method === 'GET' ? challenge : refusals.refuse(request, challenge);
      }
      if (isAdmitted(request, actor, role)) return;
      const message = actor.teams ? teamRoleNeeded(request, role, actor, teams) : roleNeeded(role, actor);
      throw refusals.refuse(request, new ApiError(403, 'ROLE_REFUSED', message), actor.name);
    };
  const requireRole = rememberingAll((role: Role) => hookFor(role));
  // A dashboard with a login link ignores DESK_READING, and one with teams refuses other values.
  const howToOpen =
    link !== undefined || teams.size > 0 ? '' : ' To let anyone read without a login, set DESK_READING=anyone.';

  const isViewer = async (request: FastifyRequest): Promise<boolean> =>
    isAdmitted(request, await askOnce(request).catch(() => undefined), 'viewer');

  // Without teams, anyone whom a route has admitted is global, even if the route needs no login.
  const teamsIn = (request: FastifyRequest, role: TeamRole = 'viewer') =>
    teams.size > 0 ? teamsOf(actors.get(request), role) : undefined;

  async function accessOf(request: FastifyRequest, role?: TeamRole): Promise<Access> {
    const names = teamsIn(request, role);
    return names ? accessOfMember(names, teams, await onDestination(readOwnership)) : FULL_ACCESS;
  }

  return {
    /** Returns a hook that rejects anonymous (401) and unauthorized (403) requests, and audits all but anonymous reads. Memoized per role. */
    requireRole,
    /** The hook for read-only routes. A no-op if `DESK_READING=anyone`, and requires a viewer otherwise. */
    reading: reading === 'anyone' ? () => Promise.resolve() : hookFor('viewer', howToOpen),
    /** The hook for `/metrics` with `DESK_READING=private`. */
    scraping: hookFor('viewer', ' For Prometheus, set WEB_METRICS_PORT=8004, and scrape that port.'),
    /** Whether the caller has read access. Does not fail the request, so the route can send a reduced response instead. */
    mayRead: async (request: FastifyRequest) => reading === 'anyone' || isViewer(request),
    /** Whether the caller is a viewer or operator for this route, regardless of `DESK_READING`. Never rejects. */
    isViewer,
    /** Lists the teams to which the caller is limited in this role. Returns undefined for a global user. */
    teamsIn,
    hasTeams: teams.size > 0,
    /** Resolves with the queues on which the caller has this role. Rejects with an `ApiError` if the database is unavailable. */
    accessOf,
    readOwnership: () => onDestination(readOwnership),
    /** Audits and returns the refusal of a request that needs rights on further queues. */
    refuse: (request: FastifyRequest, message: string): ApiError =>
      refusals.refuse(request, new ApiError(403, 'ROLE_REFUSED', message), actors.get(request)?.name),
    /** Whether a long-lived connection may still read what it could when it opened. Rejects if that cannot be checked right now. */
    async isStillViewer(request: FastifyRequest): Promise<boolean> {
      try {
        return isDeepStrictEqual(teamsOf(await askAuthenticators(request), 'viewer'), teamsIn(request));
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

function teamRoleNeeded({ routeOptions }: FastifyRequest, role: Role, actor: Actor, teams: Teams): string {
  const own = teamsWith(actor, 'viewer');
  if (!own.some((team) => teams.has(team)))
    return `${actor.name} belongs to team ${own.join(' and ')}, which this desk does not have. Ask an administrator to add it, or to choose another team.`;
  return routeOptions.config.admitsTeams
    ? `This request needs the role ${role}, but ${actor.name} is only a viewer.`
    : `This request needs the global role ${role}, because it is not limited to the queues of a team. Ask a global operator.`;
}

function roleNeeded(role: Role, { name, role: given, via }: Actor): string {
  const needed = `This request needs the role ${role === 'sender' ? 'sender or operator' : role}`;
  if (via === 'sso') return `${needed}, which none of the groups of ${name} has. Ask an administrator for access.`;
  const remedy = via === 'token' ? 'Use another token.' : 'Log in as another user.';
  return `${needed}, but ${name} has the role ${given}. ${remedy}`;
}
