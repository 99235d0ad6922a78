import { expect, test } from 'vitest';
import { surveyLike } from '../survey.fixture.ts';
import { type Reading, readingHazards, wayToRead } from './reading.ts';

function read(major: number, limit: number, more: Partial<Reading> = {}, queue = {}) {
  const view = { survey: surveyLike({ major, queues: { q: { type: 'quorum', 'delivery-limit': limit, ...queue } } }) };
  const reading: Reading = {
    name: 'q',
    type: 'quorum',
    isAutoDelete: false,
    major,
    purpose: 'dead letters',
    consumers: 0,
    ...more,
  };
  const said = readingHazards(view, reading).map(({ verdict, text }) => `${verdict}: ${text}`);
  return { said: said.join('\n'), polls: wayToRead(view, reading).polls };
}

test.each([
  [3, -1],
  [3, 0],
  [4, 0],
])(
  'on RabbitMQ %i, a queue with a delivery limit of %i gets a warning, and is polled from the start',
  (major, limit) => {
    expect(read(major, limit)).toEqual({
      said: expect.stringMatching(/^go on.*drops every message/) as string,
      polls: true,
    });
  },
);

test.each([
  [4, -1],
  [3, 1],
])('on RabbitMQ %i, a delivery limit of %i gets no warning', (major, limit) => {
  expect(read(major, limit)).toEqual({ said: '', polls: false });
});

test('a dry run does not read such a queue, even if it may read quorum queues', () => {
  expect(read(3, -1, { purpose: 'dry run', mayReadQuorum: true }).said).toMatch(/^wait.*only since RabbitMQ 4/);
});

test('an ordered kind refuses such a queue', () => {
  expect(read(3, -1, { purpose: 'handler', isOrdered: true }).said).toMatch(/^refuse/);
});

test('such a queue is not polled if it has a single active consumer, which forbids that', () => {
  expect(read(3, -1, {}, { 'single-active-consumer': true }).polls).toBe(false);
});
