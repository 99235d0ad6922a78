// Makes certificates with openssl, so that the repository holds no keys and nothing in it expires.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findOnPath } from '../../local/services/process.ts';

export const hasOpenssl = findOnPath('openssl') !== undefined;
/** Append this to the title of tests that need certificates. */
export const UNLESS_OPENSSL = hasOpenssl ? '' : ' (SKIPPED: no openssl)';

/** The names are those of the URL parameters, so an object of this type can be spread into a query. */
export interface Pair {
  certfile: string;
  keyfile: string;
}

interface Options {
  /** Without it, the certificate is a self-signed authority. */
  issuer?: Pair;
  /** Such as `IP:127.0.0.1`. */
  altNames?: string;
  /** Encrypts the key. */
  password?: string;
}

/** `name` becomes the common name. */
export async function createCertificate(folder: string, name: string, options: Options = {}): Promise<Pair> {
  const { issuer, altNames, password } = options;
  const pair = { certfile: join(folder, `${name}.pem`), keyfile: join(folder, `${name}.key`) };
  await promisify(execFile)('openssl', [
    ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-subj', `/CN=${name}`],
    ...['-out', pair.certfile, '-keyout', pair.keyfile],
    ...(password === undefined ? ['-nodes'] : ['-passout', `pass:${password}`]),
    ...(issuer ? ['-CA', issuer.certfile, '-CAkey', issuer.keyfile, '-addext', 'basicConstraints=CA:FALSE'] : []),
    ...(altNames === undefined ? [] : ['-addext', `subjectAltName=${altNames}`]),
  ]);
  return pair;
}

export const withQuery = (url: string, parameters: object): string =>
  `${url}?${new URLSearchParams({ ...parameters }).toString()}`;
