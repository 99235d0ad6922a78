import { expect, test } from 'vitest';
import { causeKey, causeOf } from './cause.ts';

const causesOf = (messages: readonly string[]) => messages.map(causeOf);

/** The error text for invalid JSON, which differs between versions of Node.js. */
function messageOfParsing(body: string): string {
  try {
    JSON.parse(body);
  } catch (error) {
    if (error instanceof Error) return `the body is not JSON: ${error.message}`;
  }
  throw new Error(`${body} is JSON`);
}

/** The messages in each row are occurrences of the same error. */
const SAME: [name: string, cause: string, messages: string[]][] = [
  [
    'an invalid price',
    'invalid order: price … is not a positive number with at most # decimals',
    ['"-3.00"', '"0"', '""', '"1\\"2 \\\\"', '"it\'s free"', '"🎉🎉"'].map(
      (price) => `invalid order: price ${price} is not a positive number with at most 2 decimals`,
    ),
  ],
  [
    'an id that is too large',
    'invalid order: id # is too large to be exact',
    ['9007199254740993', '-1e+21', '1.5e300'].map((id) => `invalid order: id ${id} is too large to be exact`),
  ],
  [
    'a body that is too large',
    'the body has # bytes, the limit is #',
    ['the body has 300000 bytes, the limit is 262144', 'the body has 9 bytes, the limit is 8'],
  ],
  [
    'an unknown version',
    'schema_version … is not supported, use #',
    ['"2"', '"v\\"1"', '"{\\"a\\":1"'].map((version) => `schema_version ${version} is not supported, use 1`),
  ],
  [
    'a body that is not JSON from its first character',
    'the body is not JSON: … is not valid JSON',
    ['<html><body class="x">', 'x', '%PDF-1.4 "x"', 'a "quoted" \'text\'', '"a" "b" is not valid JSON'].flatMap(
      (body) => {
        const message = messageOfParsing(body);
        return message.endsWith('is not valid JSON') ? [message] : [];
      },
    ),
  ],
  [
    'JSON that ends too early',
    'the body is not JSON: Unterminated string in JSON at position #',
    ['{"message_id":"abc', '"'].map((body) => messageOfParsing(body).replace(/ \(line.*\)$/, '')),
  ],
  [
    'a number that the destination refuses',
    'numeric field overflow: A field with precision #, scale # must round to an absolute value less than #^#.',
    [14, 15].map(
      (n) =>
        `numeric field overflow: A field with precision ${n}, scale 2 must round to an absolute value less than 10^${n - 2}.`,
    ),
  ],
  [
    'a row that the destination refuses',
    'new row for relation "orders" violates check constraint "orders_price_check"',
    ['new row for relation "orders" violates check constraint "orders_price_check"'],
  ],
  [
    'a simulated failure',
    'attempt # of # failed as it was asked to',
    ['attempt 1 of 6 failed as it was asked to', 'attempt 10 of 60 failed as it was asked to'],
  ],
  [
    'an unavailable server with several addresses',
    'connect ECONNREFUSED #',
    ['127.0.0.1:5432', '::1:5432', 'fe80::1ff:fe23:4567:890a', '10.0.0.12'].map((at) => `connect ECONNREFUSED ${at}`),
  ],
  [
    'a request, with numbers in its path and any query',
    'GET https://…api.example.com/orders/#… timed out after #ms',
    ['bob:secret@api.example.com/orders/12?token=abc&x=1', 'eve@api.example.com/orders/7?page=2'].map(
      (url, n) => `GET https://${url} timed out after ${n}000ms`,
    ),
  ],
  [
    'times in many forms',
    'seen at #',
    [
      '2026-11-21T21:21:43.123456Z',
      '2026-11-21 21:21:43+00',
      '2026-11-21T21:21:43+05:30',
      '2026-11-21',
      '21:21:43',
      'Sat Nov 21 2026 21:21:43 GMT+0000',
      'Sat, 21 Nov 2026 21:21:43 GMT',
      '1700000000000',
    ].map((time) => `seen at ${time}`),
  ],
  [
    'ids in many forms',
    'no order #',
    ['42', '0xDEADbeef', '65a6b1c3d4e5f60718293a4b', '01ARZ3NDEKTSV4RRFFQ69G5FAV', '5d41402', '1,000,000'].map(
      (id) => `no order ${id}`,
    ),
  ],
  [
    'UUIDs',
    'no order …',
    ['5e1b1a52-6f6e-4a8b-9e0c-0a3a5d3f6b1e', '5E1B1A52-6F6E-4A8B-9E0C-0A3A5D3F6B1F'].map((id) => `no order ${id}`),
  ],
  [
    'decimals with and without sign',
    'it is #°C and # EUR',
    ['it is -3.5°C and 1,000.50 EUR', 'it is +21°C and 7 EUR', 'it is 0.1°C and -0 EUR'],
  ],
  [
    'names with apostrophes, in all kinds of quotes',
    "can't find … for the customers' list, it's gone",
    ["'O'Brien'", '"O\'Brien"', '“Tea 🍵 5”', '„Tee“', '«thé»', '`tea`', '‘tea’'].map(
      (name) => `can't find ${name} for the customers' list, it's gone`,
    ),
  ],
  [
    'a quote without its closing mark',
    'no such product: …',
    ['"Very long name that was', "'Another name that", '"x'].map((name) => `no such product: ${name}`),
  ],
  [
    'mail addresses',
    'mail to … bounced',
    ['alice@example.com', 'bob.b+x@mail.example.org'].map((to) => `mail to ${to} bounced`),
  ],
  ['white space', 'two lines', ['two\nlines', ' two \t lines\r\n']],
  ['sources', 'no rate for system_#', ['no rate for system_1', 'no rate for system_22']],
];

