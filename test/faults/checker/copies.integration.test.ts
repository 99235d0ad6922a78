import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { rowMessageId } from '../../../tables/read/outgoing.ts';
import { planAttach } from '../../../tables/capture/attach.ts';
import { runPlan } from '../../../tables/capture/steps.ts';
import { createDatabase, createEndput, queryOnce } from '../../harness/databases.ts';
import { compareCopy, type Copied } from './copies.ts';
import type { Deviation } from './deviation.ts';

const TABLE = '"Shop".bookings';

/** Nine bookings, and their copy in a table with another type and fewer columns. */
async function copyBookings(lastTotal = 9.5) {
  const [source, endput] = [await createDatabase(), await createEndput()];
  onTestFinished(() => source.drop());
  onTestFinished(() => endput.drop());
  const rows = `select n, n + 0.5, '2026-12-01 10:00+00' from generate_series(1, 9) n`;
  await queryOnce(
    source.url,
    `create schema "Shop"; create table ${TABLE} (id bigint primary key, total numeric, at timestamptz, note text);
     insert into ${TABLE} ${rows}; update ${TABLE} set total = ${lastTotal} where id = 9`,
  );
  await queryOnce(
    endput.url,
    `create domain amount as numeric(14, 2); create table bookings (id bigint, total amount, at timestamptz); insert into bookings ${rows}`,
  );
  const client = new pg.Client(source.url);
  await client.connect();
  await runPlan(client, await planAttach(client, [TABLE])).finally(() => client.end());
  const [attached] = await queryOnce<{ namespace: string }>(
    source.url,
    'select namespace from ingestion.attached_tables',
  );
  return {
    inSource: (sql: string) => queryOnce(source.url, sql),
    inEndput: (sql: string) => queryOnce(endput.url, sql),
    addMessage: (id: string, state: 'dead' | 'deleted', namespace = attached?.namespace ?? '') =>
      queryOnce(
        endput.url,
        `insert into ingestion.messages (message_id, kind, source, state, row_key, died_at, reason)
         values ($1, 'bookings', 'billing', $2, $3, $4, $5)`,
        [
          rowMessageId(namespace, [id]),
          state,
          JSON.stringify({ id }),
          ...(state === 'dead' ? [new Date(), 'invalid_message'] : [null, null]),
        ],
      ),
    namespace: attached?.namespace ?? '',
    look: async (options: Partial<Copied> = {}, rows = 9) => {
      const found: Deviation[] = [];
      const copied: Copied = {
        table: TABLE,
        target: 'bookings',
        url: source.url,
        deletes: 'keep',
        ignored: [],
        ...options,
      };
      expect(await compareCopy(copied, endput.url, (deviation) => found.push(deviation))).toBe(rows);
      return found;
    },
  };
}

test('copied rows are compared with their source, except for unpublished ones', async () => {
  const { inSource, inEndput, look } = await copyBookings();
  expect(await look()).toEqual([]);
  await inSource(`update ${TABLE} set total = 7 where id = 1`);
  await inEndput(
    'update bookings set total = 0 where id = 2; delete from bookings where id = 3; insert into bookings values (4), (10)',
  );
  expect(await look()).toMatchObject([
    { kind: 'wrong_content', about: `${TABLE} ["2"]`, detail: 'total is "0.00", its row says "2.50"' },
    { kind: 'lost', about: `${TABLE} ["3"]` },
    { kind: 'doubled', about: `${TABLE} ["4"]` },
    { kind: 'no_source', about: `${TABLE} ["10"]` },
  ]);
  expect(await look({ ignored: ['total'] })).toHaveLength(3);
});

test('a value that does not fit into the destination has to be a dead letter', async () => {
  const { addMessage, look } = await copyBookings(1e15);
  expect(await look()).toMatchObject([{ kind: 'wrong_content', about: `${TABLE} ["9"]` }]);
  await addMessage('9', 'dead');
  expect(await look()).toEqual([]);
});

test('a surplus row is accepted only if it was deleted from this table, and deleted rows are kept', async () => {
  const { inEndput, addMessage, look } = await copyBookings();
  await inEndput('insert into bookings values (10)');
  await addMessage('10', 'deleted', 'another table');
  expect(await look()).toMatchObject([{ kind: 'no_source' }]);
  await addMessage('10', 'deleted');
  expect(await look()).toEqual([]);
  expect(await look({ deletes: 'follow' })).toMatchObject([{ kind: 'no_source' }]);
});

test('a row outside the filter counts as deleted, under the message ID of the kind of the copy', async () => {
  const { inSource, addMessage, namespace, look } = await copyBookings();
  const targets = ['', 'bookings'].map((slot) => ({ slot, kind: slot || 'search', digest: 'a' }));
  await inSource(`update ingestion.attached_tables set targets = '${JSON.stringify(targets)}'`);
  const filtered = { where: 'id <> 4', kind: 'bookings' };
  await addMessage('4', 'deleted');
  expect(await look(filtered, 8)).toMatchObject([{ kind: 'no_source', about: `${TABLE} ["4"]` }]);
  await addMessage('4', 'deleted', `${namespace}/bookings`);
  expect(await look(filtered, 8)).toEqual([]);
});
