// Reads the letters that we could give back, with their content.
import type { Pool } from '../../db/pool.ts';
import type { StoredLetter } from '../letter.ts';
import { readLetters } from '../store/letters.ts';
import { type Held, readHeld } from '../store/returns.ts';

/** A kill can repeat one batch, so batches are small. */
const AT_ONCE = 100;

/** Keeps the order of the IDs, and skips the letters that we no longer hold. */
export async function* heldLetters(
  pool: Pool,
  ids: readonly string[],
): AsyncGenerator<(Held & { letter: StoredLetter })[]> {
  for (let start = 0; start < ids.length; start += AT_ONCE) {
    // An edit changes the position, so we read that first. Content that is newer than its position is then never published.
    const rows = await readHeld(pool, ids.slice(start, start + AT_ONCE));
    const positions = new Map(rows.map((row) => [row.messageId, row]));
    for await (const letters of readLetters(pool, [...positions.keys()]))
      yield letters.flatMap((letter) => {
        const held = positions.get(letter.messageId);
        return held ? { ...held, letter } : [];
      });
  }
}
