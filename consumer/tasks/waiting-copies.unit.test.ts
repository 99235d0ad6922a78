import { expect, onTestFinished, test, vi } from 'vitest';
import { kindsOf } from '../../messages/message-kind.ts';
import { type Attempt, type Message, newMessage } from '../../messages/message.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import { copyOf } from '../../messages/source-table.ts';
import { createDecide } from '../pipeline/outcome.ts';
import { createCopyProgress } from './waiting-copies.ts';

const kind = copyOf({ columns: [] })('rows');
const decide = createDecide(kindsOf(kind), () => retryPolicyOf(5, '10s'));

function rowOf(isWalk: boolean): Message {
  const version = { number: 1, digest: undefined, key: undefined, isWalk };
  const arrived = {
    messageId: '',
    kind: kind.name,
    source: 'app',
    traceparent: undefined,
    body: () => undefined,
    version,
  };
  return newMessage(arrived, { kind, message: {} });
}

test.each([
  ['nothing else arrives', 0, false, 5],
  ['other rows arrive during 20 attempts', 20, false, 23],
  ['changes never stop', Infinity, false, 100],
  ['a walk lasts for 200 attempts', 200, true, 203],
])('a row that waits for others dies if %s', (_, busyFor, isWalk, expected) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const progress = createCopyProgress();
  const message = rowOf(false);
  for (let state = 'waiting'; state === 'waiting'; message.attempt += 1) {
    if (message.attempt < busyFor) progress.note([{ message: rowOf(isWalk), outcome: { state: 'stored' } } as Attempt]);
    const outcome = decide(
      message,
      { kind: 'transient', message: '' },
      undefined,
      progress.idleFor(message.attempt + 1),
    );
    progress.note([{ message, outcome } as Attempt]);
    vi.advanceTimersByTime(10_000);
    ({ state } = outcome);
  }
  expect(message.attempt).toBe(expected);
});
