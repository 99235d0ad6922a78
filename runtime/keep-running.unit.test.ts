import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, test, vi } from 'vitest';
import { keepRunning, retry } from './keep-running.ts';

const SOON = { shortest: 1, longest: 1 };
/** Longer than a test may take. */
const NEVER = { shortest: 600_000, longest: 600_000 };

describe('a session that is kept running', () => {
  test('starts again after it failed or ended, and counts failures from the last time it worked', async () => {
    const stop = new AbortController();
    const outcomes = ['fails', 'ends', 'fails', 'works and fails', 'fails', 'is stopped and fails'];
    const failures: unknown[] = [];
    await keepRunning(
      async (works) => {
        const outcome = outcomes.shift() ?? '';
        if (outcome.startsWith('works')) works();
        if (outcome.startsWith('is stopped')) stop.abort();
        if (outcome.endsWith('fails')) throw new Error(outcome);
        await turn();
      },
      {
        stop: stop.signal,
        backoff: SOON,
        onFailure: (error, count) => failures.push([(error as Error).message, count]),
      },
    );
    expect(outcomes).toEqual([]);
    expect(failures).toEqual([
      ['fails', 1],
      ['fails', 3],
      ['works and fails', 1],
      ['fails', 2],
    ]);
  });

  test.each(['ended', 'failed'])('pauses after it %s, and ends at once when it is stopped', async (how) => {
    const stop = new AbortController();
    let sessions = 0;
    const running = keepRunning(
      () => {
        sessions += 1;
        return how === 'ended' ? Promise.resolve() : Promise.reject(new Error('refused'));
      },
      { stop: stop.signal, backoff: NEVER, onFailure: () => undefined },
    );
    await turn();
    stop.abort();
    await running;
    expect(sessions).toBe(1);
  });

  test('does not start if it is already stopped', async () => {
    const session = vi.fn(() => Promise.resolve());
    await keepRunning(session, { stop: AbortSignal.abort(), onFailure: () => undefined });
    expect(session).not.toHaveBeenCalled();
  });

  test('ends with the error that onFailure throws', async () => {
    const running = keepRunning(() => Promise.reject(new Error('not supported')), {
      stop: new AbortController().signal,
      onFailure: (error) => {
        throw error;
      },
    });
    await expect(running).rejects.toThrow('not supported');
  });
});

describe('an operation that is retried', () => {
  test('is repeated until it succeeds', async () => {
    const counts: number[] = [];
    const operation = () => (counts.length < 3 ? Promise.reject(new Error('refused')) : Promise.resolve('done'));
    const options = { stop: new AbortController().signal, backoff: SOON };
    const onFailure = (_: unknown, count: number) => counts.push(count);
    expect(await retry(operation, { ...options, onFailure })).toBe('done');
    expect(counts).toEqual([1, 2, 3]);
  });

  test('rejects with its latest error when it is stopped', async () => {
    const stop = new AbortController();
    const operation = () => Promise.reject(new Error('refused'));
    const retrying = retry(operation, { stop: stop.signal, backoff: NEVER, onFailure: () => undefined });
    await turn();
    stop.abort();
    await expect(retrying).rejects.toThrow('refused');
  });

  test('ends with the error that onFailure throws', async () => {
    const retrying = retry(() => Promise.reject(new Error('refused')), {
      stop: new AbortController().signal,
      onFailure: () => {
        throw new Error('given up');
      },
    });
    await expect(retrying).rejects.toThrow('given up');
  });
});
