import { expect, test } from 'vitest';
import { see, type Sighting, UNSEEN } from './presence.ts';

const after = (sightings: Record<number, Sighting>) =>
  Object.entries(sightings).reduce((presence, [at, sighting]) => see(presence, Number(at), sighting), UNSEEN);

test.each<[string, Record<number, Sighting>, number]>([
  ['counts that follow each other closely', { 0: 'up', 2_000: 'up', 4_000: 'up' }, 0],
  ['a pause between two counts', { 0: 'up', 5_000: 'up', 6_000: 'up' }, 5_000],
  ['a failed count', { 0: 'up', 500: 'unanswered', 1_000: 'up', 1_500: 'up' }, 1_000],
])('the time since which a queue is up after %s', (_, sightings, upSince) => {
  expect(after(sightings).upSince).toBe(upSince);
});

test('a shutdown lasts for as long as the counts fail', () => {
  expect(after({ 0: 'up', 1: 'shutdown', 9: 'unanswered' })).toMatchObject({ stoppedAt: 1, stoppedUntil: 9 });
});

test('a failure after the restart does not belong to the shutdown', () => {
  expect(after({ 0: 'up', 1: 'shutdown', 5: 'up', 9: 'unanswered' })).toMatchObject({ stoppedUntil: 1, failedAt: 9 });
});
