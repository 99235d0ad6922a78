import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { publishByExample } from '../harness/publish-example.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { messagesIn } from '../harness/vhosts.ts';

let system: Awaited<ReturnType<typeof createSharedSystem>>;
beforeEach(async () => {
  system = await createSharedSystem({ sources: 1 });
});
afterEach(() => system.stop());

const order = (id: number, product: string, more: object = {}) => ({
  id,
  product,
  price: '2.55',
  created_at: '2026-01-16T17:51:41Z',
  ...more,
});
const publish = async (...orders: object[]) =>
  expect(await publishByExample(system.urls.rabbitmq, orders)).toEqual({ code: 0, errors: '' });
const stored = () =>
  system.endput(
    `select product, attempt, security_check from orders join messages using (message_id)
      where system = 'shop' order by source_id`,
  );
const deadLetters = () =>
  system.endput(
    `select convert_from(body, 'UTF8')::json -> 'order' ->> 'product' as product, reason, error_message, attempt
       from messages join message_bodies using (message_id) where source = 'shop' and state = 'dead' order by 1`,
  );

describe('examples/own-source', () => {
  test('stores its orders once and reports the error of an invalid one', async () => {
    await system.embedConsumer();
    await publish(order(1, 'Tea'), order(2, 'Free tea', { price: '0' }), order(3, 'Coffee'));
    const both = [
      { product: 'Tea', attempt: 1, security_check: true },
      { product: 'Coffee', attempt: 1, security_check: true },
    ];
    const wrong = [
      {
        product: 'Free tea',
        reason: 'invalid_message',
        error_message: 'invalid order: price "0" is not a positive number with at most 2 decimals',
        attempt: 1,
      },
    ];
    await eventually(async () => {
      expect(await stored()).toEqual(both);
      expect(await deadLetters()).toEqual(wrong);
    });
    await publish(order(1, 'Tea'), order(2, 'Free tea', { price: '0' }), order(4, 'Milk'));
    await eventually(async () =>
      expect(await stored()).toEqual([...both, { product: 'Milk', attempt: 1, security_check: true }]),
    );
    expect(await deadLetters()).toEqual(wrong);
    await eventually(async () => expect(await system.recordedAttempts()).toBe(4));
  });

  test('fails if no consumer has created the queues', async () => {
    const { code, errors } = await publishByExample(system.urls.rabbitmq, [order(1, 'Tea')]);
    expect(code).not.toBe(0);
    expect(errors).toContain("no exchange 'orders'");
  });
});

