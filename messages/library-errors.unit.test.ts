import { hash } from 'node:crypto';
import { DrizzleQueryError } from 'drizzle-orm';
import { expect, test } from 'vitest';
import { causeOf } from './cause.ts';
import { failureOf } from './failure.ts';

const NAMES = ['ada', 'grace', 'linus'];
const OCCURRENCES = Array.from({ length: 100 }, (_, n) => ({
  id: `cus_${hash('sha256', `${n}`, 'base64').replace(/\W/g, '').slice(0, 14)}`,
  name: NAMES[n % 3] ?? '',
  list: (item: (at: number) => string) => Array.from({ length: 1 + 3 * n }, (_, at) => item(at)).join(', '),
}));
type Occurrence = (typeof OCCURRENCES)[number];

/** Each row has two bugs, which differ only in the given texts. */
const BUGS: [string, string, (bug: string, occurrence: Occurrence) => unknown][] = [
  ['no account', 'no card', (bug, { id }) => `${bug} for customer ${id}`],
  ['unknown', 'blocked', (bug, { id, list }) => new Error(`cannot load ${list(() => id)}`, { cause: bug })],
  ['unknown', 'blocked', (bug, { id, list }) => `${bug}: ${list(() => id)}`],
  ['too long', 'not allowed', (bug, { name, list }) => `the note "${list(() => `to: ${name}`)}" is ${bug}`],
  [
    'users_email_key',
    'users_pkey',
    (bug, { name, list }) =>
      new DrizzleQueryError(
        `insert into "users" ("id", "note") values ${list((at) => `(default, $${at + 1})`)}`,
        [list(() => `Re: "${name}`)],
        new Error(`duplicate key value violates unique constraint "${bug}"`),
      ),
  ],
  [
    'users',
    'teams',
    (bug, { name }) => `Failed query: update "${bug}" set "name" = $1\nparams: ${name},7: deadlock detected`,
  ],
  [
    'timeout',
    'deadlock',
    (bug, { name, list }) =>
      new DrizzleQueryError(`select ${'"a", '.repeat(90)}"b" from "t"`, [list(() => name)], new Error(bug)),
  ],
  [
    'email',
    'phone',
    (bug) => `\nInvalid \`prisma.user.create()\` invocation:\n\n\nUnique constraint failed on the fields: (\`${bug}\`)`,
  ],
  [
    'email',
    'phone',
    (bug, { name, list }) =>
      `\nInvalid \`prisma.user.create()\` invocation:\n\n{\n${list(() => `\n  ${name}: true`)}\n}\n\nArgument \`${bug}\` is missing.`,
  ],
  [
    'ECONNREFUSED',
    'ETIMEDOUT',
    (bug, { name }) =>
      new TypeError('fetch failed', { cause: new AggregateError([new Error(`connect ${bug} ::${name.length}:80`)]) }),
  ],
  [
    'getName',
    'getCity',
    (bug, { name }) => {
      const frames = '\n\tat com.shop.Listener.on(Listener.java:7)'.repeat(name.length ** 3);
      return `ListenerExecutionFailedException: failed${frames}\nCaused by: Wrapped: ${name}\nCaused by: java.lang.NullPointerException: Cannot invoke "User.${bug}()" because "user" is null${frames}\n\t... 12 more`;
    },
  ],
  ['email', 'phone', (bug) => `KeyError('${bug}')`],
  ['no account', 'no card', (bug, { id }) => `ValueError('${bug} for ${id}')`],
  ['users.email', 'PRIMARY', (bug, { name }) => `Duplicate entry '${name}' for key '${bug}'`],
  [
    'users',
    'teams',
    (bug, { name }) => `Get "https://crm.example/api/v2/${bug}/${name}?q=${name}": context deadline exceeded`,
  ],
  ['refund', 'capture', (bug, { id, name }) => `POST /v1/charges/${id}/${bug}?by=${name} failed`],
  ['no such file', 'is a directory', (bug, { name }) => `open /data/${name}/${name}.bin: ${bug}`],
  ['/address/zip', '/address/city', (bug, { name }) => `${name}.csv: ${bug} must be string`],
  ['data.address.zip', 'data.invoice.pdf', (bug, { name }) => `${bug} is wrong in uploads/${name}/cv.pdf`],
  [
    'forged',
    'outdated',
    (bug, { id, name }) => `signature ${hash('sha256', id, 'base64')} of ${name}.o'hara@example.com is ${bug}`,
  ],
  ['expired', 'revoked', (bug, { name }) => `denied user=${name} reason=${bug} for account ${name}7`],
  [
    'No such customer',
    'No default card',
    (bug, { id }) => `HTTP 400 ${JSON.stringify({ error: { message: `${bug}: ${id}` } })}`,
  ],
  [
    'rejected',
    'ignored',
    (bug, { name }) => `${bug} ${JSON.stringify({ [name]: name === 'ada' ? [1, null] : { a: true } })}`,
  ],
];

test.each(BUGS)('each bug has one cause, which names it: %s and %s (%#)', (one, other, errorOf) => {
  for (const bug of [one, other]) {
    const causes = OCCURRENCES.map((occurrence) => causeOf(failureOf(errorOf(bug, occurrence)).message));
    expect([...new Set(causes)]).toEqual([expect.stringContaining(bug)]);
  }
});

test('the innermost error stays readable under long messages and stacks', () => {
  let error = new Error(`the disk is full ${'x '.repeat(900)}`);
  for (let n = 0; n < 8; n += 1) error = new Error('cannot save '.repeat(200), { cause: error });
  const { message, stack } = failureOf(error);
  for (const text of [message, stack, causeOf(message)]) expect(text).toMatch(/cannot save.*the disk is full/s);
  expect(message.length).toBeLessThanOrEqual(1_000);
});
