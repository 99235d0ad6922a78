import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { mongo, onMongo } from '../../../db/attempt-log/stores.fixture.ts';
import { queryOnce } from '../../harness/databases.ts';
import type { DeviationKind } from './deviation.ts';
import { keepTables, plantInQueue, type QueuedLetter } from './planting.fixture.ts';
import { printedBy } from './program.fixture.ts';
import {
  createPublishedSystem,
  doTheWork,
  NEGATIVE,
  POSITIVE,
  REFUSED,
  SETTLED_ONCE,
  untilNoConsumers,
  whereabouts,
  type PublishedSystem,
} from './system.fixture.ts';

let system: PublishedSystem;
let look: (...more: string[]) => ReturnType<typeof printedBy>;
let urls: Record<'source' | 'endput' | 'log' | 'broker', string>;
/** Reverts the planted fault. */
let undo: () => Promise<unknown> = () => Promise.resolve();
const restores: Partial<Record<string, () => Promise<unknown>>> = {};
beforeAll(async () => {
  system = await createPublishedSystem();
  const { sources, endput, attemptLog: log, rabbitmq: broker } = system.urls;
  urls = { source: sources[0] ?? '', endput, log, broker };
  const where = whereabouts(system);
  look = (...more) => printedBy([...where, ...SETTLED_ONCE, ...more]);
  await doTheWork(system);
  await untilNoConsumers(system);
  await expectBalance();
  restores.source = await keepTables(urls.source, ['orders']);
  restores.endput = await keepTables(endput, [
    'messages',
    'message_bodies',
    'orders',
    'acts',
    'totals',
    'totals_changes',
  ]);
  restores.log = await keepTables(log, ['ingestion_log.attempts']);
  // Allows duplicate records.
  await queryOnce(log, 'alter table ingestion_log.attempts drop constraint attempts_pkey');
});
afterEach(() => undo());
afterAll(() => system.stop());

async function expectBalance(): Promise<void> {
  expect(await look()).toMatchObject({ deviations: {}, code: 0 });
}

/** Expects exactly these kinds of deviations, all about one message. */
async function expectFound(about: string | undefined, kinds: DeviationKind[], ...more: string[]): Promise<void> {
  const { code, deviations } = await look(...more);
  expect(code).toBe(1);
  expect(Object.keys(deviations).sort()).toEqual([...kinds].sort());
  const accused = Object.entries(deviations).flatMap(([kind, { first }]) => (kind === 'wrong_total' ? [] : first));
  expect(accused.filter((one) => one.about !== about)).toEqual([]);
}

/** SQL that changes or deletes one row and returns its message ID. */
const one = (table: string, which = 'true') =>
  `ctid = (select ctid from ${table} where ${which} limit 1) returning message_id`;
const remove = (table: string, which?: string) => `delete from ${table} where ${one(table, which)}`;
const change = (table: string, to: string, which?: string) => `update ${table} set ${to} where ${one(table, which)}`;
const STORED = "state = 'stored'";
const DEAD = "state = 'dead' and cycle = 0 and reason = 'attempts_exhausted'";
const THE_DEAD = `message_id = (select message_id from messages where ${DEAD} limit 1)`;
const recordWith = (path: string, value: string) =>
  `document = jsonb_set(document::jsonb, '{${path}}', '${value}')::json`;
const outcome = (is: string) => `document ->> 'outcome' = '${is}'`;
const RETRIED = `attempt = 2 and ${outcome('retrying')}`;
const REDRIVEN = 'message_id in (select message_id from ingestion_log.attempts where cycle = 1 and attempt = 5)';

