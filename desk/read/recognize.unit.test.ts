import { expect, test } from 'vitest';
import { type Candidate, recognize, type Seen } from './recognize.ts';

const hashes = { body: 'body', id: 'id', death: 'first' };
const letter = (state: Candidate['row']['state'], cycle = 2): Candidate => ({
  ...{ messageId: 'letter', cycle: 2, hashes, route: { queue: 'work' } },
  row: { state, cycle },
});
const seen: Seen = {
  hashes: { ...hashes, death: 'second' },
  mark: { messageId: 'letter', cycle: 2 },
  death: { queue: 'work', hasTime: true },
  isStored: false,
};
const elsewhere = { death: { queue: 'other', hasTime: true } };
const unmarked = { mark: undefined };

test.each<[string, Partial<Seen>, Candidate, string | undefined]>([
  ['before the broker has confirmed it', {}, letter('waiting'), 'dead again'],
  ['after it was stored', {}, letter('stored'), 'dead again'],
  ['a second time', {}, letter('dead'), 'duplicate'],
  ['a second time, while the next redrive waits', {}, letter('waiting', 3), 'duplicate'],
  ['from an earlier redrive', { mark: { messageId: 'letter', cycle: 1 } }, letter('waiting'), 'duplicate'],
  ['from a second queue', elsewhere, letter('dead'), undefined],
  ['as another message with our header', { hashes: { body: 'b', id: 'i', death: 'd' } }, letter('stored'), undefined],
  ['without our header', unmarked, letter('stored'), 'dead again'],
  ['without our header, from another queue', { ...unmarked, ...elsewhere }, letter('stored'), undefined],
  [
    'without our header, with another body',
    { ...unmarked, hashes: { ...hashes, body: 'b' } },
    letter('stored'),
    undefined,
  ],
  ['without our header or an ID', { ...unmarked, hashes: { ...hashes, id: undefined } }, letter('stored'), undefined],
  ['with the time of its last death', { ...unmarked, hashes }, letter('stored'), 'duplicate'],
  ['as an identical message', { ...unmarked, hashes, isFirstDelivery: true }, letter('dead'), undefined],
  ['unchanged and without a time', { ...unmarked, hashes, death: { hasTime: false } }, letter('stored'), 'dead again'],
])('a letter that was sent back arrives %s', (_, changes, candidate, expected) => {
  expect(recognize({ ...seen, ...changes }, [candidate])?.is).toBe(expected);
});

const watched: Candidate = letter('waiting');
const parked = (queue?: string) => ({ ...unmarked, death: { queue, hasTime: true, isParked: true } });
const changed = (more: Partial<Seen['hashes']>) => ({ hashes: { ...seen.hashes, ...more } });

test.each<[string, Partial<Seen>, Candidate, string | undefined]>([
  ['without its ID', { ...parked(), ...changed({ id: undefined }) }, watched, 'dead again'],
  ['without its ID, after the watch', { ...parked(), ...changed({ id: undefined }) }, letter('stored'), undefined],
  ['with another body', { ...parked('work'), ...changed({ body: 'b' }) }, watched, 'dead again'],
  ['with another body, from an unknown queue', { ...parked(), ...changed({ body: 'b' }) }, watched, undefined],
  ['as another task with its body', { ...parked(), ...changed({ id: 'i' }), hasOwnId: true }, watched, undefined],
  ['with the time of its first failure', { ...parked(), hashes, isFirstDelivery: true }, watched, 'dead again'],
  ['as a redelivery of its first failure', { ...parked(), hashes, isFirstDelivery: false }, watched, 'duplicate'],
])('a service parks a letter that was sent back %s', (_, changes, candidate, expected) => {
  expect(recognize({ ...seen, ...changes }, [candidate])?.is).toBe(expected);
});
