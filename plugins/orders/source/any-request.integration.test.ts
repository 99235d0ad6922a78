import fc from 'fast-check';
import { expect, test } from 'vitest';
import { anyText, expectAnswers, wildRequest, type AnyRequest } from '../../../test/harness/any-request.ts';
import { startSourceUnderTest } from './source.fixture.ts';

const count = fc.oneof(fc.nat(20), fc.integer({ min: -2, max: 50 }), fc.jsonValue({ maxDepth: 1 }));
const counts = fc.record({ positive_inserts: count, negative_inserts: count });
const insert = fc
  .oneof(counts, counts, fc.record({ positive_inserts: count, more: count }), fc.jsonValue({ maxDepth: 3 }))
  .map((value) => Buffer.from(JSON.stringify(value)));
const row = fc
  .tuple(fc.string({ unit: 'binary', maxLength: 20 }), fc.oneof(fc.constant('1.50'), fc.string({ maxLength: 8 })))
  .map(([product, price]) => `${product},${price}`);
const csv = fc.array(row, { maxLength: 8 }).map((rows) => Buffer.from(['product,price', ...rows].join('\n')));
const ndjson = fc
  .array(
    fc.record({ product: fc.oneof(fc.string(), fc.jsonValue()), price: fc.oneof(fc.constant('2'), fc.jsonValue()) }),
  )
  .map((rows) => Buffer.from(rows.map((one) => JSON.stringify(one)).join('\n')));
const noQuery = fc.constant({});
const importQuery = fc.oneof(
  { weight: 3, arbitrary: noQuery },
  {
    weight: 1,
    arbitrary: fc.dictionary(fc.constantFrom('product', 'price', 'delimiter', 'created_at', 'limit'), anyText, {
      maxKeys: 2,
    }),
  },
);
const post = fc.constant('POST');
const is = <const Text extends string>(text: Text) => fc.constant(text);

const key = fc.oneof(
  fc.tuple(anyText, anyText),
  fc.constant(['1', '2026-01-16 17:51:41+00']),
  fc.array(anyText, { maxLength: 3 }),
);
const about = {
  table: is('public.orders'),
  forms: fc.array(fc.constantFrom('text', 'text', 'number', 'json'), { minLength: 4, maxLength: 4 }),
};
const question = (name: string, body: fc.Arbitrary<object>) =>
  fc.record({
    method: post,
    path: is(`/v0/verify/${name}`),
    query: noQuery,
    type: is('application/json'),
    body: body.map((value) => Buffer.from(JSON.stringify(value))),
  });
const keys = fc.array(key, { maxLength: 2 });

/** Almost valid requests, which get past the first checks. */
const nearRequest: fc.Arbitrary<AnyRequest> = fc.oneof(
  fc.oneof(
    question('list', fc.record({ ...about, after: fc.option(key), up_to: fc.option(key) })),
    question('inspect', fc.record({ ...about, keys })),
    question('find', fc.record({ ...about, keys })),
  ),
  fc.record({ method: post, path: is('/v0/insert-data'), query: noQuery, type: is('application/json'), body: insert }),
  fc.record({ method: post, path: is('/v0/orders/import'), query: importQuery, type: is('text/csv'), body: csv }),
  fc.record({
    method: post,
    path: is('/v0/orders/import'),
    query: importQuery,
    type: is('application/x-ndjson'),
    body: ndjson,
  }),
  fc.record({
    method: post,
    path: fc.constantFrom('/v0/process/run', '/v0/process/run', '/v0/process/clear', '/v0/process/unblock'),
    query: fc.oneof(noQuery, fc.record({ wait: anyText })),
    type: is('application/json'),
    body: fc.constant(Buffer.alloc(0)),
  }),
  fc.record({
    method: is('GET'),
    path: is('/v0/orders'),
    query: fc.dictionary(fc.constantFrom('after', 'limit', 'page'), anyText, { maxKeys: 2 }),
    type: is(''),
    body: fc.constant(Buffer.alloc(0)),
  }),
);
const wild = wildRequest(
  ['/v0/insert-data', '/v0/orders/import', '/v0/orders', '/v0/process', '/docs', '/metrics'],
  csv,
  insert,
);

test('no request causes a server error, every refusal gives its reason, and the API stays up', async () => {
  const { api, sql } = await startSourceUnderTest();
  let inserted = 0;
  await expectAnswers(api.url, fc.oneof(nearRequest, nearRequest, wild), {
    numRuns: Number(process.env.TEST_REQUESTS ?? 200),
    wanted: [200, 201, 202, 400, 404, 415],
    answered: (status, text) => {
      if (status === 201) inserted += (JSON.parse(text) as { rows: number }).rows;
    },
  });
  expect(await sql('select count(*)::int as rows from orders')).toEqual([{ rows: inserted }]);
  expect((await fetch(`${api.url}/health/ready`)).status).toBe(200);
});
