// The identity behind a request. Sessions, API tokens, a proxy and a host application all produce an `Actor`.
import type { FastifyRequest } from 'fastify';
import type { SessionOfUser } from '../../../db/destination/access/users.ts';
import type { TeamRole } from '../../../messages/teams.ts';
import { CodedError } from '../../../runtime/errors.ts';

/** Customers only see their own orders, and senders can only send messages. */
export const ROLES = ['customer', 'sender', 'viewer', 'operator'] as const;
export type Role = (typeof ROLES)[number];

const INCLUDED: Record<Role, readonly Role[]> = {
  customer: ['customer'],
  sender: ['sender'],
  viewer: ['customer', 'viewer'],
  operator: ROLES,
};

/** Whether the actor has this global role, either directly or through a higher role. */
export const hasRole = (actor: Rights | undefined, role: Role): boolean =>
  actor !== undefined && INCLUDED[actor.role].includes(role);

/** The authentication methods other than a password. */
export const VIAS = ['token', 'sso', 'host'] as const;
type Via = (typeof VIAS)[number];

export interface Rights {
  /** The global role. A member of teams without one counts as a customer, so only routes that know of teams admit it. */
  role: Role;
  /** The role in each team. */
  teams?: ReadonlyMap<string, TeamRole>;
}

/** Returns the rights of a user or a token. With `teams`, the role only applies to those. */
export function rightsOf({ role, teams }: { role: Role; teams: readonly string[] | null }): Rights {
  if (!teams) return { role };
  const roles = role === 'viewer' || role === 'operator' ? teams.map((team) => [team, role] as const) : [];
  return { role: 'customer', teams: new Map(roles) };
}

/** Lists the teams in which the actor has this role, either directly or through a higher role. */
export const teamsWith = (actor: Rights | undefined, role: TeamRole): string[] =>
  [...(actor?.teams ?? [])].flatMap(([team, own]) => (INCLUDED[own].includes(role) ? team : []));

export type Actor = Rights & { name: string; expiresAt?: Date } & (
    { via: Via } | { via?: undefined; session: SessionOfUser }
  );

/** Identifies the caller. Returns undefined if the request has no credentials of this type. Throws `BadCredentials` if they are invalid. */
export type Authenticator = (request: FastifyRequest) => Actor | undefined | Promise<Actor | undefined>;

/** The guard turns this error into a 401 and an audit entry. Only pass the name of a known user or token, never raw request input. */
export class BadCredentials extends CodedError {
  override readonly name = 'BadCredentials';
  readonly who: string | undefined;
  constructor(code: string, message: string, who?: string) {
    super(code, message);
    this.who = who;
  }
}

const PRINTABLE_NAME = /^[^\p{C}\p{Zl}\p{Zp}]{1,256}$/u;

/** Prefixes the name, as in `token:ci`. Local usernames cannot contain a colon, so external actors cannot impersonate local users. */
export function actorVia(via: Via, name: string, rights: Rights): Actor {
  if (!PRINTABLE_NAME.test(name))
    throw new BadCredentials('NAME_INVALID', 'The name of the user must have 1 to 256 printable characters.');
  return { via, name: `${via}:${name}`, ...rights };
}

/** The page sends its token in this header, because a proxy may use `Authorization`. */
const TOKEN_HEADER = 'x-desk-token';

/**
 * Extracts the session or API token from a request. Browsers cannot set WebSocket headers, so they pass the token as a subprotocol. Cookies
 * are ignored, because browsers also send them to other ports and with cross-site requests.
 */
export function tokenIn({ headers }: FastifyRequest): string | undefined {
  const [, offered] = /(?:^|,)\s*bearer\.([^\s,]+)/.exec(headers['sec-websocket-protocol'] ?? '') ?? [];
  const [, bearer] = /^bearer\s+(.*)$/is.exec(headers.authorization ?? '') ?? [];
  return headers[TOKEN_HEADER]?.toString() ?? offered ?? bearer?.trim();
}
