// Writes the table `letter_fields`, on which filters, searches and explanations run.
import { createHash } from 'node:crypto';
import { bulkOf } from '../../db/bulk.ts';
import type { Database } from '../../db/pool.ts';
import { FORMAT, type Lines, linesOf } from '../fields/lines.ts';
import type { Showing } from '../fields/mask.ts';
import { viewOfLetter } from '../fields/view.ts';
import type { StoredLetter } from '../letter.ts';

/** A process reads its config when it starts, so the younger of two processes has the newer one. */
export const CONFIGURED_AT = new Date(performance.timeOrigin);

/** Covers everything that decides a letter's lines. We can only see the source of `decode`, and not the code that it calls. */
export const versionOf = ({ hide, sendsBack }: Showing): number =>
  createHash('sha256')
    .update(JSON.stringify([FORMAT, hide?.toSorted(), sendsBack?.decode?.toString()]))
    .digest()
    .readInt32BE();

const ROWS = bulkOf<[messageId: string, row: Lines]>({
  message_id: ['uuid', ([messageId]) => messageId],
  has_paths: ['int4', ([, { hasPaths }]) => Number(hasPaths)],
  is_complete: ['int4', ([, { isComplete }]) => Number(isComplete)],
  lines: ['text', ([, { lines }]) => lines ?? undefined],
});

const WRITE = `
  insert into ingestion.letter_fields (configured_at, version, ${ROWS.names})
  select $1, $2, message_id, has_paths::boolean, is_complete::boolean, lines from ${ROWS.unnest(3)}
      on conflict (message_id) do update
     set (configured_at, version, has_paths, is_complete, lines) =
         (excluded.configured_at, excluded.version, excluded.has_paths, excluded.is_complete, excluded.lines)`;

/** A small compressed body can have large lines, so a batch of letters may need several statements. */
const BYTES_AT_ONCE = 4 * 1024 * 1024;

/** Adds or replaces the fields of letters. Call it in the transaction that has written or locked their rows in `letters`. */
export async function writeFields(client: Database, kind: Showing, letters: readonly StoredLetter[]): Promise<void> {
  const batch = new Map<string, Lines>();
  let bytes = 0;
  async function flush(): Promise<void> {
    const values = [CONFIGURED_AT, versionOf(kind), ...ROWS.values([...batch])];
    await client.query({ name: 'write_letter_fields', text: WRITE, values });
    batch.clear();
    bytes = 0;
  }
  for (const letter of letters) {
    const row = linesOf(viewOfLetter(kind, letter));
    batch.set(letter.messageId, row);
    bytes += row.lines?.length ?? 0;
    if (bytes >= BYTES_AT_ONCE) await flush();
  }
  if (batch.size > 0) await flush();
}
