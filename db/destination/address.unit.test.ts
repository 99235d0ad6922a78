import { expect, test, vi } from 'vitest';
import { requireAddress } from './address.ts';

vi.mock('../../runtime/data-folder.ts', () => ({ isDemonstration: () => false }));

test('a project other than the demonstration has to name its database', () => {
  expect(() => requireAddress({})).toThrow(/^DESTINATION_DATABASE_URL is not set.*databaseUrl/);
  expect(() => requireAddress({ DESTINATION_DATABASE_URL: 'postgres://db/app' })).not.toThrow();
});
