import { readdirSync } from 'node:fs';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { joinProperties } from '../../rabbitmq/raw-properties.ts';
import { surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { bodyOf, type RecordedMessage, readRecordings } from '../../test/frameworks/recording.ts';
import { contentHashesOf } from '../read/identity.ts';
import { messageOf } from './message.ts';
import { deathOf } from '../read/death.ts';
import { whyNoCanary } from '../send/canary.ts';
import { headersAfterRedrive, propertiesFor } from '../send/properties.ts';
import { FRAMEWORKS } from './all.ts';

test('every framework in the folder is listed', async () => {
  const files = readdirSync(import.meta.dirname).filter((file) =>
    /^(?!all\.|framework\.|message\.|values\.)\w+\.ts$/.test(file),
  );
  expect(files).toHaveLength(FRAMEWORKS.length);
  for (const file of files) {
    const exported: unknown[] = Object.values((await import(`${import.meta.dirname}/${file}`)) as object);
    expect(
      FRAMEWORKS.filter((one) => exported.includes(one)),
      file,
    ).toHaveLength(1);
  }
});

const letters = readRecordings().flatMap(({ messages }) => messages[0]?.letter ?? []);
const survey = surveyLike({ queues: { dead: {}, billing: { consumers: 1 } } });

/** Asks everything that a reader and a sender ask about a letter. */
function examine({ exchange, routingKey, properties }: RecordedMessage, headers: object, body: Buffer) {
  const message = messageOf({ queue: 'dead', exchange, routingKey, properties: {}, headers: { ...headers } }, body);
  const changes = { message, mark: 'mark', cc: [], expiration: undefined, errorHeader: undefined, keepsUser: false };
  joinProperties(propertiesFor({}, changes));
  headersAfterRedrive(message, undefined);
  contentHashesOf(message, Buffer.from(properties.messageId ?? ''));
  whyNoCanary(message, 'billing', { survey });
  return { message, death: deathOf(message, { survey }) };
}

const nested = (depth: number) => `${'['.repeat(depth)}${']'.repeat(depth)}`;
const ODD_TEXTS = [
  nested(20_000),
  `{"a":${nested(20_000)}}`,
  '%',
  '\0',
  '1e999',
  ' '.repeat(50_000),
  '1 +'.repeat(20_000),
];
const oddValue = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom(...ODD_TEXTS, { toString: 1 }, [[]], null));

/** Replaces the value to which `path` leads. It also descends into texts that are JSON. */
function damaged(value: unknown, path: readonly number[], replacement: unknown): unknown {
  const [step, ...rest] = path;
  if (step === undefined) return replacement;
  if (typeof value === 'string' && value.startsWith('{'))
    return JSON.stringify(damaged(JSON.parse(value), path, replacement));
  if (typeof value !== 'object' || value === null || Object.keys(value).length === 0) return replacement;
  const key = Object.keys(value)[step % Object.keys(value).length] ?? '';
  const changed = damaged(Reflect.get(value, key), rest, replacement);
  return Object.assign(Array.isArray(value) ? [...(value as unknown[])] : { ...value }, { [key]: changed });
}

test('a letter with any value in any header or field still has a cause', () => {
  const path = fc.array(fc.nat(50), { minLength: 1, maxLength: 5 });
  fc.assert(
    fc.property(fc.constantFrom(...letters), fc.boolean(), path, oddValue, (letter, isInBody, steps, value) => {
      const { headers = {} } = letter.properties;
      const text = isInBody ? damaged(letter.body, steps, value) : undefined;
      const body = typeof text === 'string' ? Buffer.from(text) : bodyOf(letter);
      const { death } = examine(letter, isInBody ? headers : (Object(damaged(headers, steps, value)) as object), body);
      expect(death.message).toMatch(/\S/);
      expect(['string', 'undefined']).toContain(typeof death.queue);
    }),
    { numRuns: 1_500 },
  );
});

const WRAPPER = { Message: '{"n":1}', Exception: 'Declined', Queue: 'billing', BasicProperties: {} };

test.each([
  ['a property of the wrong type', JSON.stringify({ ...WRAPPER, BasicProperties: { MessageId: {} } })],
  ['a property that is too long', JSON.stringify({ ...WRAPPER, BasicProperties: { Type: 'x'.repeat(300) } })],
  ['headers that exceed a frame', JSON.stringify({ ...WRAPPER, BasicProperties: { Headers: { a: 'x'.repeat(2e5) } } })],
  ['deep nesting', JSON.stringify(WRAPPER).replace('{}', `{"Headers":{"a":${nested(50_000)}}}`)],
  ['a missing end', JSON.stringify(WRAPPER).slice(0, -1)],
  ['a payload that is not Base64', JSON.stringify({ error: 'no', num_attempts: 1, failed_at: '', payload: '!' })],
])('a wrapper with %s is an ordinary letter', (_, body) => {
  const letter = { exchange: '', routingKey: 'dead', properties: {} };
  expect(examine(letter, {}, Buffer.from(JSON.stringify(WRAPPER))).death.queue).toBe('billing');
  const { message, death } = examine(letter, {}, Buffer.from(body));
  expect([message.wrapper, message.body.toString(), death.queue]).toEqual([undefined, body, undefined]);
});
