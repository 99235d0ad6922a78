import { afterAll, beforeAll, expect, test } from 'vitest';
import { queryOnce } from '../../../test/harness/databases.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import type { OurService } from '../../../test/harness/processes.ts';
import { call, createSharedSystem } from '../../../test/harness/system.ts';
import { withChannel } from '../../../test/harness/vhosts.ts';
import { ErrorAnswer } from '../../http/errors.ts';
import { get } from '../storefront.fixture.ts';
import { askBalance } from '../../../cli/api-client/balance.ts';
import { Balance } from './schema.ts';
import { UnaccountedOrder } from '../../../plugins/orders/web/fields.ts';
import { unaccountedPageWith } from './unaccounted.ts';

let system: Awaited<ReturnType<typeof createSharedSystem>>;
let sources: [OurService, OurService];
let storefront: OurService;
let names: [string, string];
beforeAll(async () => {
  system = await createSharedSystem({ sources: 2 });
  names = [system.systemName(0), system.systemName(1)];
  sources = await Promise.all([system.embedSource(0), system.embedSource(1)]);
  [storefront] = await Promise.all([system.embedStorefront(), system.embedConsumer()]);
  for (const [index, source] of sources.entries()) {
    await call(source, 'POST', '/v0/insert-data', { positive_inserts: 6, negative_inserts: 4 });
    await queryOnce(
      system.urls.sources[index] ?? '',
      `insert into orders (product, price) select 'Green tea ' || n, n - 3 from generate_series(1, 3) n`,
    );
    await call(source, 'POST', '/v0/process/run?wait=true');
  }
  // An invalid message that no source has published.
  await withChannel(system.urls.rabbitmq, async (channel) => {
    channel.publish('orders', 'order', Buffer.from('{"no": "order'), { mandatory: true });
    await channel.waitForConfirms();
  });
  await untilBalance({ balanced: true, unknown: { dead: 1 } });
});
afterAll(() => system.stop());

const untilBalance = (expected: object) =>
  eventually(async () => expect((await get(storefront, '/v0/balance', Balance)).body).toMatchObject(expected));
const unaccounted = async (query = '') =>
  (
    await get(
      storefront,
      `/v0/balance/${names[0]}/unaccounted?${query}`,
      unaccountedPageWith(UnaccountedOrder.properties),
    )
  ).body;
const expectExitCode = async (code: number) => expect((await askBalance({}, storefront.url)).code).toBe(code);

test('the books balance, and make balance reports it', async () => {
  await untilBalance({
    ...{ quiet: true, balanced: true },
    sources: names.map((source) => ({
      ...{ source, reachable: true, running: false, rows: 13, unpublished: 0 },
      ...{ stored: 6, dead: 7, discarded: 0, in_flight: 0, difference: 0 },
    })),
    queues: { primary_queue: 0, dlq_queue: 15, retries: 0 },
  });
  expect(await unaccounted()).toEqual({ rows: [], next: null, looked_at: 13 });
  await expectExitCode(0);
});

test('the balance includes unpublished rows and discarded letters, and is unknown while messages are waiting', async () => {
  await call(sources[0], 'POST', '/v0/insert-data', { positive_inserts: 2, negative_inserts: 0 });
  await system.endput(`update messages set state = 'discarded' where source = $1 and state = 'dead'`, [names[0]]);
  await untilBalance({ balanced: true, sources: [{ rows: 15, unpublished: 2, dead: 0, discarded: 7 }, {}] });
  await system.endput(
    `update messages set state = 'waiting', died_at = null, due_at = now() + interval '1 hour'
      where source = $1 and state = 'discarded'`,
    [names[0]],
  );
  await untilBalance({ quiet: false, balanced: null, sources: [{ in_flight: 7, difference: null }, {}] });
  await system.endput(
    `update messages set state = 'dead', died_at = now(), due_at = null where source = $1 and state = 'waiting'`,
    [names[0]],
  );
  await queryOnce(system.urls.sources[0] ?? '', 'delete from orders where id > 13');
  await untilBalance({ balanced: true, sources: [{ rows: 13, unpublished: 0, dead: 7 }, {}] });
});

