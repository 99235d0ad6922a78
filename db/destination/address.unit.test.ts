import { expect, test } from 'vitest';
import { requireAddress } from './address.ts';

test('a project other than the demonstration has to name its database', () => {
  expect(() => requireAddress({}, false)).toThrow(/^DESTINATION_DATABASE_URL is not set.*databaseUrl/);
  expect(() => requireAddress({ DESTINATION_DATABASE_URL: 'postgres://db/app' }, false)).not.toThrow();
  expect(() => requireAddress({}, true)).not.toThrow();
});
