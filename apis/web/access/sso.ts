// Single sign-on: a proxy authenticates the user and passes the username and groups in headers.
import { BlockList, isIPv6 } from 'node:net';
import type { FastifyRequest } from 'fastify';
import { actorVia, BadCredentials, type Authenticator } from './actor.ts';

type SsoSettings = Record<
  'TRUSTED_PROXIES' | 'SSO_USER_HEADER' | 'SSO_GROUPS_HEADER' | 'SSO_OPERATOR_GROUPS' | 'SSO_VIEWER_GROUPS',
  string
>;

/** A wildcard that matches every user authenticated by the proxy. */
const EVERYONE = '*';

const listOf = (text: string): string[] => text.split(',').flatMap((entry) => entry.trim() || []);

/** Returns an error message if the SSO settings are inconsistent. */
export function faultOfSso(settings: SsoSettings): string | undefined {
  const ofGroups = (['SSO_OPERATOR_GROUPS', 'SSO_VIEWER_GROUPS'] as const).filter((name) => listOf(settings[name])[0]);
  if (settings.SSO_USER_HEADER === '') {
    const [stray = settings.SSO_GROUPS_HEADER && 'SSO_GROUPS_HEADER'] = ofGroups;
    return stray
      ? `${stray} needs SSO_USER_HEADER. Set it to the header in which your proxy names the user`
      : undefined;
  }
  if (settings.TRUSTED_PROXIES === '')
    return 'SSO_USER_HEADER needs TRUSTED_PROXIES, because any client can send that header. Set it to the address of your proxy';
  if (ofGroups.length === 0)
    return 'SSO_USER_HEADER is set, but nobody gets a role. Set SSO_OPERATOR_GROUPS or SSO_VIEWER_GROUPS to names of groups, or to * for all users';
  const naming = ofGroups.find((name) => listOf(settings[name]).some((group) => group !== EVERYONE));
  return naming && settings.SSO_GROUPS_HEADER === ''
    ? `${naming} needs SSO_GROUPS_HEADER. Set it to the header in which your proxy lists the groups of the user`
    : undefined;
}

/** Authenticates users through a trusted proxy. Returns undefined if SSO is off. Users outside the configured groups get no desk access. */
export function createSsoAuthenticator(settings: SsoSettings): Authenticator | undefined {
  if (settings.SSO_USER_HEADER === '') return undefined;
  const proxies = new BlockList();
  for (const [address = '', bits] of listOf(settings.TRUSTED_PROXIES).map((entry) => entry.split('/')))
    if (bits === undefined) proxies.addAddress(address, familyOf(address));
    else proxies.addSubnet(address, Number(bits), familyOf(address));
  const operators = listOf(settings.SSO_OPERATOR_GROUPS);
  const viewers = listOf(settings.SSO_VIEWER_GROUPS);

  return (request) => {
    // Use the socket address. `request.ip` comes from X-Forwarded-For, so it identifies the client rather than the proxy.
    const peer = request.socket.remoteAddress;
    if (peer === undefined || !proxies.check(peer, familyOf(peer))) return undefined;
    const name = onlyHeader(request, settings.SSO_USER_HEADER);
    if (name === '') return undefined;
    const groups = [EVERYONE, ...listOf(onlyHeader(request, settings.SSO_GROUPS_HEADER))];
    const isIn = (listed: readonly string[]) => listed.some((group) => groups.includes(group));
    return actorVia('sso', name, isIn(operators) ? 'operator' : isIn(viewers) ? 'viewer' : 'customer');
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
