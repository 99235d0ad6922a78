import { randomBytes, scryptSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { createPasswords, generatePassword, SHORTEST_PASSWORD } from './passwords.ts';

test('a hash matches only its password, and hashes of the same password differ', async () => {
  const passwords = createPasswords();
  const [one, other] = await Promise.all([passwords.hash('a password'), passwords.hash('a password')]);
  expect(one).toMatch(/^\$scrypt\$ln=15,r=8,p=3\$[\w-]{22}\$[\w-]{43}$/);
  expect(one).not.toBe(other);
  expect(one).not.toContain('password');
  expect(await passwords.matches('a password', one)).toBe(true);
  expect(await passwords.matches('a Password', one)).toBe(false);
  expect(await passwords.matches('', one)).toBe(false);
  // Without a hash, no password matches.
  expect(await passwords.matches('', undefined)).toBe(false);
});

test('a password matches however the keyboard composes its characters', async () => {
  const passwords = createPasswords();
  expect(await passwords.matches('caf\u0065\u0301 noir', await passwords.hash('caf\u00e9 noir'))).toBe(true);
});

test('a hash with other parameters still works', async () => {
  const salt = randomBytes(16);
  const hash = scryptSync('password', salt, 32, { N: 1024, r: 8, p: 1 });
  const text = `$scrypt$ln=10,r=8,p=1$${salt.toString('base64url')}$${hash.toString('base64url')}`;
  const passwords = createPasswords();
  expect(await passwords.matches('password', text)).toBe(true);
  expect(await passwords.matches('passwort', text)).toBe(false);
  await expect(passwords.matches('password', 'plain text')).rejects.toThrow('cannot be parsed');
});

test('when too many logins are queued, further ones are refused at once', async () => {
  const passwords = createPasswords({ ln: 4, r: 8, p: 1 });
  const logins = await Promise.allSettled(Array.from({ length: 30 }, () => passwords.hash('a password')));
  const refused = logins.filter(({ status }) => status === 'rejected');
  expect(refused.length).toBeGreaterThan(0);
  expect(refused.length).toBeLessThanOrEqual(10);
  for (const one of refused) expect(one).toMatchObject({ reason: { statusCode: 503, code: 'LOGIN_BUSY' } });
});

test('generated passwords are long and unique', () => {
  const made = Array.from({ length: 200 }, generatePassword);
  expect(new Set(made).size).toBe(200);
  for (const password of made) expect(password).toMatch(/^[a-hjkmnp-z2-9]{26}$/);
  expect(SHORTEST_PASSWORD).toBeLessThan(26);
});
