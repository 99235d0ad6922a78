import { expect, onTestFinished, test, vi } from 'vitest';
import { SOURCE_NAME } from '../config/define.ts';
import { FOLLOW_UP_SOURCE } from '../messages/outgoing.ts';
import { STRICT_VARIABLE } from '../runtime/options.ts';
import { createPublisher } from './app-publisher.ts';

test.each([
  [FOLLOW_UP_SOURCE, 1],
  ['billing', 0],
])('a publisher named %s emits %i warnings when it sends, and none when it cancels', async (system, count) => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const publisher = createPublisher('amqp://127.0.0.1:1', { system, prefix: '' });
  // A closed publisher checks its calls, but never connects.
  await publisher.close();

  await expect(publisher.cancel('mail', { key: 'a' })).rejects.toThrow('closed');
  expect(warn).not.toHaveBeenCalled();
  for (const key of ['a', 'b']) await expect(publisher.send('mail', {}, { key })).rejects.toThrow('closed');
  expect(warn).toHaveBeenCalledTimes(count);
});

test('a source in the config cannot have the name of follow-ups', () => {
  expect(FOLLOW_UP_SOURCE).not.toMatch(SOURCE_NAME);
});

test.each([
  ['1', 'dealy is not an option. Did you mean delay?'],
  ['0', 'closed'],
])('a misspelled delay is only refused in development and tests (%s)', async (strict, error) => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  vi.stubEnv(STRICT_VARIABLE, strict);
  onTestFinished(() => void vi.unstubAllEnvs());
  const publisher = createPublisher('amqp://127.0.0.1:1', { prefix: '' });
  await publisher.close();
  for (const dealy of ['1h', '2h'])
    await expect(publisher.send('mail', {}, { dealy } as object)).rejects.toThrow(error);
  await expect(publisher.send('mail', {}, { owner: 'Ann' } as object)).rejects.toThrow('closed');
});
