// Runs each change of a message in each state, and compares the whole row.
import { randomUUID } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import type { KeptMessage, MessageState } from '../../../messages/message.ts';
import { rowsOf, type Pool } from '../../pool.ts';
import { readMessages } from './messages.ts';

export type Row = Record<string, unknown>;
export const STATES = ['waiting', 'stored', 'deleted', 'dead', 'discarded'] as const;
export const [OLD, NEW] = [randomUUID(), randomUUID()];
const PAST = '2020-01-01T00:00:00Z';
export const uuidOf = (hex: string) => hex.replace(/^(\w{8})(\w{4})(\w{4})(\w{4})/, '$1-$2-$3-$4-');

/** Nearly every column has a value, so that a transition cannot clear or keep one unnoticed. */
export const rowIn = (state: MessageState): Row => ({
  ...{ kind: 'old', source: 'old', state, cycle: 2, attempt: 3, revision: 7, deaths: 1, title: 'old', owner: 'old' },
  ...{ operation: OLD, request_hash: OLD, reused_as: OLD, version: 5, content: OLD, row_key: 'old', erased_cycle: 0 },
  ...{ lane: 'old', group_key: 'old', first_seen_at: PAST, changed_at: PAST, follows_failure: false, failures: 'old' },
  ...{ error_kind: 'transient', error_message: 'old', error_stack: 'old' },
  ...(state === 'waiting' && { due_at: PAST }),
  ...((state === 'dead' || state === 'discarded') && { died_at: PAST, reason: 'attempts_exhausted', cause_key: OLD }),
});

export async function insert(pool: Pool, row: Row): Promise<KeptMessage> {
  const id = randomUUID();
  await pool.query(
    `with m as (insert into messages select * from json_populate_record(null::messages, $1))
     insert into message_bodies (message_id, body, progress, kept_cycle) values ($2, 'old', '{}', $3)`,
    [{ ...row, message_id: id }, id, row.kept_cycle ?? row.cycle],
  );
  return (await readMessages(pool, [id])).get(id) ?? expect.unreachable();
}

/** Reads the whole row, its body, and the lanes that were notified. Times become `past`, `now` or `future`. */
export async function read(pool: Pool, id: string): Promise<Row | undefined> {
  const [row] = await rowsOf<Row>(
    pool,
    `select m.*, m.version::int, encode(b.body, 'escape') as body, b.progress,
            array(select lane from arrivals where message_id = $1) as notified
       from messages m left join message_bodies b using (message_id) where message_id = $1`,
    [id],
  );
  const when = (time: Date) => ['past', 'now', 'future'][1 + Math.sign(Math.round((+time - Date.now()) / 3_600_000))];
  return (
    row &&
    Object.fromEntries(Object.entries(row).map(([name, value]) => [name, value instanceof Date ? when(value) : value]))
  );
}

export interface Case {
  run: (message: KeptMessage) => Promise<unknown>;
  given?: Row;
  /** SQL that runs before the row is first read. `$1` is the ID. */
  setUp?: string;
  /** The columns that change, by the state before. Nothing may change in other states. */
  changes: Partial<Record<MessageState, Row>>;
  /** If another process makes one of these assignments after the message was read, nothing may change. */
  unless?: string[];
}
export const from = (states: readonly MessageState[], row: Row) =>
  Object.fromEntries(states.map((state) => [state, row]));

export const MOVED = ['cycle = 3', 'attempt = 4'];
export const REVISED = { revision: 8, changed_at: 'now' };
export const NOTIFIED = { notified: ['old'] };
export const NO_ERROR = {
  died_at: null,
  reason: null,
  error_kind: null,
  error_message: null,
  error_stack: null,
  cause_key: null,
};

export function testChanges(pool: Pool, cases: Record<string, Case>): void {
  describe.each(Object.entries(cases))('%s', (_name, { run, given, setUp, changes, unless = [] }) => {
    test.each(STATES)('changes exactly the expected columns of a %s message', async (state) => {
      for (const concurrent of [undefined, ...(changes[state] ? unless : [])]) {
        const message = await insert(pool, { ...rowIn(state), ...given });
        const id = message.messageId;
        if (setUp) await pool.query(setUp, [id]);
        if (concurrent) await pool.query(`update messages set ${concurrent} where message_id = $1`, [id]);
        const before = await read(pool, id);
        await run(message);
        expect(await read(pool, id), concurrent).toEqual(concurrent ? before : { ...before, ...changes[state] });
      }
    });
  });
}

const TABLE = String.raw`(only\s+)?(("?ingestion"?|\$\{\w+\})\.)?"?messages\b`;
/** Matches each statement that writes the table. */
export const WRITES = new RegExp(
  String.raw`\b((update|(insert|merge)\s+into|delete\s+from|truncate(\s+table)?|copy)\s+|copy\(\s*.)${TABLE}`,
  'gi',
);
