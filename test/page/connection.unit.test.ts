import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createConnection } from '../../apis/pages/browser/live/connection.js';
import { reconnectDelay } from '../../apis/pages/browser/view/poll.js';

/** A minimal WebSocket, driven by the test. */
class Socket extends EventTarget {
  static all: Socket[] = [];
  sent: unknown[] = [];
  isClosed = false;
  constructor() {
    super();
    Socket.all.push(this);
  }
  send(text: string) {
    this.sent.push(JSON.parse(text));
  }
  close() {
    this.isClosed = true;
  }
  opens() {
    this.dispatchEvent(new Event('open'));
  }
  says(frame: object) {
    this.dispatchEvent(new MessageEvent('message', { data: JSON.stringify(frame) }));
  }
  breaks() {
    this.dispatchEvent(new Event('close'));
  }
}
const latest = () => {
  const socket = Socket.all.at(-1);
  if (!socket) throw new Error('no socket');
  return socket;
};
const snapshot = { type: 'snapshot', copy_id: 'a', seq: 7 };
const delta = (seq: number) => ({ type: 'delta', copy_id: 'a', seq });
function goesLive() {
  latest().opens();
  latest().says(snapshot);
}

function connect() {
  const states: string[] = [];
  const frames: number[] = [];
  const connection = createConnection(
    ({ seq }) => frames.push(seq),
    (state) => states.push(state),
  );
  connection.connect();
  return { connection, states, frames };
}

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal('location', { href: 'http://shop.test/' });
  vi.stubGlobal('WebSocket', Socket);
  vi.stubGlobal('fetch', () => Promise.reject(new Error('unreachable')));
  vi.spyOn(Math, 'random').mockReturnValue(0);
  Socket.all = [];
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

test('sends hello, is live after the snapshot, and forwards every frame', () => {
  const { states, frames } = connect();
  latest().opens();
  expect(latest().sent).toEqual([{ type: 'hello' }]);
  expect(states).toEqual(['connecting']);
  latest().says(snapshot);
  latest().says(delta(8));
  expect(states).toEqual(['connecting', 'live']);
  expect(frames).toEqual([7, 8]);
});

test('reconnects after a loss and resumes from the last frame', () => {
  const { states, frames } = connect();
  goesLive();
  latest().says(delta(8));
  latest().breaks();
  expect(states.at(-1)).toBe('waiting');
  vi.advanceTimersByTime(reconnectDelay(0, 0));
  expect(Socket.all).toHaveLength(2);
  latest().opens();
  expect(latest().sent).toEqual([{ type: 'hello', resume: { copy_id: 'a', seq: 8 } }]);
  latest().says({ type: 'resumed', copy_id: 'a', seq: 8, missed: 1 });
  latest().says(delta(9));
  expect(states.at(-1)).toBe('live');
  expect(frames).toEqual([7, 8, 8, 9]);
});

test.each([
  ['skips a frame', delta(9)],
  ['sends a frame of another copy', { type: 'delta', copy_id: 'b', seq: 8 }],
])('starts over with a snapshot if the feed %s', (_what, frame) => {
  const { frames } = connect();
  goesLive();
  const broken = latest();
  broken.says(frame);
  expect(broken.isClosed).toBe(true);
  broken.says(delta(8));
  vi.advanceTimersByTime(reconnectDelay(0, 0));
  latest().opens();
  expect(latest().sent).toEqual([{ type: 'hello' }]);
  expect(frames).toEqual([7]);
});

test('a connection counts as lost after 15 seconds of silence', () => {
  const { states } = connect();
  goesLive();
  vi.advanceTimersByTime(14_000);
  latest().says(delta(8));
  vi.advanceTimersByTime(14_000);
  expect(states.at(-1)).toBe('live');
  vi.advanceTimersByTime(1_000);
  expect(states.at(-1)).toBe('waiting');
});

test('the backoff grows until the connection was stable for a while', async () => {
  const { connection } = connect();
  const waits: number[] = [];
  for (let failure = 0; failure < 8; failure += 1) {
    const before = Socket.all.length;
    latest().breaks();
    await vi.advanceTimersByTimeAsync(0);
    const since = Date.now();
    while (Socket.all.length === before) vi.advanceTimersToNextTimer();
    waits.push(Date.now() - since);
  }
  expect(waits).toEqual([250, 500, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000]);
  goesLive();
  vi.advanceTimersByTime(6_000);
  latest().says(delta(8));
  latest().breaks();
  vi.advanceTimersByTime(250);
  expect(Socket.all).toHaveLength(10);
  latest().breaks();
  await vi.advanceTimersByTimeAsync(0);
  connection.connect();
  expect(Socket.all).toHaveLength(11);
  connection.connect();
  expect(Socket.all).toHaveLength(11);
});

test('does not reconnect after it was stopped', () => {
  const { connection } = connect();
  goesLive();
  connection.stop();
  latest().breaks();
  vi.advanceTimersByTime(120_000);
  expect(Socket.all).toHaveLength(1);
});

test('repeated calls of connect open only one connection', () => {
  const { connection } = connect();
  goesLive();
  connection.stop();
  for (let time = 0; time < 3; time += 1) connection.connect();
  expect(Socket.all.filter(({ isClosed }) => !isClosed)).toHaveLength(1);
  latest().opens();
  expect(latest().sent).toEqual([{ type: 'hello', resume: { copy_id: 'a', seq: 7 } }]);
});

/** Answers the polls in this sequence, and then fails. Returns the requested URLs. */
function answerPolls(...answers: object[][]) {
  const urls: string[] = [];
  vi.stubGlobal('fetch', (url: string) => {
    urls.push(url);
    const frames = answers.shift();
    return Promise.resolve({ ok: frames !== undefined, json: () => Promise.resolve(frames) });
  });
  return urls;
}

test.each([
  ['is refused', () => latest().breaks()],
  ['stays silent', () => vi.advanceTimersByTime(15_000)],
  ['reaches another server', () => latest().says({ type: 'welcome' })],
])('polls if the WebSocket %s, and tries a new one after a poll has failed', async (_what, fail) => {
  const urls = answerPolls([snapshot], [{ ...snapshot, type: 'resumed', missed: 1 }, delta(8)]);
  const { states, frames } = connect();
  fail();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(urls).toEqual(['./ws/frames', './ws/frames?copy_id=a&seq=7']);
  expect(frames).toEqual([7, 7, 8]);
  expect(states).not.toContain('waiting');
  expect(Socket.all.map(({ isClosed }) => isClosed)).toEqual([true]);
  await vi.advanceTimersByTimeAsync(1_000 + reconnectDelay(0, 0));
  expect(states.slice(-2)).toEqual(['waiting', 'connecting']);
});

test('does not poll after it was stopped', async () => {
  const urls = answerPolls([snapshot], [snapshot]);
  const { connection, frames } = connect();
  latest().breaks();
  connection.stop();
  await vi.advanceTimersByTimeAsync(120_000);
  expect([urls.length, frames.length, Socket.all.length]).toEqual([1, 0, 1]);
});

test('half of the delay is random', () => {
  expect([reconnectDelay(3, 0), reconnectDelay(3, 0.5), reconnectDelay(3, 1)]).toEqual([2_000, 3_000, 4_000]);
  expect(reconnectDelay(1_000, 1)).toBe(20_000);
});
