// The query parameters for TLS in the URL of a broker or its management API. They have the same names as in RabbitMQ's shovels and federation.
import { splitUrls } from './configuration.ts';

export interface TlsParameters {
  certfile: string | undefined;
  /** Without it, the key is expected in `certfile`. */
  keyfile: string | undefined;
  /** The password of the key. */
  password: string | undefined;
  /** Replaces the authorities that Node trusts. */
  cacertfile: string | undefined;
  /** The name that the server's certificate must have, if it is not the URL's host. */
  serverName: string | undefined;
}

const NAMES = ['certfile', 'keyfile', 'password', 'cacertfile', 'server_name_indication'];

export const tlsParametersIn = ({ searchParams }: URL): TlsParameters => ({
  certfile: searchParams.get('certfile') ?? undefined,
  keyfile: searchParams.get('keyfile') ?? undefined,
  password: searchParams.get('password') ?? undefined,
  cacertfile: searchParams.get('cacertfile') ?? undefined,
  serverName: searchParams.get('server_name_indication') ?? undefined,
});

const mechanismIn = ({ searchParams }: URL): string => searchParams.get('auth_mechanism')?.toLowerCase() ?? 'plain';

/** Whether the client certificate replaces the password. */
export const usesExternalLogin = (url: URL): boolean => mechanismIn(url) === 'external';

/** Returns an error message if the parameters of a valid URL, or of a list of them, cannot work. The message never quotes a value. */
export const faultOfTlsParameters = (urls: string): string | undefined =>
  splitUrls(urls)
    .map((text) => new URL(text))
    .map((url) => faultOfFiles(url) ?? faultOfMechanism(url))
    .find(Boolean);

function faultOfFiles({ protocol, searchParams }: URL): string | undefined {
  const given = NAMES.filter((name) => searchParams.has(name));
  if (given.length > 0 && !protocol.endsWith('s:'))
    return `has the parameter ${given[0]}, which needs TLS. Begin the URL with ${protocol.slice(0, -1)}s://, and use the port for TLS`;
  const empty = given.find((name) => searchParams.get(name) === '');
  if (empty) return `has the parameter ${empty} without a value. Give it one, or remove it`;
  const ofKey = given.find((name) => name === 'keyfile' || name === 'password');
  if (ofKey && !given.includes('certfile'))
    return `has the parameter ${ofKey}, which is for the key of a client certificate. Add certfile with the path of that certificate`;
  return searchParams.get('server_name_indication') === 'disable'
    ? "has server_name_indication=disable, but we always check the server's name. Set it to a name in the server's certificate"
    : undefined;
}

function faultOfMechanism(url: URL): string | undefined {
  if (mechanismIn(url) === 'plain') return undefined;
  if (url.protocol.startsWith('http'))
    return 'has auth_mechanism, but the management API needs a user and a password. Remove the parameter';
  if (!usesExternalLogin(url)) return 'has an auth_mechanism that is not supported. Use plain or external';
  if (!url.searchParams.has('certfile'))
    return 'has auth_mechanism=external, which needs a client certificate. Use amqps://, and add certfile and keyfile';
  // Our messages carry the name as their `user_id`. It depends on the broker's `ssl_cert_login_from`, and AMQP does not report it.
  return url.username === ''
    ? 'has auth_mechanism=external, but no user. Add the name that RabbitMQ reads from the certificate, as in amqps://desk@host, or amqps://CN%3Ddesk@host for a distinguished name'
    : undefined;
}
