import { once } from 'node:events';
import { get } from 'node:http';
import inspector from 'node:inspector';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { countDown, deadlineSignal, isDebugged } from './debugger.ts';

function useSetting(value: string): void {
  vi.stubEnv('BREAKPOINTS', value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

test.each([true, false])('a pause only counts if the inspector is closed (open: %s)', async (isOpen) => {
  useSetting('on');
  if (isOpen) inspector.open(0, '127.0.0.1');
  onTestFinished(() => inspector.close());
  const [signal, timeLeft] = [deadlineSignal(200), countDown(200)];
  const expired = once(signal, 'abort');
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250);
  await sleep(1);
  expect([signal.aborted, timeLeft() < 0]).toEqual([!isOpen, !isOpen]);
  await expired;
});

test.runIf(process.platform === 'linux')('only an attached debugger counts, unless the setting is off', async () => {
  useSetting('');
  inspector.open(0, '127.0.0.1');
  onTestFinished(() => inspector.close());
  // Error trackers use such a session to read local variables.
  const session = new inspector.Session();
  session.connect();
  onTestFinished(() => session.disconnect());
  expect(isDebugged()).toBe(false);

  const headers = { connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-key': btoa('0123456789abcdef') };
  const request = get(inspector.url()?.replace('ws:', 'http:') ?? '', { headers });
  const [, socket] = (await once(request, 'upgrade')) as [unknown, Socket];
  onTestFinished(() => void socket.destroy());
  await vi.waitUntil(isDebugged, 30_000);
  useSetting('off');
  expect(isDebugged()).toBe(false);
});
