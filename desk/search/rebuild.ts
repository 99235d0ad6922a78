// Rebuilds the rows of `letter_fields` that are missing or outdated. A task does so in the background, and a request for the letters it needs.
import { conditionOf, type Selection } from '../../db/destination/dead-letters/selection.ts';
import { inTransaction, rowsOf } from '../../db/pool.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { DeskContext } from '../context.ts';
import { showingOf } from '../fields/mask.ts';
import { CONFIGURED_AT, writeFields } from '../store/fields.ts';
import { LETTER_BYTES, readLetters } from '../store/letters.ts';
import { type CurrentFields, IS_OUTDATED, readCurrentFields, readInBulk } from './current.ts';

/** A batch blocks the event loop and locks its letters, so it is small. It has at least one letter. */
const BATCH = { letters: 100, bytes: 512 * 1024 };

interface Outdated {
  id: string;
  kind: string;
  bytes: number;
}

function* batchesOf(letters: readonly Outdated[]): Generator<{ kind: string; ids: string[] }> {
  let batch: { kind: string; ids: string[]; bytes: number } | undefined;
  for (const { id, kind, bytes } of letters) {
    if (batch?.kind !== kind || batch.ids.length === BATCH.letters || batch.bytes + bytes > BATCH.bytes) {
      if (batch) yield batch;
      batch = { kind, ids: [], bytes: 0 };
    }
    batch.ids.push(id);
    batch.bytes += bytes;
  }
  if (batch) yield batch;
}

/** The lock keeps us from writing the fields of content that an edit or an erasure replaces meanwhile. Those handle the fields themselves. */
const LOCK =
  'select message_id as id from ingestion.letters where message_id = any ($1::uuid[]) order by 1 for share skip locked';

/** Rebuilds the fields of those letters that need it. It skips a letter that another transaction is changing. */
export async function rebuildFields(current: CurrentFields, messageIds: readonly string[]): Promise<void> {
  const { pool, kinds, signal } = current;
  if (messageIds.length === 0) return;
  const text = `
    select m.message_id as id, m.kind, (select ${LETTER_BYTES} from ingestion.letters l where l.message_id = m.message_id) as bytes
      from ingestion.messages m ${current.join} where m.message_id = any ($1::uuid[]) and ${IS_OUTDATED} order by 2, 1`;
  for (const { kind, ids } of batchesOf(await rowsOf<Outdated>(pool, text, [messageIds]))) {
    signal.throwIfAborted();
    await inTransaction(pool, async (client) => {
      const locked = (await rowsOf<{ id: string }>(client, LOCK, [ids])).map(({ id }) => id);
      for await (const letters of readLetters(client, locked))
        await writeFields(client, showingOf(kinds, kind), letters);
    });
  }
}

/** How many letters one step checks. */
const STEP = 1_000;
const FIRST_ID = '00000000-0000-0000-0000-000000000000';

/** Rebuilds among the letters after an ID, and resolves with the last ID, or undefined at the end. `isOurs` is a further condition. */
async function rebuildAfter(current: CurrentFields, after: string, isOurs: string, values: unknown[]) {
  const text = `
    with step as materialized (select message_id from ingestion.letters where message_id > $1 order by 1 limit ${STEP})
    select (select message_id from step order by 1 offset ${STEP - 1}) as last,
           array(select m.message_id::text from step join ingestion.messages m using (message_id) ${current.join}
                  where ${IS_OUTDATED} and ${isOurs}) as ids`;
  const [row] = await rowsOf<{ last: string | null; ids: string[] }>(current.pool, text, [after, ...values]);
  await rebuildFields(current, row?.ids ?? []);
  return row?.last ?? undefined;
}

/** A request reads the IDs of this many outdated letters at once. */
const IDS_AT_ONCE = 50_000;

/** Rebuilds the fields of the selected letters that need it. */
export async function rebuildSelectedFields(current: CurrentFields, selection: Selection): Promise<void> {
  const { sql, values } = conditionOf(selection, 2, ['m.message_id > $1', IS_OUTDATED]);
  const text = `select m.message_id as id from ingestion.messages m ${current.join} where ${sql} order by 1 limit ${IDS_AT_ONCE}`;
  for (let after: string | undefined = FIRST_ID; after !== undefined;) {
    const ids: string[] = (await readInBulk<{ id: string }>(current.pool, text, [after, ...values])).map(
      ({ id }) => id,
    );
    for (let start = 0; start < ids.length; start += STEP) await rebuildFields(current, ids.slice(start, start + STEP));
    after = ids[IDS_AT_ONCE - 1];
  }
}

/** Rebuilds the fields of all letters that need it. */
export async function rebuildAllFields(current: CurrentFields): Promise<void> {
  for (let after: string | undefined = FIRST_ID; after !== undefined;) {
    current.signal.throwIfAborted();
    after = await rebuildAfter(current, after, 'true', []);
  }
}

/** The task leaves the kinds of other configs alone, and also the rows of younger processes, so that two configs do not undo each other's work. */
const IS_OURS = `m.kind = any ($2::text[])
  and coalesce((select configured_at <= $3 from ingestion.letter_fields o where o.message_id = m.message_id), true)`;

/** In milliseconds. During a deploy, an older process may still write rows after we have checked all letters. */
const CHECK_AGAIN = 15 * 60_000;

/** Checks all letters when the consumer starts, and now and then afterward. */
export function fieldsTask({ pool, kinds, isConsuming }: Pick<DeskContext, 'pool' | 'kinds' | 'isConsuming'>): Task {
  let after: string | undefined;
  return {
    name: 'fields of letters',
    interval: 1_000,
    maxBackoff: 60_000,
    warning: 'the fields of letters could not be rebuilt, so filters and searches will be slower',
    async runOnce(signal) {
      if (!isConsuming()) return undefined;
      const began = performance.now();
      // A version cannot cover the code that `decode` calls, such as a schema, so we decode those letters again after each start.
      const current = await readCurrentFields({ pool, kinds, signal }, CONFIGURED_AT);
      const ours = current.names.filter((name) => kinds.get(name));
      after = await rebuildAfter(current, after ?? FIRST_ID, IS_OURS, [ours, CONFIGURED_AT]);
      // The task rests for as long as it has worked, so that reading and sending keep at least half of the process.
      return after === undefined ? { nextIn: CHECK_AGAIN } : { nextIn: performance.now() - began, hasMore: true };
    },
  };
}
