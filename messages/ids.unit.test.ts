import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { withoutIds } from './ids.ts';

const BASE36 = '0123456789abcdefghijklmnopqrstuvwxyz';
const BASE62 = BASE36 + BASE36.slice(10).toUpperCase();

test.each([
  ['Stripe', 'cus_', BASE62, 14],
  ['Nano ID', '', `${BASE62}_-`, 21],
  ['a prefixed Nano ID', 'user_', `${BASE62}_-`, 21],
  ['ULID', '', BASE36.toUpperCase(), 26],
  ['cuid', '', BASE36, 24],
  ['Firestore', '', BASE62, 20],
  ['a booking', 'BK-', BASE36.toUpperCase(), 6],
  ['an invoice', 'INV', '0123456789', 7],
])('at least 998 of 1,000 IDs are recognized: %s', (_, prefix, alphabet, length) => {
  const idOf = (n: number) =>
    [...hash('sha256', `${n}`, 'buffer').subarray(0, length)].map((byte) => alphabet[byte % alphabet.length]).join('');
  const texts = Array.from({ length: 1_000 }, (_, n) => withoutIds(prefix + idOf(n)));
  expect(texts.filter((text) => text !== `${prefix}#`).slice(2)).toEqual([]);
});

test('names and error codes are not IDs', () => {
  const names =
    'ECONNREFUSED EADDRNOTAVAIL ERR_HTTP2_STREAM_ERROR E11000 sha256 getUserById OAuth2Client XMLHttpRequest S3ServiceException ' +
    'PSQLException JSONDecodeError SQLIntegrityConstraintViolationException User_orgId_fkey fk_usr_txn_xref idx_customerAddressId 30000ms';
  expect(withoutIds(names)).toBe(names);
});
