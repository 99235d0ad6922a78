import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineConfig, defineKind, startConsumer } from '../index.ts';
import { environmentOf } from './define.ts';

const kinds = [defineKind({ name: 'mail', data: Type.Object({}), handle: () => undefined })];
const config = defineConfig({ kinds });
const [one, other] = ['postgres://127.0.0.1:1/one', 'postgres://127.0.0.1:1/other'];

test.each([
  [{ ENDPUT_DATABASE_URL: one }, /^ENDPUT_DATABASE_URL .* rename it to DESTINATION_DATABASE_URL/],
  [{ ENDPUT_DATABASE_URL: one, DESTINATION_DATABASE_URL: other }, /^ENDPUT_DATABASE_URL /],
  [{ INGESTION_ENDPUT_DATABASE_URL: one }, /rename it to INGESTION_DESTINATION_DATABASE_URL/],
  [{ ENDPUT_PORT: '1' }, /^ENDPUT_PORT .* rename it to DESTINATION_PORT/],
  [{ INGESTION_ENDPUT_PORT: '1' }, /rename it to INGESTION_DESTINATION_PORT/],
])('%o is refused, and the error has no URL', (env, message) => {
  expect(() => environmentOf(config, env)).toThrow(message);
  expect(() => environmentOf(config, env)).not.toThrow('postgres://');
});

test.each([
  { ENDPUT_DATABASE_URL: '', DESTINATION_DATABASE_URL: one },
  { ENDPUT_DATABASE_URL: one, DESTINATION_DATABASE_URL: one },
  { ENDPUT_DATABASE_URL: one, INGESTION_DESTINATION_DATABASE_URL: one },
  { BALANCE_URL: 'a value of the application', DESTINATION_DATABASE_URL: one },
])('%o leaves no doubt about the database, and is accepted', (env) => {
  expect(environmentOf(config, env).DESTINATION_DATABASE_URL).toBe(one);
});

test('an embedded consumer refuses the variable before it connects', async () => {
  const starting = startConsumer(config, { env: { ENDPUT_DATABASE_URL: one }, signal: AbortSignal.abort() });
  await expect(starting).rejects.toThrow('rename it to DESTINATION_DATABASE_URL');
});

test('the error about such a name in a config says what to write instead', () => {
  const settings: object = { ENDPUT_DATABASE_URL: one };
  expect(() => defineConfig({ kinds, settings })).toThrow('Rename it to DESTINATION_DATABASE_URL');
});
