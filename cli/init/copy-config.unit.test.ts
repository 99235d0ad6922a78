import { expect, test } from 'vitest';
import type { ListedTable } from '../../tables/capture/listing.ts';
import { looksSecret } from '../../messages/secret-names.ts';
import { configOf, sourceNameOf, withNameConflicts } from './copy-config.ts';

const table = (name: string, reason?: string): ListedTable => ({
  ...{ name, rows: 0, key: ['id'], hasPrimaryKey: true, id: 1, columns: ['id'], stem: undefined },
  obstacle: reason === undefined ? undefined : { problem: 'unusable', reason },
});

test('the config has a pattern for each schema with a usable table, and leaves out the other tables of these schemas', () => {
  const tables = withNameConflicts([
    ...[table('"Ana\'s.shop".items'), table('public."a b"'), table('public.a_b')],
    ...[table('public.log', 'It has\nno key'), table('vault.keys', 'Forbidden')],
  ]);
  const copy = "{ kind: copyOf({ create: true, record: 'failures' }), deletes: 'follow' },";
  const lines = configOf('app', tables).split('\n');
  expect(lines.slice(9, -6).map((line) => line.trim())).toEqual([
    `'"Ana\\'s.shop".*': ${copy}`,
    `'public.*': ${copy}`,
    expect.stringContaining('// public.a_b would get the same kind as public."a b"'),
    "'public.a_b': [],",
    '// It has no key',
    "'public.log': [],",
  ]);
});

test('a table that cannot be copied counts as hidden only if it seems to have secrets', () => {
  const logins = { ...table('public.logins', 'No key'), columns: ['token'] };
  const tables = [table('public.a'), logins, table('public.api_keys', 'No key')];
  expect(configOf('app', tables)).not.toContain('allow');
  expect(configOf('app', [...tables, table('public.log', 'No key')])).toContain("allow: ['* from public.log'],");
});

test('a source is named after its database, unless that name is invalid or would replace one of our settings', () => {
  const names = ['app', 'My-Shop (2)', '2024', 'destination'].map(sourceNameOf);
  expect(names).toEqual(['app', 'my_shop_2', 'app', 'destination_db']);
});

test('secrets are recognized by the end of their names', () => {
  const secrets = ['password', 'passwordHash', 'encrypted_password', 'refresh_token', 'twoFactorBackupCodes', 'apiKey'];
  expect([...secrets, 'token_type', 'passwordResetId', 'key', 'secretary'].filter(looksSecret)).toEqual(secrets);
});