/** The service for `examples/own-handler`. Its response depends on the product, and it records all requests. */
async function startSecurityCheck() {
  const asked: { product: string; key: string | undefined }[] = [];
  const hanging: Socket[] = [];
  const server = createServer({ keepAliveTimeout: LONGEST_WAIT }, (request, response) => {
    text(request).then(
      (body) => {
        const { product } = JSON.parse(body) as { product: string };
        asked.push({ product, key: request.headers['idempotency-key'] as string | undefined });
        const times = asked.filter((one) => one.product === product).length;
        if (product === 'Hang') hanging.push(request.socket);
        else if (product === 'Stolen') response.writeHead(422).end('the card is stolen');
        else if (product === 'Found' && times < 2) response.writeHead(422).end('the card is stolen');
        else if (product === 'Busy' && times < 3) response.writeHead(503).end();
        else response.writeHead(200).end(JSON.stringify({ passed: product !== 'Doubtful' }));
      },
      () => response.destroy(),
    );
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/checks`,
    asked,
    /** The connections of the requests that get no response. */
    hanging,
  };
}

describe('examples/own-handler', () => {
  const start = (url: string, more: Record<string, string> = {}, waits = true) =>
    system.startConsumer({ SECURITY_CHECK_URL: url, ...more }, waits, 'consumer', 'examples/own-handler');

  test('stores the results of the service, retries on errors and timeouts, and dead-letters refused orders', async () => {
    const service = await startSecurityCheck();
    const patient = await start(service.url, { MAX_ATTEMPTS: '3' });
    await publish(
      ...['Tea', 'Doubtful', 'Stolen', 'Busy'].map((product, index) => order(index + 1, product)),
      order(6, 'Never asked', { price: '-1' }),
    );
    await eventually(async () => {
      expect(await stored()).toEqual([
        { product: 'Tea', attempt: 1, security_check: true },
        { product: 'Doubtful', attempt: 1, security_check: false },
        { product: 'Busy', attempt: 3, security_check: true },
      ]);
      expect(await deadLetters()).toMatchObject([
        { product: 'Never asked', reason: 'invalid_message', attempt: 1 },
        {
          product: 'Stolen',
          reason: 'invalid_message',
          error_message: 'the security check refuses it: the card is stolen',
          attempt: 1,
        },
      ]);
    });
    // The idempotency key of all three requests is the same, because they are for the same order.
    const keys = service.asked.filter(({ product }) => product === 'Busy').map(({ key }) => key);
    expect(keys).toHaveLength(3);
    expect(new Set(keys).size).toBe(1);
    expect(service.asked.map(({ product }) => product)).not.toContain('Never asked');

    // On a busy machine, any request can exceed a short timeout, so only this order gets one.
    await patient.stop(LONGEST_WAIT);
    await start(service.url, { HANDLER_TIMEOUT: '2s', MAX_ATTEMPTS: '3' });
    await publish(order(5, 'Hang'));
    await eventually(async () => {
      expect(await deadLetters()).toContainEqual({
        product: 'Hang',
        reason: 'attempts_exhausted',
        error_message: 'no result after 2000 ms',
        attempt: 3,
      });
      // The signal has aborted every request.
      expect(new Set(service.hanging.map(({ destroyed }) => destroyed))).toEqual(new Set([true]));
    });
    await eventually(async () => expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBe(3));
  });

  test('uses the default handler for orders of other systems', async () => {
    const service = await startSecurityCheck();
    await start(service.url);
    const source = await system.embedSource(0);
    await call(source, 'POST', '/v0/insert-data', { positive_inserts: 14, negative_inserts: 6 });
    await call(source, 'POST', '/v0/process/run?wait=true');
    await eventually(async () => expect(await system.books(0)).toEqual({ rows: 20, stored: 14, dead: 6, waiting: 0 }));
    expect(service.asked).toEqual([]);
  });

  test('stores a dead letter after a manual redrive with the statements that the manual of 1.5.0 recommended', async () => {
    const service = await startSecurityCheck();
    await start(service.url, { SWEEP_INTERVAL: '100ms' });
    await publish(order(1, 'Found'));
    const message = async () =>
      (await system.endput<{ message_id: string; state: string }>('select * from messages'))[0];
    await eventually(async () => expect(await message()).toMatchObject({ state: 'dead', cycle: 0, attempt: 1 }));

    const id = (await message())?.message_id ?? '';
    await system.endput(`
      begin;
      update ingestion.messages
         set state = 'waiting', cycle = cycle + 1, attempt = 0, due_at = now(), changed_at = now(), died_at = null, reason = null,
             error_kind = null, error_message = null, cause_key = null, error_stack = null, deaths = 0,
             follows_failure = true, revision = revision + 1
       where message_id = '${id}' and state = 'dead';
      select ingestion.look_again(array['${id}']::uuid[]);
      commit;`);
    // The sweeper finds the message once it is overdue.
    await system.endput(`update messages set due_at = due_at - interval '1 hour'`);
    await eventually(async () => expect(await stored()).toMatchObject([{ product: 'Found', attempt: 1 }]));
    expect(await message()).toMatchObject({ state: 'stored', cycle: 1 });
  });

  test('exits at startup if the address of its service is invalid', async () => {
    const consumer = await start('not an address', {}, false);
    expect(await consumer.exited).toBe('ended with exit code 1');
    expect(consumer.lastLines()).toContain('Invalid URL');
  });
});

test('another source system can be added with a new name and database', async () => {
  const database = await createDatabase();
  onTestFinished(() => database.drop());
  const name = system.systemName(0).replace('system_1', 'warehouse');
  await system.embedConsumer();
  const source = await system.embedSource(0, { SYSTEM: name, SOURCE_DATABASE_URL: database.url });
  await call(source, 'POST', '/v0/insert-data', { positive_inserts: 7, negative_inserts: 3 });
  await call(source, 'POST', '/v0/process/run?wait=true');
  await eventually(async () => {
    const books = await system.endput(
      'select state, count(*)::int as messages from messages where source = $1 group by 1 order by 1',
      [name],
    );
    expect(books).toEqual([
      { state: 'dead', messages: 3 },
      { state: 'stored', messages: 7 },
    ]);
  });
  expect(await queryOnce(database.url, 'select count(*)::int as rows from orders')).toEqual([{ rows: 10 }]);
  expect((await call(source, 'GET', '/v0/process')).body).toMatchObject({ system: name, unpublished: 0 });
});
