// Handles credentials in URLs. Drivers decode credentials inconsistently and may leak them in error messages.
import { unescape } from 'node:querystring';

/** A percent sign that does not begin an escape. */
export const STRAY_PERCENT = /%(?![\da-f]{2})/gi;

const NOT_ENCODED =
  'has a user or password that is not percent-encoded. Write / as %2F, ? as %3F, # as %23, @ as %40, : as %3A and % as %25, or use encodeURIComponent';

/**
 * Returns an error message if the URL's credentials need percent-encoding. The message never quotes the URL. Set `isStrict` for drivers
 * that reject a stray percent sign.
 */
export function faultOfLogin(url: string, isStrict = /^(mongodb|redis)/.test(url)): string | undefined {
  const [, scheme = '', login = '', host = '', tail = ''] =
    /^([\w+]+):\/\/(?:([^/?#]*)@)?([^/?#]*)(.*)$/s.exec(url) ?? [];
  const refused = scheme.startsWith('mongodb') ? /[@[\]]|:.*:/ : scheme.startsWith('http') ? /[\\\t\r\n]/ : /[\t\r\n]/;
  if (refused.test(login) || isCutShort(login, host, tail)) return NOT_ENCODED;
  try {
    decodeURIComponent(isStrict ? login : login.replaceAll(STRAY_PERCENT, '%25'));
    return undefined;
  } catch {
    return NOT_ENCODED;
  }
}

const SEVERAL_HOSTS =
  "has several hosts, which is not supported. Use one address that always leads to the primary, such as your cluster's writer endpoint or a proxy";

/** Like `faultOfLogin`, but also refuses the lists of hosts that libpq accepts. node-postgres would take a list for one name. */
export function faultOfAddress(url: string): string | undefined {
  const [, hosts = '', tail = ''] = /^postgres(?:ql)?:\/\/(?:[^/?#]*@)?([^/?#]*)(.*)$/s.exec(url) ?? [];
  if (/,\s*postgres(ql)?:\/\//.test(hosts + tail)) return SEVERAL_HOSTS;
  const named = new URLSearchParams(/\?([^#]*)/.exec(tail)?.[1]).getAll('host').join();
  return faultOfLogin(url) ?? (/,|%2c/i.test(hosts + named) ? SEVERAL_HOSTS : undefined);
}

/**
 * A /, ? or # in a password ends the address early, so a part of the password is read as the host or the port, and an @ follows it. But
 * paths and parameters may contain an @, too.
 */
function isCutShort(login: string, host: string, tail: string): boolean {
  if (!tail.includes('@') || !`${login}${host}`.includes(':')) return false;
  if (/:(?!\d{1,5}(,|$))/.test(host.replaceAll(/\[.*?\]/g, '')) || /#.*@/.test(tail)) return true;
  const isParameter = /^\/[^@?]*\?[\w.-]+=/.test(tail);
  const isLikelyHost = /\.|^localhost\b|^\[/.test(host) || (login !== '' && /:\d+$/.test(host));
  return !isParameter && (!isLikelyHost || /@[^/]*:\d+([/?]|$)/.test(tail));
}

/** Decodes the username and password as UTF-8. Returns undefined if the URL has neither. */
export const loginIn = ({ username, password }: URL): [user: string, password: string] | undefined =>
  username || password ? [unescape(username), unescape(password)] : undefined;

export const basicAuthorization = (login: readonly string[]): string =>
  `Basic ${Buffer.from(login.join(':')).toString('base64')}`;

/** Moves an HTTP URL's credentials to an Authorization header. Otherwise, `fetch` would reject the URL and leak them in its error. */
export function splitLogin(text: string): { url: string; authorization?: string } {
  const login = URL.canParse(text) ? loginIn(new URL(text)) : undefined;
  return login ? { url: text.replace(/\/\/[^/?#]*@/, '//'), authorization: basicAuthorization(login) } : { url: text };
}

/** Redacts the password in a URL, for use in logs and error messages. */
export function withoutPassword(url: string): string {
  if (faultOfLogin(url)) return 'an invalid URL';
  try {
    const parsed = new URL(url);
    if (parsed.password) parsed.password = '***';
    if (parsed.searchParams.has('password')) parsed.searchParams.set('password', '***');
    // An & or # that is not percent-encoded would put the rest of a key's password into the next parameter or the fragment.
    return /^(amqp|http)/.test(url) ? parsed.href.replace(/([?&]password=\*{3}).*/, '$1') : parsed.href;
  } catch {
    return 'an invalid URL';
  }
}
