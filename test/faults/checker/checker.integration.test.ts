import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createDatabase, queryOnce } from '../../harness/databases.ts';
import { call } from '../../harness/system.ts';
import { eventually } from '../../harness/eventually.ts';
import { messagesIn, withChannel } from '../../harness/vhosts.ts';
import { keepTables, plantInQueue } from './planting.fixture.ts';
import { printedBy, runProcess } from './program.fixture.ts';
import {
  createPublishedSystem,
  NEGATIVE,
  POSITIVE,
  REFUSED,
  ROWS,
  SETTLED_ONCE,
  untilNoConsumers,
  whereabouts,
  type PublishedSystem,
} from './system.fixture.ts';

let system: PublishedSystem;
let where: string[];
beforeAll(async () => {
  system = await createPublishedSystem();
  where = whereabouts(system);
});
afterAll(() => system.stop());

describe('before a consumer runs', () => {
  test('the books balance with all rows in flight', async () => {
    const { code, deviations, sources } = await printedBy(where);
    expect(deviations).toEqual({});
    expect(code).toBe(0);
    expect(sources[system.systemName(0)]).toMatchObject({ rows: ROWS, in_flight: ROWS, lost: 0 });
  });

  test('with --settled, the rows are reported as lost', async () => {
    const { code, deviations } = await printedBy([...where, ...SETTLED_ONCE]);
    expect(code).toBe(1);
    expect(deviations.under_way?.first).toEqual([{ about: 'primary_queue', detail: `it has ${2 * ROWS} messages` }]);
    expect(deviations.lost?.count).toBe(2 * ROWS);
  });

  test('unacknowledged messages count while their consumer has them, and not once they are back in the queue', async () => {
    const queued = async () => (await printedBy([...where, ...SETTLED_ONCE])).deviations.under_way?.first;
    const all = [{ about: 'primary_queue', detail: `it has ${2 * ROWS} messages` }];
    await withChannel(system.urls.rabbitmq, async (channel) => {
      let received = 0;
      await channel.consume('primary_queue', () => (received += 1));
      await eventually(() => expect(received).toBe(2 * ROWS));
      await eventually(async () => expect(await queued()).toEqual(all));
    });
    // For some seconds, the statistics still count them as unacknowledged.
    await untilNoConsumers(system);
    expect(await queued()).toEqual(all);
  });

  test('more rows in flight than the queues can contain are reported as lost', async () => {
    const source = system.urls.sources[0] ?? '';
    const undo = await keepTables(source, ['orders']);
    // A message has at most 50 orders.
    const room = 2 * ROWS * 50;
    await queryOnce(
      source,
      `insert into orders (product, price) select 'never published', 1 from generate_series(1, ${room});
       delete from ingestion.changes_public_orders`,
    );
    try {
      const { code, deviations } = await printedBy([...where, '--again-after', '10ms']);
      expect(code).toBe(1);
      const detail = `${room + 2 * ROWS} rows are in flight, but the queues contain at most ${room}`;
      expect(deviations).toEqual({ lost: { count: 1, first: [{ about: 'queues', detail }] } });
    } finally {
      await undo();
    }
  });
});