test('rows whose stored orders were deleted are listed by page', async () => {
  const gone = await system.endput<{ message_id: string; product: string }>(
    `delete from orders where message_id in (select message_id from orders where system = $1 limit 2) returning *`,
    [names[0]],
  );
  await untilBalance({ quiet: true, balanced: false, sources: [{ difference: 2 }, { difference: 0 }] });
  const first = await unaccounted('limit=1');
  const second = await unaccounted(`after=${first.next ?? ''}`);
  expect(second.next).toBeNull();
  const rows = [...first.rows, ...second.rows].map(({ message_id, product }) => `${message_id} ${product}`);
  expect(rows.sort()).toEqual(gone.map(({ message_id, product }) => `${message_id} ${product}`).sort());
  await expectExitCode(1);
  await system.endput(
    `with stored as (
       insert into messages (message_id, kind, source, state, attempt)
       select message_id, 'order', system, 'stored', 1 from json_populate_recordset(null::orders, $1)
     )
     insert into orders select * from json_populate_recordset(null::orders, $1)`,
    [JSON.stringify(gone)],
  );
  await untilBalance({ balanced: true });
});

test('the books balance before and after the deletion of a row is published', async () => {
  const url = system.urls.sources[1] ?? '';
  await queryOnce(url, 'create table kept as select * from orders where id = 1');
  await queryOnce(url, 'delete from orders where id = 1');
  await untilBalance({ balanced: true, sources: [{}, { rows: 12, unpublished: -1, difference: 0 }] });
  await call(sources[1], 'POST', '/v0/process/run?wait=true');
  await untilBalance({ balanced: true, sources: [{}, { rows: 12, unpublished: 0, difference: 0 }] });
  // The row is published again with the same message ID.
  await queryOnce(url, 'insert into orders select * from kept');
  await call(sources[1], 'POST', '/v0/process/run?wait=true');
  await untilBalance({ balanced: true, sources: [{}, { rows: 13, unpublished: 0 }] });
});

test('if a source is emptied and filled again with other prices, the books do not balance until they are published', async () => {
  const url = system.urls.sources[1] ?? '';
  const prices = 'select id::int, price::float8 from orders';
  await queryOnce(
    url,
    `create table corrected as select * from orders; update corrected set price = price + 1; truncate orders restart identity;
     insert into orders select * from corrected`,
  );
  await untilBalance({ balanced: false, sources: [{}, { rows: 13, unpublished: 0, changed: 13, difference: 0 }] });
  await expectExitCode(1);
  await call(sources[1], 'POST', '/v0/process/run?wait=true');
  await untilBalance({ balanced: true, sources: [{}, { rows: 13, changed: 0 }] });
  const given = await queryOnce<{ id: number; price: number }>(url, prices);
  // Changed rows do not change the totals, so a consumer may still hold them.
  await eventually(async () => {
    const stored = await system.endput<{ id: number; price: number }>(
      'select source_id::int as id, price::float8 from orders where system = $1',
      [names[1]],
    );
    expect(stored.length).toBeGreaterThan(0);
    expect(given).toEqual(expect.arrayContaining(stored));
  });
});

test('the balance is unknown while a source is unavailable', async () => {
  const port = String(sources[1].port);
  await sources[1].stop();
  await untilBalance({
    balanced: null,
    sources: [{ reachable: true }, { reachable: false, rows: null, in_flight: null }],
  });
  await expectExitCode(3);
  const path = `/v0/balance/${names[1]}/unaccounted`;
  expect((await get(storefront, path, ErrorAnswer)).body.code).toBe('SOURCE_API_UNAVAILABLE');
  await system.embedSource(1, { HTTP_PORT: port });
  await untilBalance({ balanced: true });
  expect((await get(storefront, `${path}?after=x`, ErrorAnswer)).status).toBe(400);
  expect((await get(storefront, `${path}?after=99999999999999999999`, ErrorAnswer)).status).toBe(400);
  expect((await get(storefront, '/v0/balance/system_9/unaccounted', ErrorAnswer)).status).toBe(404);
});
