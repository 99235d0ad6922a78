// Reads the certificates for a connection to the broker or its management API, and explains why a server refuses them.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { ConnectionOptions } from 'node:tls';
import { describeError, reasonOf } from '../runtime/errors.ts';
import type { TlsParameters } from '../runtime/tls-parameters.ts';

/** Applications bundle the publisher, so it must not import what only certificates need. */
const readText = (path: string) => process.getBuiltinModule('node:fs/promises').readFile(path, 'utf8');

/** A problem with certificates, or with the login that uses them. Its message has no remedy: see `remedyForCertificate`. */
export class CertificateError extends Error {
  readonly code = 'CERTIFICATE_UNUSABLE';
  override readonly name = 'CertificateError';
}

const UNREADABLE = 'a file for TLS cannot be read';
const NO_CERTIFICATE = 'does not contain a certificate in PEM format';
const NO_KEY = 'does not contain a private key in PEM format';
const LOCKED_KEY = 'is encrypted, and its password is missing or wrong';
const OTHER_KEY = 'does not belong to the certificate';
const DEMANDED = 'the server demands a client certificate';
const PROBABLY_DEMANDED = 'the server ended the TLS handshake, probably because it demands a client certificate';
const REFUSED = 'the server does not accept our client certificate';
const EXPIRED = 'the server says that our client certificate has expired';
const UNKNOWN_AUTHORITY = "the server's certificate was issued by an unknown authority";
const OTHER_NAME = "the server's certificate is for another host name";
const EXTERNAL_OFF = 'the broker does not offer the login with a certificate';
const PLAIN_OFF = 'the broker does not offer the login with a password';
const UNKNOWN_USER = 'the broker refuses the login with our client certificate';

const ADD_CERTIFICATE = 'Add ?certfile=/path/to/client.pem&keyfile=/path/to/client.key to the URL';
const REMEDIES = [
  [UNREADABLE, 'Correct its path in the URL, or let the user of this process read it'],
  [NO_CERTIFICATE, 'Name another file in the URL, or convert it with openssl'],
  [NO_KEY, 'Set keyfile in the URL to the key of the client certificate'],
  [LOCKED_KEY, 'Set the parameter password in the URL, with special characters percent-encoded'],
  [OTHER_KEY, 'Set certfile and keyfile in the URL to a matching pair'],
  [DEMANDED, ADD_CERTIFICATE],
  [PROBABLY_DEMANDED, ADD_CERTIFICATE],
  [
    REFUSED,
    "Set certfile to one from an authority in the broker's cacertfile, followed by any intermediate certificates",
  ],
  [EXPIRED, 'Renew the certificate in certfile'],
  [
    UNKNOWN_AUTHORITY,
    'Set cacertfile in the URL, or NODE_EXTRA_CA_CERTS, to a file with the certificate of that authority',
  ],
  [OTHER_NAME, 'Use that name in the URL, as its host or as the parameter server_name_indication'],
  [
    EXTERNAL_OFF,
    'Enable the plugin rabbitmq_auth_mechanism_ssl and add EXTERNAL to auth_mechanisms, or remove auth_mechanism from the URL',
  ],
  [PLAIN_OFF, 'If it expects a client certificate, add certfile, keyfile and auth_mechanism=external to the URL'],
  [UNKNOWN_USER, "Create the user that the broker's log names, or correct ssl_cert_login_from in rabbitmq.conf"],
] as const;

/** Takes a text that quotes a `CertificateError`. Returns a sentence without a period, or undefined for any other text. */
export const remedyForCertificate = (error: string): string | undefined =>
  REMEDIES.find(([reason]) => error.includes(reason))?.[1];

export const describeCertificateError = ({ message }: CertificateError): string =>
  [message, remedyForCertificate(message)].filter(Boolean).join('. ');

export type TlsOptions = Pick<ConnectionOptions, 'ca' | 'cert' | 'key' | 'passphrase' | 'servername'>;

/** Call this for each connection, so that it uses renewed files. Rejects with a `CertificateError`. */
export async function readTlsOptions(parameters: TlsParameters): Promise<TlsOptions> {
  const { cacertfile, certfile, serverName } = parameters;
  return {
    ...(serverName !== undefined && { servername: serverName }),
    ...(cacertfile !== undefined && { ca: (await readCertificate(cacertfile)).pem }),
    ...(certfile !== undefined && (await readPair(certfile, parameters))),
  };
}

const read = (path: string): Promise<string> =>
  readText(path).catch((error: unknown) => {
    const reason = reasonOf(error);
    throw new CertificateError(`${UNREADABLE} (${reason.includes(path) ? reason : `${path}: ${reason}`})`);
  });

/** Node would silently ignore an authority's file that has no certificate. */
async function readCertificate(path: string) {
  const pem = await read(path);
  try {
    return { pem, certificate: new X509Certificate(pem) };
  } catch {
    throw new CertificateError(`${path} ${NO_CERTIFICATE}`);
  }
}

async function readPair(certfile: string, { keyfile = certfile, password }: TlsParameters): Promise<TlsOptions> {
  const { pem, certificate } = await readCertificate(certfile);
  const key = { key: await read(keyfile), ...(password !== undefined && { passphrase: password }) };
  let isPair: boolean;
  try {
    isPair = certificate.checkPrivateKey(createPrivateKey(key));
  } catch {
    throw new CertificateError(
      key.key.includes('ENCRYPTED') ? `the key in ${keyfile} ${LOCKED_KEY}` : `${keyfile} ${NO_KEY}`,
    );
  }
  if (!isPair) throw new CertificateError(`the key in ${keyfile} ${OTHER_KEY} in ${certfile}`);
  return { cert: pem, ...key };
}

/** Returns a `CertificateError` if certificates are the reason why a connection has failed. */
export function asCertificateError(
  error: unknown,
  { certfile }: Pick<TlsParameters, 'certfile'>,
): CertificateError | undefined {
  if (error instanceof CertificateError) return error;
  const text = describeError(error);
  const rules: [RegExp, string][] = [
    // Node sends no certificate if the server asks for one from another authority.
    [/alert certificate required/, certfile === undefined ? DEMANDED : REFUSED],
    // TLS 1.2 has no alert for a missing certificate.
    [/alert handshake failure/, certfile === undefined ? PROBABLY_DEMANDED : REFUSED],
    [/alert certificate expired/, EXPIRED],
    [/alert (unknown ca|(bad|unsupported) certificate|certificate (unknown|revoked))/, REFUSED],
    [/self.signed certificate|unable to (get (local )?issuer|verify the first) certificate/, UNKNOWN_AUTHORITY],
    [/does not match certificate's altnames/, `${OTHER_NAME} (${text.split('altnames: ').at(-1)})`],
    [/mechanism EXTERNAL is not provided/, EXTERNAL_OFF],
    [/mechanism PLAIN is not provided/, PLAIN_OFF],
    [/refused using authentication mechanism EXTERNAL/, UNKNOWN_USER],
  ];
  const [, reason] = rules.find(([pattern]) => pattern.test(text)) ?? [];
  return reason === undefined ? undefined : new CertificateError(reason, { cause: error });
}