describe('after all messages have been processed', () => {
  beforeAll(async () => {
    const consumer = await system.startConsumer();
    await system.untilBalanced();
    await consumer.stop();
    await untilNoConsumers(system);
  });

  /** Runs a check while three orders are missing. */
  async function withoutOrders<T>(look: () => Promise<T>): Promise<{ gone: string[]; seen: T }> {
    const { endput } = system.urls;
    const undo = await keepTables(endput, ['orders']);
    try {
      const some = 'select message_id from orders limit 3';
      const gone = await queryOnce<{ message_id: string }>(
        endput,
        `delete from orders where message_id in (${some}) returning message_id`,
      );
      return { gone: gone.map((order) => order.message_id), seen: await look() };
    } finally {
      await undo();
    }
  }

  test('the books balance and the reported totals are correct', async () => {
    const printed = await printedBy([...where, '--settled']);
    expect(printed).toMatchObject({ code: 0, balanced: true, looks: 1, expired: 0, copies: 0 });
    for (const index of [0, 1]) {
      expect(printed.sources[system.systemName(index)]).toEqual({
        rows: ROWS,
        stored: POSITIVE,
        dead: NEGATIVE + REFUSED,
        ...{ unpublished: 0, in_flight: 0, waiting: 0, discarded: 0, lost: 0 },
      });
    }
    expect(printed.reasons).toEqual({ attempts_exhausted: 2 * NEGATIVE, invalid_message: 4, refused_by_endput: 2 });
    expect(Object.values(printed.attempts).reduce((sum, count) => sum + count, 0)).toBe(2 * ROWS);
  });

  test('repeated checks do not change dlq_queue', async () => {
    const dead = 2 * (NEGATIVE + REFUSED);
    for (let look = 0; look < 3; look += 1) {
      expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBe(dead);
      expect(await printedBy([...where, '--settled'])).toMatchObject({ code: 0 });
    }
  });

  test('the text output is a table and a sentence', async () => {
    const { code, stdout } = await runProcess([...where, '--settled']);
    expect(code).toBe(0);
    expect(stdout).toContain('Balanced, and everything has been processed.');
    expect(stdout).toMatch(new RegExp(`^${system.systemName(0)} +${ROWS} `, 'm'));
  });

  test('the text output lists deviations up to --show', async () => {
    const { gone, seen } = await withoutOrders(() => runProcess([...where, ...SETTLED_ONCE, '--show', '2']));
    expect(seen.code).toBe(1);
    expect(seen.stdout).toContain('lost, 3: published, but not stored');
    expect(seen.stdout).toContain('and 1 more');
    expect(gone.filter((id) => seen.stdout.includes(id))).toHaveLength(2);
  });

  test('without --settled, lost messages are confirmed by a second check', async () => {
    const { gone, seen } = await withoutOrders(() => printedBy([...where, '--again-after', '10ms']));
    expect(seen).toMatchObject({ code: 1, looks: 2 });
    expect(seen.deviations.lost?.first.map(({ about }) => about).sort()).toEqual(gone.sort());
  });

  test('--dlq chooses if dlq_queue is compared, counted or ignored', async () => {
    const [letter] = await system.endput<{ message_id: string }>(
      "select message_id from messages where state = 'dead'",
    );
    const undo = await plantInQueue(system.urls.rabbitmq, letter?.message_id ?? '', () => []);
    try {
      const counted = await printedBy([...where, ...SETTLED_ONCE, '--dlq', 'count']);
      expect(counted.code).toBe(1);
      expect(counted.deviations.dead_letter_not_in_queue?.first.map(({ about }) => about)).toEqual(['dlq_queue']);
      expect(await printedBy([...where, '--settled', '--dlq', 'none'])).toMatchObject({ code: 0, deviations: {} });
    } finally {
      await undo();
    }
  });

  test('expired attempt records are not reported', async () => {
    const empty = await createDatabase();
    try {
      await queryOnce(
        empty.url,
        'create schema ingestion_log create table attempts (message_id uuid, cycle int, attempt int, document json)',
      );
      const forgotten = [...where, ...SETTLED_ONCE, '--attempt-log', empty.url, '--attempt-log-ttl'];
      const { code, expired } = await printedBy([...forgotten, '1ms']);
      expect(code).toBe(0);
      expect(expired).toBeGreaterThan(2 * ROWS);
      const { deviations } = await printedBy([...forgotten, '1h']);
      expect(deviations.attempt_missing?.count).toBe(expired);
    } finally {
      await empty.drop();
    }
  });

  test('accepts rows that were changed or deleted at their source once they are published', async () => {
    const [consumer, source] = await Promise.all([system.startConsumer(), system.startSource(0)]);
    const url = system.urls.sources[0] ?? '';
    // `keepTables` has disabled them.
    for (const one of [url, system.urls.endput]) await queryOnce(one, 'alter table orders enable trigger user');
    await queryOnce(
      url,
      `update orders set price = price + 1 where id < 4; delete from orders where id = 4;
       update orders set price = 5 where product = 'a price of nothing'`,
    );
    const outdated = await printedBy([...where, ...SETTLED_ONCE]);
    expect(outdated.deviations.wrong_content?.count).toBeGreaterThan(2);
    await call(source, 'POST', '/v0/process/run?wait=true');
    await eventually(async () =>
      expect(await printedBy([...where, ...SETTLED_ONCE])).toMatchObject({ code: 0, deviations: {} }),
    );
    expect(await system.endput("select from messages where state = 'deleted'")).toHaveLength(1);
    await Promise.all([consumer.stop(), source.stop()]);
  });
});

describe('the exit code is 2', () => {
  test.each([
    ['endput', ['--endput', 'postgres://postgres@127.0.0.1:1/x'], 'endput is not available'],
    ['the log', ['--attempt-log', 'postgres://postgres@127.0.0.1:1/x'], 'the attempt log is not available'],
    ['RabbitMQ', ['--rabbitmq', 'amqp://127.0.0.1:1'], 'RabbitMQ is not available'],
    ['its management API', ['--management', 'http://127.0.0.1:1'], "RabbitMQ's management API at"],
    ['a source', ['--source', 'system_9=postgres://postgres@127.0.0.1:1/x'], 'source system_9 is not available'],
  ])('without %s', async (_, more, sentence) => {
    const { code, stderr } = await runProcess([...where, ...more]);
    expect(stderr).toContain(sentence);
    expect(code).toBe(2);
  });

  test('with a database of another application', async () => {
    const empty = await createDatabase();
    try {
      const { code, stderr } = await runProcess([...where, '--endput', empty.url]);
      expect(stderr).toContain('endput cannot be read: relation');
      expect(code).toBe(2);
    } finally {
      await empty.drop();
    }
  });
});
