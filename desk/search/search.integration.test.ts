import { pino } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { dropLetterContent } from '../../db/destination/dead-letters/letter-content.ts';
import { createWebPool } from '../../db/destination/pool.ts';
import { inTransaction, rowsOf } from '../../db/pool.ts';
import { deadLettersOf } from '../../index.ts';
import { wantedOf } from '../../messages/fields/search.ts';
import { readWhere } from '../../messages/fields/where.ts';
import { type AnyKind, kindsOf } from '../../messages/message-kind.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { explainLetters } from '../explain/letters.ts';
import { writeFields } from '../store/fields.ts';
import { insertLetter, type LetterParts } from '../store/letters.fixture.ts';
import { fieldsTask } from './rebuild.ts';
import { searchSelection, searchWholeSelection } from './search.ts';

const PLAIN = deadLettersOf('billing.dlq');
const HIDING = deadLettersOf('billing.dlq', { hide: ['email'] });
const ADA = '{"email":"ada@example.com","currency":"CHF"}';
const { signal } = new AbortController();

/** Inserts copies of the letter `$1`, each a second older than the one before. */
const COPY = `
  with copies as (select gen_random_uuid() as id, n from generate_series(1, $2::int) n), message as (
    insert into ingestion.messages (message_id, kind, source, state, attempt, died_at, reason, error_kind, error_message, cause_key, died_in, died_of)
    select id, kind, source, state, attempt, died_at - n * interval '1 s', reason, error_kind, error_message, cause_key, died_in, died_of
      from copies, ingestion.messages where message_id = $1)
  insert into ingestion.letters (message_id, virtual_host, body_hash, death_hash, read_from, returns_to, route, properties, body)
  select id, virtual_host, body_hash, id, read_from, returns_to, route, properties, body from copies, ingestion.letters where message_id = $1`;

const INSERT_JOB = `
  with job as (
    insert into ingestion.messages (message_id, kind, source, state, attempt, died_at, reason, error_kind, error_message, cause_key)
    values (gen_random_uuid(), 'mail', 'app', 'dead', 1, $2, 'attempts_exhausted', 'transient', 'rejected', gen_random_uuid()) returning message_id)
  insert into ingestion.message_bodies (message_id, body) select message_id, $1 from job returning message_id as id`;

async function setUp() {
  const { url, drop } = await createEndput();
  const pool = createWebPool(url, { name: 'test', logger: pino({ level: 'silent' }) });
  onTestFinished(() => pool.end().then(drop));
  let time = Date.now();
  return {
    pool,
    /** Adds a letter that is newer than all before it. Without `writtenBy`, it has no stored fields, as after an upgrade. */
    add: async (parts: LetterParts & { error?: string }, writtenBy?: AnyKind): Promise<string> => {
      const letter = await insertLetter(pool, PLAIN, { ...parts, diedAt: new Date((time += 1)) });
      if (writtenBy) await writeFields(pool, writtenBy, [letter]);
      return letter.messageId;
    },
    addJob: async (data: object): Promise<string | undefined> => {
      const values = [Buffer.from(JSON.stringify({ data })), new Date((time += 1))];
      return (await rowsOf<{ id: string }>(pool, INSERT_JOB, values))[0]?.id;
    },
    /** Resolves with the IDs of the matches, newest first, and with 'unread' in the place of each letter that might match. */
    find: async (kind: AnyKind, { where = [], q }: { where?: string[]; q?: string }): Promise<string[]> => {
      const kinds = kindsOf(kind);
      const search = { kinds, where: where.map(readWhere), wanted: q ? wantedOf(q) : undefined, readsData: true };
      const findWith = async (run: typeof searchWholeSelection) => {
        const found: string[] = [];
        for await (const hit of run({ pool, kinds, signal }, { scope: null }, search))
          found.push(hit.isUnread ? 'unread' : hit.messageId);
        return found;
      };
      // The search without an order comes first, so that it also meets the outdated fields.
      const inAnyOrder = await findWith(searchWholeSelection);
      const found = await findWith(searchSelection);
      expect(inAnyOrder.sort()).toEqual(found.toSorted());
      return found;
    },
    runTask: async (kind: AnyKind): Promise<void> => {
      const task = fieldsTask({ pool, kinds: kindsOf(kind), isConsuming: () => true });
      while ((await task.runOnce(signal))?.hasMore);
    },
    storedLines: async () =>
      (await rowsOf<{ lines: string }>(pool, 'select lines from ingestion.letter_fields')).map(({ lines }) => lines),
  };
}

