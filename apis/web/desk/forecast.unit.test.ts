import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { defineConfig, defineKind, Type } from '../../../index.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import type { ForeignLetters } from '../plugin.ts';
import { createForecaster } from './forecast.ts';

test('a forecast leaves out a candidate whose name contains a hidden value', async () => {
  const check = () => Promise.resolve({ refusal: 'its queue is unclear', candidates: ['billing', 'jobs.acme-corp'] });
  const foreignLetters = () => ({ check }) as unknown as ForeignLetters;
  const kind = defineKind({ name: 'fee', data: Type.Object({}), hide: ['tenant'], handle: () => undefined });
  const plugins = [{ name: 'other programs', web: () => Promise.resolve({ foreignLetters }) }];
  const { kinds } = defineConfig({ kinds: [{ ...kind, plugins }] });
  const messageId = randomUUID();
  const envelope = { message_id: messageId, origin: { system: 'shop' }, data: { tenant: 'acme-corp' } };
  const letter = { messageId, kind: 'fee', body: () => Buffer.from(JSON.stringify(envelope)) } as KeptMessage;
  expect(await createForecaster(kinds, {})(letter, {})).toMatchObject({ candidates: ['billing'] });
});
