import { expect, test } from 'vitest';
import { decodeTable, headerValueOf, joinTable } from '../../rabbitmq/field-tables.ts';
import { joinProperties } from '../../rabbitmq/raw-properties.ts';
import { LETTER_HEADER } from '../read/identity.ts';
import { messageOf } from '../frameworks/message.ts';
import { propertiesFor } from './properties.ts';

const text = headerValueOf;
const int = (value: number) => Buffer.of('I'.charCodeAt(0), 0, 0, 0, value);
const table = (fields: Record<string, Buffer>) =>
  Buffer.concat([Buffer.from('F'), joinProperties({ headers: Object.entries(fields) }).subarray(2)]);

test('a redrive removes error headers, resets retry counters, and keeps all other headers', () => {
  const kept = {
    attempt: int(2),
    retry_count: int(7),
    'max-retries': int(5),
    'NServiceBus.MessageId': text('m'),
    'x-retries': text('all'),
  };
  const failures = [
    'x-death',
    'x-last-death-queue',
    'x-exception-message',
    'MT-Redelivery-Count',
    'NServiceBus.Retries',
    'why',
  ];
  const headers = Object.entries({
    ...kept,
    ...Object.fromEntries(failures.map((name) => [name, text('old')])),
    'retry-count': int(3),
    'X-Retry-Count': text('12'),
    rascal: table({ error: text('old'), encryption: text('aes'), recovery: text('old') }),
  });
  const message = messageOf({ headers: decodeTable(joinTable(headers).subarray(4)) }, Buffer.alloc(0));
  const changes = { message, mark: 'id:1', cc: [], expiration: undefined, errorHeader: 'why', keepsUser: true };
  expect(Object.fromEntries(propertiesFor({ headers }, changes).headers ?? [])).toEqual({
    ...kept,
    'retry-count': int(0),
    'X-Retry-Count': text('0'),
    rascal: table({ encryption: text('aes') }),
    [LETTER_HEADER]: text('id:1'),
  });
});