describe('a search', () => {
  test('decodes no body whose fields are current', async () => {
    const { add, find } = await setUp();
    const decode = vi.fn(() => ({ degrees: 42 }));
    const kind = deadLettersOf('billing.dlq', { decode });
    const id = await add({}, kind);
    decode.mockClear();
    expect([await find(kind, { where: ['body.degrees>41'] }), await find(kind, { q: '42' })]).toEqual([[id], [id]]);
    expect(decode).not.toHaveBeenCalled();
  });

  test('finds letters and jobs in the order of their deaths', async () => {
    const { add, addJob, find } = await setUp();
    const ids = [await add({ body: ADA }, PLAIN), await addJob({ currency: 'CHF' }), await add({ body: ADA })];
    await addJob({ currency: 'EUR' });
    expect(await find(PLAIN, { where: ['body.currency=CHF'] })).toEqual(ids.toReversed());
    expect(await find(PLAIN, { q: 'chf' })).toEqual(ids.toReversed());
  });

  test('finds the words of an error, even if the body is binary', async () => {
    const { add, find } = await setUp();
    const body = Buffer.from([8, 1, 0xff]);
    const id = await add({ body, error: 'ÜBERWEISUNG failed' }, PLAIN);
    await add({ body }, PLAIN);
    expect(await find(PLAIN, { q: 'überweisung' })).toEqual(['unread', id]);
  });

  test.each([
    ...['currency CHF', 'currency=chf', 'price.currency:CHF', '"currency":"CHF"', '"currency": "CHF",'],
    '{"price":{"amount":12.5,"currency":"CHF"}}',
  ])('finds a field with its value in letters and jobs, given %s', async (q) => {
    const { add, addJob, find } = await setUp();
    const price = { amount: 12.5, currency: 'CHF' };
    const ids = [await add({ body: JSON.stringify({ price }) }, PLAIN), await addJob({ price })];
    const other = { price: { amount: 12.5, currency: 'EUR' }, note: 'was CHF' };
    await add({ body: JSON.stringify(other) }, PLAIN);
    await addJob(other);
    expect(await find(PLAIN, { q })).toEqual(ids.toReversed());
  });

  test('does not match the name of a field alone', async () => {
    const { add, find } = await setUp();
    await add({ body: ADA }, PLAIN);
    expect(await find(PLAIN, { q: 'currency' })).toEqual([]);
  });

  test('finds words that are spread over the queue, the error and the body', async () => {
    const { add, find } = await setUp();
    const id = await add({ body: ADA, error: 'the Ledger is down' }, PLAIN);
    await add({ body: ADA, error: 'timeout' }, PLAIN);
    await add({ body: '{"currency":"EUR"}', error: 'the Ledger is down' }, PLAIN);
    expect(await find(PLAIN, { q: 'billing ledger CHF' })).toEqual([id]);
  });

  test('does not confirm the value of a hidden field', async () => {
    const { add, find } = await setUp();
    await add({ body: ADA }, HIDING);
    expect(await find(HIDING, { q: '"email":"ada@example.com"' })).toEqual([]);
  });

  test.each([searchSelection, searchWholeSelection])(
    'cancels its statement once its client has gone: %o',
    async (run) => {
      const { pool, add } = await setUp();
      await add({ body: ADA }, PLAIN);
      const [kinds, gone] = [kindsOf(PLAIN), new AbortController()];
      const search = { kinds, where: [readWhere('body.currency=CHF')], readsData: true };
      await inTransaction(pool, async (client) => {
        await client.query('lock table ingestion.letter_fields');
        const first = run({ pool, kinds, signal: gone.signal }, { scope: null }, search).next();
        const waiting = `select from pg_stat_activity where datname = current_database() and wait_event = 'relation'`;
        await eventually(async () => expect(await rowsOf(pool, waiting)).toHaveLength(1));
        gone.abort();
        await expect(first).rejects.toMatchObject({ code: '57014' });
      });
    },
  );

  test('goes on after the letters of its first statement', async () => {
    const { pool, add, find } = await setUp();
    await pool.query(COPY, [await add({ body: ADA }), 2_100]);
    expect(new Set(await find(PLAIN, { where: ['body.currency=CHF'] })).size).toBe(2_101);
  });

  test('neither finds nor counts a letter whose content is gone', async () => {
    const { pool, add, find } = await setUp();
    const id = await add({ body: ADA }, PLAIN);
    await inTransaction(pool, (client) => dropLetterContent(client, [id]));
    expect([await find(PLAIN, { where: ['body.currency!=EUR'] }), await find(PLAIN, { q: 'chf' })]).toEqual([[], []]);
  });

  test('does not match a value that was stored before it was hidden', async () => {
    const { add, find, storedLines } = await setUp();
    const id = await add({ body: ADA }, PLAIN);
    expect(await find(HIDING, { q: 'ada@example' })).toEqual([]);
    for (const condition of ['body.email~ada', 'body.email!=x', 'body.other.email:missing'])
      expect(await find(HIDING, { where: [condition] })).toEqual([]);
    expect(await find(HIDING, { where: ['body.currency=CHF'] })).toEqual([id]);
    expect((await storedLines()).join()).not.toContain('ada');
  });

  test('uses a new decode function on the letters that were stored before', async () => {
    const { add, find } = await setUp();
    const id = await add({}, deadLettersOf('billing.dlq', { decode: () => ({ version: 1 }) }));
    const kind = deadLettersOf('billing.dlq', { decode: () => ({ version: 2 }) });
    expect(await find(kind, { where: ['body.version=2'] })).toEqual([id]);
  });

  test('counts an outdated letter as unread while another transaction is changing it', async () => {
    const { pool, add, find, storedLines } = await setUp();
    const id = await add({ body: ADA });
    await inTransaction(pool, async (client) => {
      await dropLetterContent(client, [id]);
      expect(await find(PLAIN, { where: ['body.currency=CHF'] })).toEqual(['unread']);
    });
    expect(await storedLines()).toEqual([]);
  });
});

