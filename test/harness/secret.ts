import { USER } from '../../local/service.ts';
import { callManagement } from './management.ts';

/** The password on all test servers. It is unique enough to be found in logs, and has to be encoded in URLs. */
export const PASSWORD = 'Hush-hush@1/2';
/** Settings of PostgreSQL. Tests open thousands of connections, and hashing the password 4,096 times is a large part of their cost. */
export const CHEAP_LOGINS = { scram_iterations: '1' };
/** The first operator of storefronts under test. */
export const OPERATOR = { name: 'operator', password: 'Hush-hush@desk/3' };
export const SIGNING_SECRET = 'Hush-hush: signs the tokens of tests @4/5';
/** The settings of a web process in a test that is not about access. Anyone can read, and `OPERATOR` can log in. */
export const OPEN_DESK = {
  DESK_READING: 'anyone',
  DESK_SIGNING_SECRET: SIGNING_SECRET,
  DESK_OPERATOR_PASSWORD: OPERATOR.password,
};
const SPELLINGS = [
  ...[PASSWORD, OPERATOR.password, SIGNING_SECRET].flatMap((secret) => [secret, encodeURIComponent(secret)]),
  Buffer.from(`${USER}:${PASSWORD}`).toString('base64'),
];
/** The beginning of any signed token. */
const TOKEN = /\beyJ[\w-]{10,}\.eyJ[\w-]{10,}\./;
/** Password hashes may only be stored in the destination. */
const HASH = '$scrypt$';

/** True if a text contains a password, a signing secret or a token. */
export function tellsSecret(text: string): boolean {
  return TOKEN.test(text) || text.includes(HASH) || SPELLINGS.some((spelling) => text.includes(spelling));
}

/** Adds the test user and password to a URL. */
export function withSecret(url: string): string {
  const changed = new URL(url);
  // Redis only has a password.
  changed.username = changed.protocol === 'redis:' ? '' : USER;
  changed.password = encodeURIComponent(PASSWORD);
  return changed.toString();
}

/** Gives the test user full access to a virtual host. */
export async function allowVhost(managementUrl: string, vhost: string): Promise<void> {
  const all = { configure: '.*', write: '.*', read: '.*' };
  await callManagement(managementUrl, `/permissions/${vhost}/${USER}`, 'PUT', all);
}
