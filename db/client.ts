import { existsSync, readFileSync } from 'node:fs';
import pg from 'pg';
// @ts-expect-error This file has no types.
import textParsers from 'pg-types/lib/textParsers.js';
import { ConfigurationError } from '../runtime/configuration.ts';
import { reasonOf } from '../runtime/errors.ts';
import { faultOfAddress, STRAY_PERCENT } from '../runtime/url-login.ts';
import { noteRefusedConnection } from './errors.ts';
import { expiryOf } from './expiry.ts';
import { adaptOlderDriver } from './older-driver.ts';
import { usePasswordFunction } from './password.ts';

/** The URL's TLS parameters do not work with the server or on this machine. The error message suggests a fix. */
export class TlsError extends Error {
  readonly code = 'TLS_FAILED';
}

type Parser = (text: string) => unknown;

/** The driver's original parsers. `pg.types` is shared with the application, which may have changed it before loading this package. */
const PARSERS = new Map<number, Parser>();
(textParsers as { init(add: (oid: number, parse: Parser) => unknown): void }).init((oid, parse) =>
  PARSERS.set(oid, parse),
);

type Connected = (error: Error | null, client?: pg.Client) => void;

/**
 * Used for all PostgreSQL connections. Unlike the node-postgres client, it ignores `pg.types`, supports `sslrootcert=system`, and never
 * crashes the process on a broken connection. Also, `connect` rejects with a `TlsError` if the URL's TLS parameters are wrong.
 */
export class Client extends pg.Client {
  /** Overrides `pg.defaults.binary`, because our parsers read text. */
  readonly binary = false;
  /** True while user-written statements run, so that their results go through the application's type parsers (`pg.types`). */
  usesApplicationParsers = false;
  /** Resolves when the connection is too old, or may lead to a former primary. */
  readonly expiry = expiryOf(this);
  readonly #parameters: URLSearchParams;
  readonly #unreadable: Error | undefined;

