import { expect, test } from 'vitest';
import { writeWhere } from '../../messages/fields/where.ts';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { bindingsIn } from './bindings.ts';

const exchanges = {
  events: 'topic',
  tenants: 'headers',
  rest: 'topic',
  first: { type: 'direct', arguments: { 'alternate-exchange': 'rest' } },
  'q.ingestion-redrive.events': { type: 'topic', arguments: { 'alternate-exchange': 'events' } },
};

test.each<[string, NonNullable<Described['bindings']>, string[], string[] | undefined]>([
  ['one key forces itself', [['events', 'paid', 'q']], ['exchange=events', 'key=paid'], ['paid']],
  ['a pattern only forces its exchange', [['events', 'order.*', 'q']], ['exchange=events'], ['order.*']],
  [
    'our own binding does not count',
    [
      ['events', 'a', 'q'],
      ['events', 'b', 'q'],
      ['q.ingestion-redrive.events', 'c', 'q'],
    ],
    ['exchange=events'],
    ['a', 'b'],
  ],
  [
    'headers force their values',
    [['tenants', '', 'q', { id: 'acme' }]],
    ['exchange=tenants', 'header.id=acme'],
    undefined,
  ],
  ['an exchange behind another does not force its name', [['rest', '#', 'q']], [], undefined],
])('%s', (_, bindings, bound, boundKeys) => {
  const found = bindingsIn(surveyLike({ queues: { q: {} }, exchanges, bindings }), 'q');
  expect([found?.bound.map(writeWhere), found?.boundKeys]).toEqual([bound, boundKeys]);
});
