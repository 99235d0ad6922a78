import { expect, test } from 'vitest';
import { letterWith } from '../store/letters.fixture.ts';
import { faultOfLink, linksOf } from './links.ts';

test('a link has encoded values, and is left out if one is missing or hidden', () => {
  const view = {
    properties: { message_id: "a b&c='d'", correlation_id: '[hidden]' },
    headers: { traceparent: `00-${'ab'.repeat(16)}-${'1'.repeat(16)}-01` },
    body: { format: 'binary', bytes: 0 },
    hide: [],
  } as const;
  const letter = letterWith({ properties: { messageId: "a b&c='d'", correlationId: 'ann' } });
  const templates = {
    Logs: 'https://logs.example/?q={traceId}&m={messageId}&at={time}&json={"a":1}',
    Hidden: 'https://logs.example/{correlationId}',
    Up: 'https://logs.example/queues/{queue}/delete',
  };
  expect(linksOf(templates, letter, view, { queue: '..', at: new Date(0) })).toEqual([
    {
      name: 'Logs',
      url: `https://logs.example/?q=${'ab'.repeat(16)}&m=a%20b%26c%3D%27d%27&at=1970-01-01T00%3A00%3A00.000Z&json={"a":1}`,
    },
  ]);
});

test.each([
  'javascript:alert(1)',
  '//logs.example',
  'https://{queue}.example/',
  'https://a.example{queue}',
  'http://a/{trace}',
])('the link %s is refused', (template) =>
  expect(faultOfLink(template)).toMatch(/must be an http|unknown placeholder/),
);
