import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import { cleanDescription, describeError, describeStack, reasonOf } from './errors.ts';
import { createEmbeddedLogger, createLogger } from './logger.ts';
import { recordingLogger } from '../test/harness/recording-logger.ts';

const CHECK = 'new row for relation "members" violates check constraint "positive"';
const detail = 'Failing row contains (7, secret (a), secret).';
const OF_SERVER = { severity: 'ERROR', code: '23514', routine: 'ExecConstraints', detail, where: 'secret' };
const errorOf = (message: string, fields = {}) => Object.assign(new Error(message), fields);
const invalid = (message: string) => errorOf(message, { code: '22P02', routine: 'string_to_uuid' });
const prisma = (rest: string) => `\nInvalid \`prisma.members.create()\` invocation${rest}`;

function linesOf(err: unknown): string {
  const lines: string[] = [];
  const settings = { LOG_LEVEL: 'warn', LOG_FORMAT: 'json' } as const;
  createLogger('test', settings, () => ({ write: (line) => void lines.push(line) })).warn({ err }, 'failed');
  const host = recordingLogger();
  createEmbeddedLogger('test', settings, host.logger).warn({ err }, 'failed');
  return JSON.stringify([lines, host.lines]);
}

// The clients that are development dependencies run against a server in test/sending/library-errors.integration.test.ts.
test.each<[string, Error, string]>([
  ['Postgres.js', errorOf(CHECK, { ...OF_SERVER, query: "select 'secret'", parameters: ['secret'] }), CHECK],
  ['TypeORM', errorOf(CHECK, { ...OF_SERVER, parameters: ['secret'], driverError: errorOf(CHECK, OF_SERVER) }), CHECK],
  [
    'a search of TypeORM',
    errorOf('Could not find any entity of type "members" matching: {\n    "email": "secret"\n}', {
      criteria: 'secret',
    }),
    'Could not find any entity of type "members" matching: [hidden]',
  ],
  ["Prisma's adapter", errorOf(CHECK, { cause: { ...OF_SERVER, message: CHECK } }), CHECK],
  [
    'a raw query of Prisma',
    errorOf(
      prisma(':\n\n\nRaw query failed. Code: `22P02`. Message: `invalid input syntax for type uuid: "a\nsecret"`'),
    ),
    prisma(': Raw query failed. Code: `22P02`. Message: `invalid input syntax for type uuid: "[hidden]"`'),
  ],
  [
    'the arguments of Prisma',
    errorOf(prisma(':\n\n{\n  data: {\n    email: "secret",\n+   id: Int\n  }\n}\n\nArgument `id` is missing.')),
    prisma(': Argument `id` is missing.'),
  ],
  [
    'an excerpt of Prisma',
    errorOf(
      prisma(' in\n/app/a.js:2:9\n\n  1 x\n→ 2 create({\n      a: \u001b[1m"secret"\n    })\n\nUnknown argument `a`.'),
    ),
    prisma(': Unknown argument `a`.'),
  ],
  [
    "the structure from Prisma's engine",
    errorOf(`PostgresError { message: "too long", severity: "ERROR", detail: Some("${detail}"), hint: None }`),
    'PostgresError { message: "too long", severity: "ERROR"',
  ],
  ['a search of MikroORM', errorOf("Members not found ({ email: 'secret' })"), 'Members not found [hidden]'],
  ...[
    ...['secret', "it's a secret", `it's a "secret"`, 4711, -4711n, new Date(0), Buffer.from('secret'), ['secret', 1]],
    ...[
      { email: 'secret'.repeat(20) },
      new URL('https://secret.example'),
      Object.assign(Object.create(null), { a: 'secret' }) as object,
    ],
    'secret, expected exactly one (secret)',
  ].flatMap((where): [string, Error, string][] => [
    [
      `MikroORM's search for ${inspect(where)}`,
      errorOf(`User not found (${inspect(where)})`),
      'User not found [hidden]',
    ],
    [
      `MikroORM's strict search for ${inspect(where)}`,
      errorOf(`Wrong number of User entities found for query ${inspect(where)}, expected exactly one`),
      'Wrong number of User entities found for query [hidden], expected exactly one',
    ],
  ]),
  [
    'a lazy property of MikroORM',
    errorOf("User (secret) failed to load property 'bio'"),
    "User ([hidden]) failed to load property 'bio'",
  ],
  [
    'an entity of MikroORM',
    errorOf("Value for Members.hash is required, 'undefined' found\nentity: Members { email: 'secret' }"),
    "Value for Members.hash is required, 'undefined' found\nentity: [hidden]",
  ],
  [
    'a statement whose reason has a dash',
    errorOf(`cannot pay: update "t" set a = a - b * 5 /* it's */, c = 'secret' - no funds - ask the owner`),
    'cannot pay: Failed query: update t: no funds - ask the owner',
  ],
  ['a detail in a message', errorOf(`${CHECK}: ${detail}`), `${CHECK}: Failing row contains ([hidden]).`],
  ['a line of libpq', errorOf(`${CHECK}\nDETAIL:  secret`), CHECK],
  [
    'a key',
    errorOf('Key (lower(a), b)=(secret), secret) is not present in table "t".'),
    'Key (lower(a), b)=([hidden]) is not present in table "t".',
  ],
  [
    'a number',
    errorOf('value "99999999999" is out of range for type integer'),
    'value "[hidden]" is out of range for type integer',
  ],
  ['an array', errorOf('malformed array literal: "{"secret"'), 'malformed array literal: "[hidden]"'],
  [
    'a German server',
    new Error('no: ungültige Eingabesyntax: »secret«', { cause: invalid('ungültige Eingabesyntax: »secret«') }),
    'no: ungültige Eingabesyntax: "[hidden]"',
  ],
])('an error has no values from %s', (_, error, text) => {
  expect(describeError(error)).toBe(text);
  expect(cleanDescription(text)).toBe(text);
  expect([reasonOf(error), describeStack(error), linesOf(error)].join()).not.toContain('secret');
});

test.each([
  errorOf('Page not found (404)'),
  errorOf('Template not found (check the folder)'),
  errorOf('select 2 of the "plans" - you have 3'),
  errorOf("update of 'a' failed - delete from the cache first"),
  errorOf('"x1" is not a valid SKU: "x2" is'),
  errorOf('update 5 was refused - it is locked', { code: 'P0001', routine: 'exec_stmt_raise' }),
  errorOf('insert or update on table "a1 - b" violates foreign key constraint "c"', OF_SERVER),
  errorOf('syntax error at or near "frm"', { code: '42601', routine: 'scanner_yyerror' }),
])('other messages stay as they are: $message', (error) => {
  expect(describeError(error)).toBe(error.message);
});

test('a logged error keeps its type, its simple fields and the frames of its causes', () => {
  const { logger, lines } = recordingLogger();
  const err = Object.assign(new RangeError('no charge', { cause: new Error('declined') }), { status: 402 });
  createEmbeddedLogger('test', {} as never, logger).warn({ err }, 'failed');
  const stack = expect.stringMatching(/^RangeError: no charge\n +at .*Caused by: Error: declined\n +at /s) as string;
  expect(lines).toMatchObject([{ err: { type: 'RangeError', message: 'no charge: declined', status: 402, stack } }]);
});