const IN_ENDPUT: [string, string, DeviationKind[]][] = [
  ['a missing order', remove('orders'), ['lost', 'wrong_total']],
  ['a missing message of a stored order', remove('messages', STORED), ['lost', 'wrong_total']],
  ['a missing dead letter', remove('messages', DEAD), ['lost', 'wrong_total', 'dead_letter_of_nothing']],
  [
    'an order for a dead letter',
    `insert into orders select message_id, source, 1, 'x', 1, true, now() from messages where ${THE_DEAD} returning message_id`,
    ['doubled', 'wrong_content', 'wrong_total'],
  ],
  [
    'an order that is stored again under another ID',
    `insert into orders select gen_random_uuid(), system, source_id, product, price, security_check, created_at
       from orders limit 1 returning message_id`,
    ['lost', 'no_source', 'wrong_total'],
  ],
  ['a wrong product', change('orders', "product = product || '!'"), ['wrong_content']],
  ['a wrong price', change('orders', 'price = price + 0.01'), ['wrong_content', 'wrong_total']],
  ['a wrong time', change('orders', "created_at = created_at + interval '1 us'"), ['wrong_content']],
  ['a wrong security check', change('orders', 'security_check = not security_check'), ['wrong_content']],
  ['a wrong source ID', change('orders', 'source_id = source_id + 1000'), ['wrong_content']],
  ['a wrong system', change('orders', "system = 'other'"), ['wrong_content', 'wrong_total']],
  [
    'a wrong number of attempts',
    change('messages', 'attempt = 1', `${STORED} and attempt = 2`),
    ['wrong_attempt', 'attempt_too_high', 'attempt_differs'],
  ],
  [
    'a dead letter with a wrong reason',
    change('messages', "reason = 'invalid_message'", DEAD),
    ['wrong_outcome', 'dead_letter_differs'],
  ],
  [
    'a dead letter that waits',
    change('messages', "state = 'waiting', due_at = now(), died_at = null", DEAD),
    ['under_way', 'wrong_attempt', 'wrong_total', 'attempt_differs', 'dead_letter_of_nothing'],
  ],
  ['a crash count of a stored message', change('messages', 'deaths = 2', STORED), ['deaths_left']],
  ['a wrong body', change('message_bodies', "body = '{}'", THE_DEAD), ['wrong_content', 'dead_letter_differs']],
  [
    'a missing redrive',
    remove('acts', "operation in (select id from operations where act = 'redrive')"),
    ['wrong_attempt', 'attempt_too_high', 'dead_letter_of_nothing'],
  ],
  [
    'a wrong total',
    `insert into totals_changes (kind, source, state, messages) values ('order', 'system_1', 'dead', 1)`,
    ['wrong_total'],
  ],
];

const IN_LOG: [string, string, DeviationKind[]][] = [
  [
    'no record of the only attempt',
    remove('ingestion_log.attempts', `attempt = 1 and ${outcome('succeeded')}`),
    ['attempt_missing'],
  ],
  [
    'no record of the first attempt',
    remove('ingestion_log.attempts', `attempt = 1 and ${outcome('retrying')}`),
    ['attempt_missing'],
  ],
  ['no record of an attempt between others', remove('ingestion_log.attempts', 'attempt = 3'), ['attempt_missing']],
  ['no record of the last attempt', remove('ingestion_log.attempts', outcome('dead')), ['attempt_missing']],
  [
    'no record of the last attempt before a redrive',
    remove('ingestion_log.attempts', `attempt = 5 and cycle = 0 and ${REDRIVEN}`),
    ['attempt_missing'],
  ],
  [
    'no record of the first attempt after a redrive',
    remove('ingestion_log.attempts', 'attempt = 1 and cycle = 1'),
    ['attempt_missing'],
  ],
  [
    'a duplicate record',
    `insert into ingestion_log.attempts select * from ingestion_log.attempts limit 1 returning message_id`,
    ['attempt_doubled'],
  ],
  [
    'a record with a higher attempt',
    change(
      'ingestion_log.attempts',
      `attempt = 6, ${recordWith('processing,processing_attempts', '6')}`,
      'attempt = 5',
    ),
    ['attempt_missing', 'attempt_too_high'],
  ],
  [
    'a record of an unknown message',
    `insert into ingestion_log.attempts select gen_random_uuid(), 0, 1, now(), '{}' returning message_id`,
    ['attempt_differs', 'attempt_of_nothing'],
  ],
  [
    'a record that contradicts its key',
    change('ingestion_log.attempts', recordWith('processing,processing_attempts', '1'), RETRIED),
    ['attempt_differs'],
  ],
  [
    'a record with a wrong processing_times',
    change('ingestion_log.attempts', recordWith('processing,processing_times', '77'), RETRIED),
    ['attempt_differs'],
  ],
  [
    'a record with a wrong outcome',
    change('ingestion_log.attempts', recordWith('outcome', '"dead"'), RETRIED),
    ['attempt_differs'],
  ],
];

