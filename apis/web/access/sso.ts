// Single sign-on: a proxy authenticates the user and passes the username and groups in headers.
import { BlockList, isIPv6 } from 'node:net';
import type { FastifyRequest } from 'fastify';
import { NO_TEAMS, type TeamRole, type Teams } from '../../../messages/teams.ts';
import { actorVia, BadCredentials, type Authenticator } from './actor.ts';

type SsoSettings = Record<
  'TRUSTED_PROXIES' | 'SSO_USER_HEADER' | 'SSO_GROUPS_HEADER' | 'SSO_OPERATOR_GROUPS' | 'SSO_VIEWER_GROUPS',
  string
>;

/** A wildcard that matches every user authenticated by the proxy. */
const EVERYONE = '*';

const listOf = (text: string): string[] => text.split(',').flatMap((entry) => entry.trim() || []);

/** Returns an error message if the SSO settings are inconsistent. `teams` is undefined in a command that has not loaded the config. */
export function faultOfSso(settings: SsoSettings, teams: Teams | undefined): string | undefined {
  const ofGroups = (['SSO_OPERATOR_GROUPS', 'SSO_VIEWER_GROUPS'] as const).filter((name) => listOf(settings[name])[0]);
  const ofTeams = [...(teams?.values() ?? [])].flatMap(({ operators, viewers }) => [...operators, ...viewers]);
  // A config with groups also runs without single sign-on, as on a developer's machine.
  if (settings.SSO_USER_HEADER === '') {
    const [stray = settings.SSO_GROUPS_HEADER && 'SSO_GROUPS_HEADER'] = ofGroups;
    return stray
      ? `${stray} needs SSO_USER_HEADER. Set it to the header in which your proxy names the user`
      : undefined;
  }
  if (settings.TRUSTED_PROXIES === '')
    return 'SSO_USER_HEADER needs TRUSTED_PROXIES, because any client can send that header. Set it to the address of your proxy';
  if (teams && ofGroups.length + ofTeams.length === 0)
    return 'SSO_USER_HEADER is set, but nobody gets a role. Set SSO_OPERATOR_GROUPS or SSO_VIEWER_GROUPS to names of groups, or to * for all users';
  const naming = ofGroups.find((name) => listOf(settings[name]).some((group) => group !== EVERYONE));
  const needy = naming ?? (ofTeams.some((group) => group !== EVERYONE) && 'SSO_USER_HEADER with the groups of teams');
  return needy && settings.SSO_GROUPS_HEADER === ''
    ? `${needy} needs SSO_GROUPS_HEADER. Set it to the header in which your proxy lists the groups of the user`
    : undefined;
}

/** Authenticates users through a trusted proxy. Returns undefined if SSO is off. Users outside the configured groups get no desk access. */
export function createSsoAuthenticator(settings: SsoSettings, teams: Teams = NO_TEAMS): Authenticator | undefined {
  if (settings.SSO_USER_HEADER === '') return undefined;
  const proxies = new BlockList();
  for (const [address = '', bits] of listOf(settings.TRUSTED_PROXIES).map((entry) => entry.split('/')))
    if (bits === undefined) proxies.addAddress(address, familyOf(address));
    else proxies.addSubnet(address, Number(bits), familyOf(address));
  const global = { operators: listOf(settings.SSO_OPERATOR_GROUPS), viewers: listOf(settings.SSO_VIEWER_GROUPS) };

  return (request) => {
    // Use the socket address. `request.ip` comes from X-Forwarded-For, so it identifies the client rather than the proxy.
    const peer = request.socket.remoteAddress;
    if (peer === undefined || !proxies.check(peer, familyOf(peer))) return undefined;
    const name = onlyHeader(request, settings.SSO_USER_HEADER);
    if (name === '') return undefined;
    const groups = [EVERYONE, ...listOf(onlyHeader(request, settings.SSO_GROUPS_HEADER))];
    const isIn = (listed: readonly string[]) => listed.some((group) => groups.includes(group));
    const roleIn = ({ operators, viewers }: Record<'operators' | 'viewers', readonly string[]>) =>
      isIn(operators) ? 'operator' : isIn(viewers) ? 'viewer' : undefined;
    const roles = new Map<string, TeamRole>();
    for (const [team, definition] of teams) {
      const role = roleIn(definition);
      if (role) roles.set(team, role);
    }
    return actorVia('sso', name, { role: roleIn(global) ?? 'customer', ...(roles.size > 0 && { teams: roles }) });
  };
}

const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4');

/** Reads a header as UTF-8, or returns '' if missing. Rejects duplicates, because the proxy may have passed along a client-supplied value. */
function onlyHeader({ raw: { rawHeaders } }: FastifyRequest, name: string): string {
  const values = rawHeaders.filter((_, at) => at % 2 === 1 && rawHeaders[at - 1]?.toLowerCase() === name.toLowerCase());
  if (values.length > 1)
    throw new BadCredentials('HEADER_REPEATED', `The header ${name} is repeated. Configure the proxy to replace it.`);
  return Buffer.from(values[0] ?? '', 'latin1').toString();
}