  constructor({ connectionString: url = '', ...config }: pg.ClientConfig = {}) {
    const parameters = new URLSearchParams(/\?([^#]*)/.exec(url)?.[1]);
    const fault = faultOfAddress(url);
    const unreadable = fault ? new ConfigurationError(`the URL of the database ${fault}`) : findUnreadable(parameters);
    const getTypeParser: pg.CustomTypesConfig['getTypeParser'] = (oid, format): unknown =>
      this.usesApplicationParsers ? pg.types.getTypeParser(oid, format) : (PARSERS.get(oid) ?? String);
    // If the URL is unusable, defer the error to `connect`. node-postgres would throw from the constructor, which pools do not expect.
    super({
      ...config,
      types: { getTypeParser },
      connectionString: unreadable ? '' : forDriver(escaped(url), parameters),
    });
    this.#parameters = parameters;
    this.#unreadable = unreadable;
    adaptOlderDriver(this);
    usePasswordFunction(this, url, config.connectionTimeoutMillis || undefined);
    // An error can arrive together with the handshake or another response, before a pool or caller has added its listener. Ignoring the event keeps
    // the process alive, and the next statement fails instead.
    this.on('error', () => undefined);
    // The driver ignores the `ssl` option when the URL has TLS parameters, so add the CA certificates to the parsed options instead.
    if (parameters.get('sslrootcert') === SYSTEM && this.ssl) Object.assign(this.ssl, { ca: systemAuthorities() });
  }

  override connect(): Promise<pg.Client>;
  override connect(callback: unknown): void;
  override connect(callback?: unknown): Promise<pg.Client> | undefined {
    const connecting = this.#unreadable
      ? Promise.reject(this.#unreadable)
      : super.connect().then(
          () => this,
          (error: unknown) => {
            noteRefusedConnection(error);
            throw explain(error, `${this.host}:${this.port}`, this.#parameters);
          },
        );
    if (callback === undefined) return connecting;
    // Pools use the callback form.
    const done = callback as Connected;
    connecting.then((client) => done(null, client), done);
    return undefined;
  }
}

/** Runs user-written statements with the application's type parsers (`pg.types`). */
export async function withApplicationParsers<T>(client: pg.ClientBase, work: () => Promise<T>): Promise<T> {
  if (!(client instanceof Client)) return work();
  client.usesApplicationParsers = true;
  try {
    return await work();
  } finally {
    client.usesApplicationParsers = false;
  }
}

const SYSTEM = 'system';

/** libpq does not verify the host name in these modes. node-postgres does for now, but plans to match libpq. */
const STRICTER_THAN_LIBPQ = ['allow', 'prefer', 'require', 'verify-ca'];

const isStricter = (parameters: URLSearchParams): boolean =>
  STRICTER_THAN_LIBPQ.includes(parameters.get('sslmode') ?? '') && parameters.get('uselibpqcompat') !== 'true';

/** Escapes spaces and stray percent signs. Otherwise node-postgres would encode the whole URL again, including an encoded password. */
const escaped = (url: string): string => url.replaceAll(STRAY_PERCENT, '%25').replaceAll(' ', '%20');

/** Translates TLS parameters for node-postgres. Edits the string directly, because `URL` would re-encode other parts. */
function forDriver(url: string, parameters: URLSearchParams): string {
  const given = parameters.get('sslmode') ?? '';
  const isSystem = parameters.get('sslrootcert') === SYSTEM;
  if (!isSystem && !isStricter(parameters)) return url;
  // Anyone can get a certificate from a public CA, so the host name must be verified too.
  const mode = ['disable', 'no-verify'].includes(given) ? given : 'verify-full';
  return url.replaceAll(/(?<=[?&])(sslmode=[^&#]*|sslrootcert=system(?=[&#]|$))/g, `sslmode=${mode}`);
}

/** CA bundle paths for Debian/Alpine, Red Hat, SUSE and macOS. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];

/** Reads the system CA certificates. Returns undefined if there are none, as in slim container images, so Node falls back to its bundled CAs. */
function systemAuthorities(): string[] | undefined {
  const { SSL_CERT_FILE = '', NODE_EXTRA_CA_CERTS = '' } = process.env;
  const bundle = [SSL_CERT_FILE, ...BUNDLES].find(existsSync);
  if (bundle === undefined) return undefined;
  return [bundle, NODE_EXTRA_CA_CERTS].filter(existsSync).map((file) => readFileSync(file, 'utf8'));
}

function findUnreadable(parameters: URLSearchParams): TlsError | undefined {
  for (const name of ['sslrootcert', 'sslcert', 'sslkey']) {
    const file = parameters.get(name);
    try {
      if (file && !(name === 'sslrootcert' && file === SYSTEM)) readFileSync(file);
    } catch (cause) {
      const remedy = 'Correct the path, or give this process the file';
      return new TlsError(`the file in parameter ${name} of the URL cannot be read (${reasonOf(cause)}). ${remedy}`, {
        cause,
      });
    }
  }
  return undefined;
}

const UNVERIFIED =
  'To encrypt without verifying who answers, replace the TLS parameters of the URL with sslmode=no-verify';

/** Converts a TLS failure to a `TlsError` that suggests a fix. Returns other errors unchanged. */
function explain(error: unknown, address: string, parameters: URLSearchParams): unknown {
  const text = `${String((error as { code?: unknown }).code)} ${reasonOf(error)}`;
  const mode = isStricter(parameters) ? `sslmode=${parameters.get('sslmode') ?? ''}` : undefined;
  const certificate = (fault: string, remedy: string) => {
    const why = mode ? ` Unlike in psql, ${mode} verifies the certificate and the host name.` : '';
    return new TlsError(`the TLS certificate of ${address} ${fault}.${why} ${remedy}. ${UNVERIFIED}`, { cause: error });
  };
  if (/SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)|CERT_SIGNATURE_FAILURE/.test(text))
    return certificate(
      'was issued by an unknown authority',
      'Get the certificate of that authority from the operator of the server, and set sslmode=verify-full&sslrootcert=FILE in the URL',
    );
  if (text.includes('ALTNAME_INVALID'))
    return certificate(
      'is for another host name',
      'Use that name in the URL, or verify only the authority with uselibpqcompat=true&sslmode=verify-ca&sslrootcert=FILE',
    );
  if (/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/.test(text))
    return certificate('is not valid today', 'Renew it, unless the clock of this machine is wrong');
  if (text.includes('does not support SSL'))
    return new TlsError(
      `${address} does not speak TLS: enable it on the server, or set sslmode=disable in the URL to connect without encryption`,
      { cause: error },
    );
  if (/pg_hba\.conf.*(no encryption|SSL off)|SSL required/.test(text))
    return new TlsError(
      `${address} refuses this connection (${reasonOf(error)}). If it requires TLS, add sslmode=verify-full to the URL. Otherwise, add a line to its pg_hba.conf`,
      { cause: error },
    );
  return error;
}