test('the books include the actions of operators', async () => {
  const { sources, attempts } = await look();
  const sum = (place: 'stored' | 'dead' | 'discarded') =>
    Object.values(sources).reduce((all, one) => all + one[place], 0);
  expect([sum('stored'), sum('dead'), sum('discarded')]).toEqual([2 * POSITIVE + 1, 2 * (NEGATIVE + REFUSED) - 2, 1]);
  expect(attempts).toMatchObject({ 6: 1, 10: 2 });
});

async function expectFoundIn(store: 'endput' | 'log', sql: string, kinds: DeviationKind[]): Promise<void> {
  undo = restores[store] ?? undo;
  const [planted] = await queryOnce<{ message_id: string }>(urls[store], sql);
  await expectFound(planted?.message_id, kinds);
}

describe('a planted fault is found:', () => {
  test.each(IN_ENDPUT)('in endput, %s', (_, sql, kinds) => expectFoundIn('endput', sql, kinds));

  test.each(IN_LOG)('in the attempt log, %s', (_, sql, kinds) => expectFoundIn('log', sql, kinds));

  test('an order whose source row was deleted', async () => {
    undo = restores.source ?? undo;
    const [order] = await queryOnce<{ message_id: string; source_id: string }>(
      urls.endput,
      'select message_id, source_id from orders where system = $1 limit 1',
      [system.systemName(0)],
    );
    await queryOnce(urls.source, `delete from orders where id = ${order?.source_id ?? 0}`);
    await expectFound(order?.message_id, ['no_source']);
  });

  test.each<[string, (letter: QueuedLetter) => QueuedLetter[], DeviationKind[]]>([
    ['a missing dead letter', () => [], ['dead_letter_not_in_queue']],
    ['a wrong reason', withHeaders({ 'dead-letter-reason': 'consumer_crashed' }), ['dead_letter_differs']],
    ['a wrong body', (letter) => [{ ...letter, content: Buffer.from('{}') }], ['dead_letter_differs']],
    ['a wrong attempt', withHeaders({ attempt: 9 }), ['dead_letter_not_in_queue', 'dead_letter_of_nothing']],
  ])('in dlq_queue, %s', async (_, change, kinds) => {
    const [letter] = await queryOnce<{ message_id: string }>(
      urls.endput,
      `select message_id from messages where ${DEAD}`,
    );
    undo = await plantInQueue(urls.broker, letter?.message_id ?? '', change);
    await expectFound(letter?.message_id, kinds);
  });
});

function withHeaders(headers: object): (letter: QueuedLetter) => QueuedLetter[] {
  return (letter) => [{ ...letter, headers: { ...letter.headers, ...headers } }];
}

describe.skipIf(mongo.skipped)(`with the attempt log in ${mongo.title}`, () => {
  interface Attempt {
    _id: string;
    message_id: string;
  }
  let database: { url: string; drop: () => Promise<void> };
  beforeAll(async () => {
    database = await mongo.createDatabase();
    const rows = await queryOnce<{ key: string; processed_at: Date; document: Attempt }>(
      urls.log,
      `select concat_ws(':', message_id, cycle, attempt) as key, processed_at, document from ingestion_log.attempts`,
    );
    const records = rows.map(({ key, processed_at, document }) => ({ ...document, _id: key, processed_at }));
    await onMongo(database.url, (db) => db.collection<Attempt>('message').insertMany(records));
  });
  afterAll(() => database.drop());

  test('the books balance, and duplicate and missing records are found', async () => {
    const inMongo = ['--attempt-log', database.url];
    expect(await look(...inMongo)).toMatchObject({ code: 0, deviations: {}, expired: 0 });
    const record = await onMongo(database.url, async (db) => {
      const found = await db.collection<Attempt>('message').findOne({});
      if (found) await db.collection<Attempt>('message').insertOne({ ...found, _id: 'double' });
      return found;
    });
    await expectFound(record?.message_id, ['attempt_doubled', 'attempt_differs'], ...inMongo);
    await onMongo(database.url, (db) => db.collection('message').deleteMany({ message_id: record?.message_id }));
    await expectFound(record?.message_id, ['attempt_missing'], ...inMongo);
  });
});

test('after reverting all faults, the books balance again', expectBalance);
