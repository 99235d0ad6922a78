import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import * as claims from '../db/destination/messages/claims.ts';
import * as states from '../db/destination/running.ts';
import type { Pool } from '../db/pool.ts';
import type { Message } from '../messages/message.ts';
import { CLAIM_INTERVAL } from './claims.ts';
import { createSampler } from './sampler.ts';

function openSampler() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks());
  // `vi.mock` would miss the modules that an earlier test file of this worker has loaded.
  vi.spyOn(claims, 'writeClaims').mockResolvedValue();
  vi.spyOn(claims, 'deleteClaims').mockResolvedValue();
  vi.spyOn(states, 'reportRunning').mockResolvedValue();
  const configuration = { leaseTime: 30_000, rabbitmq: { heartbeat: 10 } };
  const pool = {} as unknown as Pool;
  const { sampler } = createSampler({ pool, logger: pino({ level: 'silent' }), configuration });
  let running: Message[] = [];
  sampler.add({ list: () => running, needsClaim: ({ messageId }) => messageId !== 'leased' });
  const sample = async (...messages: Message[]) => {
    running = messages;
    sampler.task.runOnce();
    await vi.advanceTimersByTimeAsync(CLAIM_INTERVAL);
  };
  return { sample, sampler };
}
const messageOf = (messageId: string) => ({ messageId, cycle: 0, attempt: 0 }) as Message;
const claimed = () => vi.mocked(claims.writeClaims).mock.calls.map(([, , { attempts }]) => attempts);
const reported = () => vi.mocked(states.reportRunning).mock.calls.map(([, , ids]) => ids);

test('only attempts that two samples find cost a statement, and leased ones are not claimed', async () => {
  const { sample } = openSampler();
  const slow = [messageOf('delivered'), messageOf('leased')];
  for (const messages of [[], [messageOf('fast')], slow, [...slow, messageOf('fast')], slow, [], []])
    await sample(...messages);
  expect(reported()).toEqual([['delivered', 'leased'], []]);
  expect(claimed()).toEqual([['delivered 0 0 '], ['delivered 0 0 ']]);
  expect(claims.deleteClaims).toHaveBeenCalledOnce();
});

test('a report that hangs does not delay the claims', async () => {
  const { sample } = openSampler();
  vi.mocked(states.reportRunning).mockReturnValue(new Promise(() => undefined));
  const slow = messageOf('delivered');
  for (let n = 0; n < 4; n += 1) await sample(slow);
  expect([reported().length, claimed().length]).toEqual([1, 3]);
});

test('a handler with progress is reported at once and stays, while its fast neighbors still cost nothing', async () => {
  const { sample, sampler } = openSampler();
  const [first, second] = [messageOf('first'), messageOf('second')];
  await sample(first, messageOf('fast'));
  for (const message of [first, second]) await sampler.show([{ message, elapsed: 150 }]);
  await sample(first, second);
  await sample();
  expect(reported()).toEqual([['first'], ['first', 'second'], []]);
});
