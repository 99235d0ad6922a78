import { expect, test } from 'vitest';
import { recordingLogger } from '../../test/harness/recording-logger.ts';
import { dead, stored } from '../../test/harness/settlements.ts';
import { createEvents } from './events.ts';

test('listeners that throw or reject are logged once, and the others still get every event', async () => {
  const { logger, lines } = recordingLogger();
  const seen: unknown[] = [];
  const broken = {
    settled: () => {
      throw new Error('thrown');
    },
    dead: () => Promise.reject(new Error('rejected')),
  };
  const events = createEvents([broken, { dead: (attempt) => seen.push(attempt) }], logger);
  const letters = [dead(), dead()];
  for (const letter of letters) events.settled([stored(), letter]);
  await new Promise(setImmediate);
  expect(seen).toEqual(letters);
  expect(lines).toMatchObject([
    { event: 'settled', err: { message: 'thrown' } },
    { event: 'dead', err: { message: 'rejected' } },
  ]);
});
