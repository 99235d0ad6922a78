import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineConfig, defineKind, runSource } from '../../index.ts';

test('a source that the config lacks is refused', async () => {
  const config = defineConfig({
    kinds: [defineKind({ name: 'mail', data: Type.Object({}), handle: () => undefined })],
  });
  await expect(runSource({ SYSTEM: 'billing' }, config)).rejects.toThrow('the config has no source "billing"');
});