test.each(SAME)('the same error has the same cause: %s', (_, cause, messages) => {
  expect(messages.length).toBeGreaterThan(0);
  expect(causesOf(messages)).toEqual(messages.map(() => cause));
});

test('different errors have different causes', () => {
  const others = [
    'order.price must be string',
    'order.product must be string',
    'message_id is missing or not a UUID in lower case',
    'message_id of the body and property messageId differ',
    'invalid order: product is empty',
    'invalid order: created_at "yesterday" is not an ISO 8601 time',
    "Cannot read properties of undefined (reading 'id')",
    "Cannot read properties of null (reading 'id')",
    'x is not a function',
    'sha256 is not known',
    'sha512 is not known',
    'connect ETIMEDOUT 10.0.0.1:443',
    'getaddrinfo ENOTFOUND api.example.com',
    'getaddrinfo ENOTFOUND shop.example.com',
    'std::bad_alloc',
    'the deadline of 30000 ms has passed',
    '🍵 is sold out',
    '☕ is sold out',
    'duplicate key value violates unique constraint "orders_pkey"',
    'value "1e13" is out of range for type numeric',
    ...['{"a":1, b}', '{"a" 1}', '[1 2]', '{"a":"b\nc"}', '', '{"a":1}}', '{"a":"\\x"}', '{"a":1."b"}'].map(
      messageOfParsing,
    ),
  ];
  const causes = causesOf([...others, ...SAME.flatMap(([, , [first = '']]) => first)]);
  expect(causes.filter((cause, at) => causes.indexOf(cause) !== at)).toEqual([]);
  expect(causes).toContain('sha256 is not known');
  expect(causes).toContain('std::bad_alloc');
});

test('empty and very long error messages have a cause too', () => {
  const [none, spaces, long, quotes] = causesOf(['', ' \n ', 'x y '.repeat(250), '"'.repeat(999)]);
  expect([none, spaces]).toEqual(['', '']);
  expect(long).toHaveLength(300);
  expect(quotes?.length).toBeLessThanOrEqual(300);
});

test('the key depends on cause, kind and reason only', () => {
  const key = causeKey('invalid_message', 'invalid_message', 'why 5');
  expect(causeKey('invalid_message', 'invalid_message', 'why 77')).toBe(key);
  expect(causeKey('attempts_exhausted', 'invalid_message', 'why 5')).not.toBe(key);
  expect(causeKey('invalid_message', 'transient', 'why 5')).not.toBe(key);
});

test.each([
  'null value in column "address_line_2" of relation "shop.customers" violates not-null constraint',
  'column "First name" of relation "people" does not exist',
  'value for domain email violates check constraint "email_check1"',
  'type "citext" does not exist',
  "Cannot read properties of undefined (reading 'email')",
  "Cannot destructure property 'zip' of 'data.address' as it is undefined.",
  'The "path" argument must be of type string. Received undefined',
  "must have required property 'sha256'",
  'Unrecognized key: "nickname"',
  'Invalid key: Expected "email" but received undefined',
  'Request failed with status code 401',
  'the mail provider answered 503',
  'HTTP 429: slow down',
  'mail: 502 Bad Gateway',
])('a cause keeps names and HTTP statuses: %s', (message) => {
  expect(causeOf(message)).toBe(message);
});

test.each([
  ['invalid input value for enum mood: "ada"', 'invalid input value for enum mood: …'],
  ['invalid input syntax for type integer: "ada"', 'invalid input syntax for type integer: …'],
  ['Key (name, city)=(Ada (Dr.), London) already exists.', 'Key (name, city)=(…) already exists.'],
  ['Failing row contains (1, Ada, null).', 'Failing row contains (…).'],
  ['Failing row contains (1, Ada, cut of', 'Failing row contains (…'],
  ['relation "events_2026_01" does not exist', 'relation "events_#_01" does not exist'],
  ["Cannot read properties of null (reading 'cus_8f3a9b2c')", "Cannot read properties of null (reading 'cus_#')"],
  ["Cannot read properties of null (reading 'ada@example.com')", 'Cannot read properties of null (reading …)'],
  ["Cannot create property 'id' on string 'Ada'", "Cannot create property 'id' on string …"],
  ['no such text: "see the field \'ada\', status 404"', 'no such text: …'],
  ['Invalid type: Expected number but received "Ada"', 'Invalid type: Expected number but received …'],
  [
    JSON.stringify([{ code: 'invalid_type', path: ['items', 3, 'sku'], received: 'Ada' }], null, 2),
    '[ { "code": "invalid_type", "path": [ "items", #, "sku" ], …: … } ]',
  ],
  ['status 503 for customer 404 after 500 ms', 'status 503 for customer # after # ms'],
  ['the query returned 500 rows', 'the query returned # rows'],
  ['status 4041', 'status #'],
])('a cause loses the values next to names: %s', (message, cause) => {
  expect(causeOf(message)).toBe(cause);
});
