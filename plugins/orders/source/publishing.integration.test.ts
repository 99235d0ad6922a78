import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, inject, it, onTestFinished } from 'vitest';
import { eventually, LONGEST_WAIT } from '../../../test/harness/eventually.ts';
import { startTcpProxy, through } from '../../../test/harness/tcp-proxy.ts';
import { withChannel } from '../../../test/harness/vhosts.ts';
import { createRunLease, LeaseLostError } from './lease.ts';
import { send, startSourceProcess, startSourceUnderTest } from './source.fixture.ts';

describe('a run of a source', () => {
  it('publishes every row once, and after clear everything again under the same ids', async () => {
    const source = await startSourceUnderTest({ env: { PUBLISH_PAGE_SIZE: '16' } });
    expect(await source.insert(28, 12)).toEqual({
      status: 201,
      body: { positive_inserts: 28, negative_inserts: 12, rows: 40 },
    });
    expect(await source.state()).toMatchObject({ state: 'idle', cursor: null, unpublished: 40 });
    expect(await source.run()).toMatchObject({ status: 202, body: { state: 'finished', published: 40 } });
    expect(await source.state()).toMatchObject({
      state: 'finished',
      cursor: { table_resource: 'orders', schema_resource: 'public', last_id: 40, status_process: 'finished' },
      published: 40,
      unpublished: 0,
    });
    const first = await source.published();
    expect(first.map((message) => message.order.id).sort((a, b) => a - b)).toEqual(
      Array.from({ length: 40 }, (_, index) => index + 1),
    );
    for (const { order, processing } of first) {
      expect(order.price).toMatch(/^\d+\.\d\d$/);
      if (!order.security_check) expect(processing.processing_times).toBe(6);
      else expect(processing.processing_times).toBeLessThanOrEqual(5);
    }
    expect(await source.run()).toMatchObject({ body: { state: 'finished', published: 0 } });

    expect(await send(source.api, 'POST', '/v0/process/clear')).toMatchObject({ status: 200, body: { cleared: true } });
    expect(await source.state()).toMatchObject({ state: 'idle', cursor: null, unpublished: 0 });
    expect(await source.run()).toMatchObject({ body: { published: 40 } });
    const byId = <T extends { message_id: string }>(messages: T[]) =>
      messages.sort((a, b) => (a.message_id < b.message_id ? -1 : 1));
    expect(byId(await source.published())).toEqual(byId(first));
  });

  it('publishes exact values, including spaces and fractions of a second', async () => {
    const source = await startSourceUnderTest();
    await source.sql(`insert into orders (product, price, security_check, created_at) values
      (' t 1 ', 1.50, false, '2026-01-16 17:51:41.88+02'), ('', 'NaN', true, '0001-01-01 00:00+00'),
      ('f', -3, true, '9999-12-31 23:59:59.000001+00')`);
    await source.run();
    const orders = (await source.published()).map(({ order }) => order).sort((a, b) => a.id - b.id);
    expect(orders).toEqual([
      { id: 1, product: ' t 1 ', price: '1.50', security_check: false, created_at: '2026-01-16T15:51:41.880000Z' },
      { id: 2, product: '', price: 'NaN', security_check: true, created_at: '0001-01-01T00:00:00.000000Z' },
      { id: 3, product: 'f', price: '-3', security_check: true, created_at: '9999-12-31T23:59:59.000001Z' },
    ]);
  });

  it('publishes dirty rows unchanged, and the table rejects any row that it could not publish', async () => {
    const source = await startSourceUnderTest();
    await source.sql(`insert into orders (id, product, price, created_at) values
      (9007199254740991, '', 'NaN', '0001-01-01'), (-5, E'a\\u0001"b', '-Infinity', '9999-12-31'),
      (7, repeat('x', 10000), -1.2345, now())`);
    await expect(source.sql(`insert into orders (product, price) values (repeat('x', 10001), 1)`)).rejects.toThrow();
    await expect(
      source.sql(`insert into orders (product, price, created_at) values ('', 1, 'infinity')`),
    ).rejects.toThrow();
    await expect(
      source.sql(`insert into orders (id, product, price) values (9007199254740992, '', 1)`),
    ).rejects.toThrow();
    expect(await source.run()).toMatchObject({ body: { state: 'finished', published: 3 } });
    const orders = (await source.published()).map((message) => message.order);
    expect(orders.map((order) => [order.id, order.price])).toEqual([
      [-5, '-Infinity'],
      [7, '-1.2345'],
      [9007199254740991, 'NaN'],
    ]);
    expect((await send(source.api, 'GET', '/v0/orders?limit=2')).body).toMatchObject({ next: 7 });
  });

  it('starts automatically when rows arrive, with PUBLISH=continuously', async () => {
    const source = await startSourceUnderTest({ env: { PUBLISH: 'continuously' } });
    const other = await source.startAnother();
    for (const queued of [30, 60]) {
      await source.insert(30);
      await eventually(async () => expect(await source.queued()).toBe(queued));
    }
    // A run that is stopped after its last page would never count as finished.
    await eventually(async () => expect(await source.state()).toMatchObject({ state: 'finished', unpublished: 0 }));
    await other.stop();
    await eventually(async () => expect(await source.state()).toMatchObject({ state: 'finished', unpublished: 0 }));
    // Publishes everything again after POST /v0/process/clear.
    expect(await send(source.api, 'POST', '/v0/process/clear')).toMatchObject({ status: 200 });
    await eventually(async () => expect(await source.queued()).toBe(120));
  });

  it('does not block the next run with a late renewal of its lease', async () => {
    const source = await startSourceUnderTest();
    const lease = createRunLease(source.redis, source.system, 60_000);
    const held = await lease.acquire();
    await held?.release();
    await expect(held?.renew()).rejects.toThrow(LeaseLostError);
    expect(await source.run()).toMatchObject({ body: { state: 'finished' } });
  });

  it('excludes a second run and clear with 409, in other processes too', async () => {
    const source = await startSourceUnderTest({ env: { PUBLISH_PAGE_SIZE: '2' } });
    const other = await source.startAnother();
    await source.insert(20);
    const gate = await source.startHeldRun();
    for (const api of [source.api, other]) {
      expect(await send(api, 'POST', '/v0/process/run')).toMatchObject({
        status: 409,
        body: { code: 'RUN_IN_PROGRESS' },
      });
      expect(await send(api, 'POST', '/v0/process/clear')).toMatchObject({ status: 409 });
    }
    expect((await send(other, 'GET', '/v0/process')).body).toMatchObject({ state: 'running', run: null });

    expect(await send(other, 'POST', '/v0/process/unblock')).toMatchObject({ status: 200, body: { released: true } });
    await gate.open();
    await eventually(async () => expect((await source.state()).run).toMatchObject({ state: 'failed' }));
    expect(await source.state()).toMatchObject({
      state: 'interrupted',
      run: { reason: expect.stringMatching('lost its lease') as string },
    });
    expect(await source.run()).toMatchObject({ body: { state: 'finished' } });
    expect(await source.state()).toMatchObject({ unpublished: 0 });
    expect(await send(source.api, 'POST', '/v0/process/unblock')).toMatchObject({ body: { released: false } });
  });

  it('stops when another run takes its lease, and no longer moves the cursor', async () => {
    const source = await startSourceUnderTest({ env: { PUBLISH_PAGE_SIZE: '5' } });
    await source.insert(50);
    const gate = await source.startHeldRun();
    await source.redis.set(`${source.system}:lease`, 'another');
    await gate.open();
    await eventually(async () => expect((await source.state()).run).toMatchObject({ state: 'failed' }));
    expect(JSON.parse((await source.redis.get(source.system)) ?? '{}')).toMatchObject({ last_id: 5 });
    expect((await source.state()).unpublished).not.toBe(0);
  });

  it('is stopped by unblock in its own process, and the next run continues', async () => {
    const source = await startSourceUnderTest({ env: { PUBLISH_PAGE_SIZE: '2' } });
    await source.insert(20);
    const gate = await source.startHeldRun();
    expect(await send(source.api, 'POST', '/v0/process/unblock')).toMatchObject({ body: { released: true } });
    await eventually(async () => expect((await source.state()).run).toMatchObject({ state: 'stopped', published: 2 }));
    await gate.open();
    const rest = (await source.run()).body;
    expect(rest.state).toBe('finished');
    // The last page may be published twice, or be confirmed without being counted.
    expect([16, 18]).toContain(rest.published);
    const queued = await source.queued();
    expect(queued).toBeGreaterThanOrEqual(20);
    expect(queued).toBeLessThanOrEqual(22);
  });

  it('survives a wipe of Redis, and the next run publishes everything again', async () => {
    const source = await startSourceUnderTest({ env: { PUBLISH_PAGE_SIZE: '5' } });
    await source.insert(50);
    const gate = await source.startHeldRun();
    await source.redis.del(source.system, `${source.system}:lease`);
    await gate.open();
    await eventually(async () => expect(await source.state()).toMatchObject({ state: 'finished', published: 50 }));
    await source.redis.del(source.system);
    expect(await source.run()).toMatchObject({ body: { published: 50 } });
    expect(await source.state()).toMatchObject({ unpublished: 0 });
  });

  it('is shown as interrupted after a kill, and the next run continues from there', async () => {
    const source = await startSourceProcess({ env: { PUBLISH_PAGE_SIZE: '2' } });
    await source.insert(20);
    const gate = await source.startHeldRun();
    await source.api.kill();
    // The lease would expire by itself after a minute.
    expect(await source.redis.pttl(`${source.system}:lease`)).toBeGreaterThan(0);
    await source.redis.pexpire(`${source.system}:lease`, 1);
    await gate.open();
    const next = await source.startAnother();
    await eventually(async () => {
      expect((await send(next, 'GET', '/v0/process')).body).toMatchObject({ state: 'interrupted' });
    });
    const { body } = await send(next, 'POST', '/v0/process/run?wait=true');
    expect(body).toMatchObject({ state: 'finished' });
    expect(Number(body.published)).toBeLessThan(20);
    expect(await source.queued()).toBeGreaterThanOrEqual(20);
    await eventually(async () => {
      expect((await send(next, 'GET', '/v0/process')).body).toMatchObject({ unpublished: 0, state: 'finished' });
    });
  });

  it('ends after the current page when its process stops, and releases its lease', async () => {
    const source = await startSourceProcess({ env: { PUBLISH_PAGE_SIZE: '5', STOP_TIMEOUT: '2m' } });
    await source.insert(20_000);
    await send(source.api, 'POST', '/v0/process/run');
    await eventually(async () => expect((await source.state()).published).toBeGreaterThan(0));
    await source.api.stop(LONGEST_WAIT);
    expect(await source.redis.exists(`${source.system}:lease`)).toBe(0);
    const document = JSON.parse((await source.redis.get(source.system)) ?? '{}') as Record<string, unknown>;
    expect(document.status_process).toBe('stopped');
    // The cursor covers everything that was published.
    const [left] = await source.sql<{ rows: number }>(
      'select count(*)::int as rows from ingestion.changes_public_orders',
    );
    expect(document.last_id).toBe(20_000 - (left?.rows ?? 0));
    expect(await source.queued()).toBe(document.last_id);
  });

  it('waits out a broker outage, then publishes the rest', async () => {
    const source = await startSourceUnderTest({ env: { PUBLISH_PAGE_SIZE: '5' } });
    await source.insert(50);
    const gate = await source.startHeldRun();
    await source.brokerAway();
    await gate.open();
    await eventually(() => {
      expect(source.api.logLines().filter((line) => line.includes('the run waits')).length).toBeGreaterThan(2);
    });
    expect(await source.state()).toMatchObject({
      state: 'running',
      run: { waits_for: expect.stringMatching(/broker|connection|channel/) as string },
    });
    await source.brokerBack();
    await eventually(async () =>
      expect(await source.state()).toMatchObject({ state: 'finished', published: 50, run: { waits_for: null } }),
    );
    expect(await source.queued()).toBeGreaterThan(0);
  });

  it('fails with its reason after a long broker outage, and the next run continues from there', async () => {
    const clock = join(inject('services').folder, `clock-${randomUUID()}`);
    await writeFile(clock, '0');
    const source = await startSourceProcess({ env: { PUBLISH_PAGE_SIZE: '5', CLOCK_SHIFT_FILE: clock } });
    await source.insert(50);
    const gate = await source.startHeldRun();
    await source.brokerAway();
    await gate.open();
    await eventually(async () =>
      expect((await source.state()).run).toMatchObject({
        state: 'running',
        published: 10,
        waits_for: expect.any(String) as string,
      }),
    );
    // An hour passes.
    await writeFile(clock, '3600000');
    await eventually(async () =>
      expect(await source.state()).toMatchObject({ state: 'failed', run: { state: 'failed' } }),
    );
    const { run, cursor } = (await source.state()) as { run: { published: number; reason: string }; cursor: object };
    expect(run.reason).toMatch(/^no progress for \d+ s: .* The next run continues from there$/);
    expect(cursor).toMatchObject({ last_id: run.published, status_process: 'failed' });
    await source.brokerBack();
    expect(await source.run()).toMatchObject({ body: { state: 'finished', published: 50 - run.published } });
  });

  it('is refused with 503 if the broker is unavailable', async () => {
    const source = await startSourceUnderTest({ env: { RABBITMQ_URL: 'amqp://127.0.0.1:1' } });
    await source.insert(1);
    const answer = await send(source.api, 'POST', '/v0/process/run');
    expect(answer).toMatchObject({ status: 503, body: { code: 'BROKER_UNAVAILABLE' } });
    expect(answer.body.message).toMatch(/^The broker is unavailable: no connection/);
    expect(await source.state()).toMatchObject({ state: 'idle', unpublished: 1 });
  });

  it('is refused with 503 if the broker has gone since the last run', async () => {
    const source = await startSourceUnderTest();
    await source.insert(1);
    await source.run();
    await source.brokerAway();
    await source.insert(1);
    expect(await source.run()).toMatchObject({ status: 503, body: { code: 'BROKER_UNAVAILABLE' } });
    await source.brokerBack();
    expect(await source.run()).toMatchObject({ body: { state: 'finished', published: 1 } });
  });

  it('declares a queue again that was deleted since the last run, although another one takes its messages', async () => {
    const source = await startSourceUnderTest();
    await source.insert(1);
    await source.run();
    await withChannel(source.rabbitmqUrl, async (channel) => {
      await channel.assertQueue('copies');
      await channel.bindQueue('copies', 'orders', 'order');
      await channel.deleteQueue('primary_queue');
    });
    await source.insert(2);
    await source.run();
    expect(await source.queued()).toBe(2);
  });

  it('needs no new connection to the broker, which the source opens when it starts', async () => {
    const source = await startSourceUnderTest();
    let greetings = 0;
    const proxy = await startTcpProxy(Number(new URL(source.rabbitmqUrl).port), (chunk) => {
      if (chunk.includes('capabilities')) greetings += 1;
      return chunk;
    });
    onTestFinished(() => proxy.close());
    const api = await source.startAnother({ RABBITMQ_URL: through(proxy, source.rabbitmqUrl) });
    const publishOne = async () => {
      await source.insert(1);
      expect(await send(api, 'POST', '/v0/process/run?wait=true')).toMatchObject({ body: { published: 1 } });
    };
    await eventually(() => expect(greetings).toBeGreaterThan(0));
    // This run opens its own connection if the first one is not ready yet.
    await publishOne();
    const before = greetings;
    await publishOne();
    expect(greetings).toBe(before);
  });

  it('publishes changed rows under the same ID with a higher version, and deletions', async () => {
    const source = await startSourceUnderTest();
    await source.insert(3);
    await source.run();
    const before = await source.published();
    await source.sql(`update orders set price = 7.5 where id = 2`);
    await source.sql(`delete from orders where id = 3`);
    expect(await source.state()).toMatchObject({ rows: 2, unpublished: -1 });
    expect(await source.run()).toMatchObject({ body: { published: 2 } });
    const ids = before.map(({ message_id }) => message_id);
    const [changed, deleted] = await source.published();
    expect(changed).toMatchObject({ message_id: ids[1], order: { id: 2, price: '7.5' } });
    expect(deleted).toMatchObject({ message_id: ids[2], key: { id: '3' }, deleted: 'keep' });
    expect(await source.state()).toMatchObject({ rows: 2, unpublished: 0 });
  });
});
