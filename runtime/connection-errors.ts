import { unescape } from 'node:querystring';
import { findPassword } from './database-passwords.ts';
import { isError, reasonOf } from './errors.ts';

/** A server, parsed from the URL in a setting. */
export interface Target {
  setting: string;
  /** False if the setting is unset and the default address is used. */
  isSet: boolean;
  /** Host and port. */
  address: string;
  /** Empty if the URL has no username. */
  user: string;
  /** The database or virtual host. */
  name: string;
  /** True if the config's function replaces the password of the URL. */
  hasPasswordFunction: boolean;
}

/** Parses the first URL in a setting into a `Target`. `port` is the protocol's default port. */
export function targetOf(env: NodeJS.ProcessEnv, setting: string, text: string, port: number): Target {
  // Parse manually, because MongoDB URLs can list several hosts and `URL` rejects that.
  const [, login = '', hosts = '', path = ''] = /^[^:]+:\/\/(?:([^/?#]*)@)?([^/?#]*)\/?([^?#]*)/.exec(text) ?? [];
  const address = hosts
    .split(',')
    .map((host) => (/:\d+$/.test(host) ? host : `${host}:${port}`))
    .join(', ');
  const [user = ''] = login.split(':');
  const hasPasswordFunction = findPassword(text) !== undefined;
  return {
    setting,
    isSet: Boolean(env[setting]),
    address,
    user: unescape(user),
    name: unescape(path),
    hasPasswordFunction,
  };
}

type Rule = [error: RegExp, explanation: (target: Target) => string];

/** The first match wins. Patterns are tested against the names, codes and messages in the error's cause chain. */
const RULES: Rule[] = [
  [
    /ECONNREFUSED/,
    ({ setting, isSet, address }) =>
      isSet
        ? `nothing listens on ${address}: start the server, or correct the address in ${setting}`
        : `${setting} is not set, and nothing listens on its default address ${address}: set it, or run everything on this ` +
          'machine with: order-ingestion start',
  ],
  [
    /ENOTFOUND|EAI_AGAIN/,
    ({ setting, address }) =>
      `the host name in ${address} cannot be resolved: correct it in ${setting}, or check the DNS server of this machine`,
  ],

  // TLS and host access errors
  [
    /CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/,
    ({ address }) =>
      `the TLS certificate of ${address} is not valid today: renew it, unless the clock of this machine is wrong`,
  ],
  [
    /ALTNAME_INVALID/,
    ({ setting, address }) =>
      `the TLS certificate of ${address} is for another host name: use that name in ${setting}, or issue a certificate for this one`,
  ],
  [
    /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)/,
    ({ address }) =>
      `the TLS certificate of ${address} was issued by an unknown authority: set NODE_EXTRA_CA_CERTS to a file with the ` +
      'certificate of that authority, here and for every process',
  ],
  [
    /WRONG_VERSION_NUMBER|ERR_SSL|EPROTO|before secure TLS/,
    ({ setting, address }) => `${address} does not speak TLS: correct the port in ${setting}, or use a URL without TLS`,
  ],
  [
    /pg_hba\.conf/,
    ({ address, user, name }) =>
      `${address} does not accept user ${user} for database ${name} from here: add a line to its pg_hba.conf, and reload the server`,
  ],

  // Errors about credentials, virtual hosts and database names
  [
    /28P01|password must be a string|ACCESS.REFUSED|WRONGPASS|NOAUTH|AuthenticationFailed|(A|SASL a)uthentication failed|responded with 401/,
    ({ setting, address, user, hasPasswordFunction }) =>
      `${address} refuses the login${user && ` of user ${user}`}: ` +
      (hasPasswordFunction
        ? `check what the function databasePassword returns, and the user in ${setting}`
        : `correct user and password in ${setting}, with special characters percent-encoded`),
  ],
  [
    /requires authentication/i,
    ({ setting, address }) => `${address} requires a login: add user and password to ${setting}`,
  ],
  [
    /AUTH.*without any password/,
    ({ setting, address }) =>
      `${address} does not require a password: remove it from ${setting}, or set requirepass on the server`,
  ],
  [
    /ConnectionOpenOk/,
    ({ setting, user, name }) =>
      'the broker refuses the connection. If it has not reached a limit on connections, ' +
      `virtual host "${name || '/'}" does not exist, or user ${user || 'guest'} may not use it: correct ${setting}, or run ` +
      allowVirtualHost(user, name, true),
  ],
  [
    /3D000/,
    ({ setting, user, name }) =>
      `database ${name} does not exist: correct ${setting}, or run: createdb --owner ${user || 'USER'} ${name}`,
  ],

  // Errors from outdated, overloaded or unreachable servers
  [
    /refuses a frameMax/,
    ({ setting, address }) => `${address} refuses a frameMax below 8192: remove it from ${setting}`,
  ],
  [/wire version/, ({ address }) => `the MongoDB at ${address} is too old: upgrade it to version 4.4 or later`],
  [
    /too many connections for (role|database)/i,
    ({ user, name }) =>
      `user ${user} or database ${name} has reached its connection limit: raise it with alter role or alter database, and leave a few connections for commands`,
  ],
  [
    /53300|too many (clients|connections)/i,
    ({ address }) =>
      `${address} has no free connection: raise max_connections, or stop programs that hold many (select * from pg_stat_activity)`,
  ],
  [
    /57P03|LOADING/,
    ({ address }) => `${address} is starting or stopping: wait, and look at its log if this takes minutes`,
  ],
  [
    /ETIMEDOUT|EHOSTUNREACH|ENETUNREACH|timeout expired|timed out|connection timeout|did not respond/i,
    ({ setting, address }) =>
      `${address} does not respond: check that the server is running and not overloaded, that a firewall lets connections from here ` +
      `pass, and that address, port and protocol in ${setting} are correct`,
  ],
  [
    /ECONNRESET|EPIPE|terminated unexpectedly|Socket closed|ConnectionStart/,
    ({ setting, address }) =>
      `${address} closes the connection: it may expect TLS, have reached a limit on connections, or be another kind of server. Correct ${setting}, or look at the server's log`,
  ],
];

/** Explains a connection error by its codes and messages, and suggests a fix. The result never includes a password. */
export function adviceFor(error: unknown, target: Target): string {
  const text = wordsOf(error);
  const [, explain] = RULES.find(([pattern]) => pattern.test(text)) ?? [];
  return explain?.(target) ?? `${target.address} cannot be used: ${reasonOf(error)}. Check ${target.setting}`;
}

/** Joins the names, codes and messages in an error's cause chain into one string. */
function wordsOf(error: unknown, depth = 5): string {
  if (!isError(error) || depth === 0) return '';
  const { name, message, cause } = error;
  const { code = '', codeName = '' } = error as { code?: unknown; codeName?: unknown };
  const others = error instanceof AggregateError ? (error.errors as unknown[]) : [];
  const ofCauses = [cause, ...others].map((one) => wordsOf(one, depth - 1));
  return [name, String(code), String(codeName), message, ...ofCauses].join(' ');
}

/** Returns a command that grants a RabbitMQ user full permissions on a virtual host. */
export const allowVirtualHost = (user: string, name: string, creates = false): string => {
  const vhost = name || '/';
  const create = creates ? `rabbitmqctl add_vhost ${vhost}; ` : '';
  return `${create}rabbitmqctl set_permissions -p ${vhost} ${user || 'guest'} ".*" ".*" ".*"`;
};