describe('the task', () => {
  test('writes the fields of all letters that have none', async () => {
    const { pool, add, runTask, storedLines } = await setUp();
    await pool.query(COPY, [await add({ body: ADA }), 1_100]);
    await runTask(PLAIN);
    expect(await storedLines()).toHaveLength(1_101);
  });

  test('removes a newly hidden value from the stored fields', async () => {
    const { add, runTask, storedLines } = await setUp();
    await add({ body: ADA }, PLAIN);
    await runTask(HIDING);
    expect(await storedLines()).toEqual([expect.stringMatching(/^(?!.*ada).*CHF/s)]);
  });

  test('decodes the letters of an earlier process again, because the code behind decode may have changed', async () => {
    const { pool, add, find, runTask } = await setUp();
    let schema = 1;
    const kind = deadLettersOf('billing.dlq', { decode: () => ({ schema }) });
    const id = await add({}, kind);
    await pool.query(`update ingestion.letter_fields set configured_at = configured_at - interval '1 s'`);
    schema = 2;
    await runTask(kind);
    expect(await find(kind, { where: ['body.schema=2'] })).toEqual([id]);
  });

  test('leaves the rows of a process that was started later', async () => {
    const { pool, add, runTask, storedLines } = await setUp();
    await add({ body: ADA }, HIDING);
    await pool.query(`update ingestion.letter_fields set configured_at = configured_at + interval '1 s'`);
    await runTask(PLAIN);
    expect(await storedLines()).toEqual([expect.not.stringContaining('ada')]);
  });

  test('leaves the letters of a kind that its config lacks', async () => {
    const { add, runTask, storedLines } = await setUp();
    await add({ body: ADA });
    await runTask(deadLettersOf('other.dlq'));
    expect(await storedLines()).toEqual([]);
  });
});

describe('an explanation', () => {
  const shared = (field: string, value: string) => ({ field, operator: '=', value });

  test('counts all letters and jobs, also those outside its sample that have no fields yet', async () => {
    const { pool, add, addJob } = await setUp();
    await pool.query(COPY, [await add({ body: ADA }), 3_099]);
    await add({ body: Buffer.from([8, 1, 0xff]) }, PLAIN);
    await addJob({ currency: 'CHF' });
    const found = await explainLetters({ scope: null }, false, { pool, kinds: kindsOf(PLAIN), signal });
    expect(found).toMatchObject({ letters: 3_102, unread: 1, isEstimate: false });
    expect(found.shared).toContainEqual(shared('body.currency', 'CHF'));
  });

  test('shows no value that was stored before it was hidden', async () => {
    const { add, pool } = await setUp();
    for (let n = 0; n < 3; n += 1) await add({ body: ADA }, PLAIN);
    const found = await explainLetters({ scope: null }, false, { pool, kinds: kindsOf(HIDING), signal });
    expect(found.shared).toEqual([shared('body.currency', 'CHF'), shared('key', 'billing.dlq')]);
  });
});
