import { RequestFailed, whyItFailed } from './request.js';

/** @import { Page } from './page.js' */

/**
 * Polls the API while the page is visible, and redraws after each request. Backs off after failures, but does not retry a 401.
 * Call `poll.now()` to start or restart polling. A new request aborts the previous one.
 * @template Answer
 * @param {Pick<Page, 'text' | 'draw'>} page
 * @param {{ read: (signal: AbortSignal) => Promise<Answer>, every: () => number, onAnswer: (answer: Answer) => void,
 *   onFailure?: (status: number | undefined) => void }} how `every` returns the milliseconds between a response and the next request
 */
export function createPoll(page, { read, every, onAnswer, onFailure }) {
  let timer = 0;
  let failures = 0;
  let asking = new AbortController();
  let isOn = false;
  let lackedLogin = false;

  /** @param {number} pause */
  function askIn(pause) {
    timer = window.setTimeout(() => void run(), pause);
  }

  async function run() {
    clearTimeout(timer);
    asking.abort();
    asking = new AbortController();
    const { signal } = asking;
    if (!isOn || document.hidden) return;
    try {
      const answer = await read(AbortSignal.any([signal, AbortSignal.timeout(30_000)]));
      if (signal.aborted) return;
      failures = 0;
      lackedLogin = false;
      onAnswer(answer);
      Object.assign(poll, { answeredAt: new Date().toISOString(), failure: '' });
      askIn(every());
    } catch (error) {
      if (signal.aborted) return;
      const status = error instanceof RequestFailed ? error.status : undefined;
      lackedLogin = status === 401;
      if (!lackedLogin) askIn(Math.max(every(), reconnectDelay(failures, Math.random())));
      failures += 1;
      poll.failure = whyItFailed(error, page.text);
      onFailure?.(status);
    }
    page.draw();
  }

  document.addEventListener('visibilitychange', () => void run());
  window.addEventListener('online', () => void run());
  const poll = {
    /** Time of the last response; empty before the first. */
    answeredAt: '',
    /** Why the last request failed, as shown to the user; empty if it succeeded. */
    failure: '',
    /** Polls immediately and keeps polling. Forgets a 401, because the user may have logged in since. */
    now: () => {
      if (lackedLogin) poll.failure = '';
      isOn = true;
      void run();
    },
    /** Stops polling. Call `poll.now()` to restart it. */
    stop: () => {
      isOn = false;
      void run();
    },
  };
  return poll;
}

/** Shortest and longest delay before reconnecting, in milliseconds. */
const FIRST_DELAY = 500;
const LONGEST_DELAY = 20_000;

/**
 * Returns an exponential backoff delay in milliseconds. Half of it is jitter, so that browsers do not all reconnect to a restarted
 * server at the same moment.
 * @param {number} failures since the last stable connection @param {number} random from 0 up to 1
 */
export function reconnectDelay(failures, random) {
  const longest = Math.min(LONGEST_DELAY, FIRST_DELAY * 2 ** Math.min(failures, 16));
  return Math.round(longest / 2 + (longest / 2) * random);
}
