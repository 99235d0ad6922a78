import { expect, test } from 'vitest';
import { copyOf, defineConfig } from '../../../index.ts';
import { titleOf } from '../../../messages/content.ts';
import { emptyResult } from '../../../tables/verify/result.ts';
import { withShownKeys } from '../balance/balance.ts';
import { withoutHidden } from './content.ts';

const messageId = '0199c82c-c000-8000-8000-000000000001';
const key = { email: 'ana@example.com' };

test('a pattern hides fields although the process has not heard of the table yet', () => {
  const tables = {
    'public.*': { kind: copyOf({ hide: ['email'] }), deletes: 'keep' as const },
    'other.*': { kind: copyOf(), deletes: 'keep' as const },
  };
  const { kinds } = defineConfig({ sources: { app: { url: 'postgres://127.0.0.1:1/app', tables } } });
  const shown = (kind: string, table: string): unknown => {
    const body = Buffer.from(JSON.stringify({ origin: { system: 'app', table }, key, data: { ...key, plan: 'free' } }));
    return JSON.parse(withoutHidden(kinds, { messageId, kind }, body).toString());
  };
  expect(shown('people', 'public.people')).toMatchObject({
    key: { email: '[hidden]' },
    data: { email: '[hidden]', plan: 'free' },
  });
  expect(shown('other.lists', 'other.lists')).toMatchObject({ key, data: key });
  const deletion = { origin: { system: 'app', table: 'public.people' }, key, deleted: 'follow' };
  expect(titleOf('people', deletion, kinds)).toBe('people [hidden]');
});

test('the balance masks hidden columns in the keys of rows that differ', () => {
  const tables = { 'public.people': { kind: copyOf({ hide: ['email'] }), deletes: 'keep' as const } };
  const { kinds } = defineConfig({ sources: { app: { url: 'postgres://127.0.0.1:1/app', tables } } });
  const examples = [{ type: 'missing' as const, key: { team: '7', ...key }, columns: [], is_dead: false }];
  const { result } = withShownKeys(kinds, {
    ...{ source: 'app', table: 'public.people', kind: 'people', endedAt: new Date(), age: 0, seconds: 1 },
    result: { ...emptyResult(), missing: 1, examples },
  });
  expect(result).toMatchObject({ missing: 1, examples: [{ type: 'missing', key: { team: '7', email: '[hidden]' } }] });
});
