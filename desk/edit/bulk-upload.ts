// Stores what the lines of a changed export would do to their letters, so that an operation can apply it.
import { saveUploaded, type UploadedEdit } from '../../db/destination/dead-letters/corrections.ts';
import type { Scope } from '../../db/destination/dead-letters/scope.ts';
import type { Pool } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { createPacer } from '../../runtime/pacer.ts';
import type { StoredLetter } from '../letter.ts';
import { type EditedRow, readEditedRows } from '../store/edits.ts';
import { readLetters } from '../store/letters.ts';
import type { Uploaded } from './bulk.ts';
import { rulesFromExport } from './exported.ts';
import { valueIn } from './json-tree.ts';

export interface ExportedLine {
  messageId: string;
  /** The letter's cycle when it was exported. */
  cycle: number;
  /** A JSON object. */
  text: string;
}

export interface UploadCounts {
  changed: number;
  unchanged: number;
  /** The lines that name no letter of another program in the scope, or one whose content is gone. */
  unknown: number;
}

function askedBy({ cycle, text }: ExportedLine, letter: StoredLetter, row: EditedRow, kinds: Kinds): Uploaded {
  const kind = kinds.get(row.kind);
  if (!kind) return { refusal: 'the config of the web process lacks its kind' };
  // The line would undo that edit.
  if (row.editedIn !== null && row.editedIn >= cycle)
    return { refusal: 'it has been edited since its export. Export it again' };
  const body = valueIn({ text }, 'body');
  if (!body) return { refusal: 'its line lacks the field body' };
  return rulesFromExport(kind, letter, body.text, { source: row.source, hasDiedSince: row.cycle !== cycle });
}

export async function uploadLines(
  { pool, kinds, scope }: { pool: Pool; kinds: Kinds; scope: Scope },
  upload: string,
  lines: readonly ExportedLine[],
): Promise<UploadCounts> {
  const lineOf = new Map(lines.map((line) => [line.messageId, line]));
  const rows = await readEditedRows(pool, scope, [...lineOf.keys()]);
  const pace = createPacer();
  const edits: UploadedEdit[] = [];
  let unchanged = 0;
  for await (const batch of readLetters(pool, [...rows.keys()]))
    for (const letter of batch) {
      await pace();
      const { messageId } = letter;
      const [line, row] = [lineOf.get(messageId), rows.get(messageId)];
      if (!line || !row) continue;
      const asked = askedBy(line, letter, row, kinds);
      if ('rules' in asked && asked.rules.length === 0) unchanged += 1;
      else edits.push({ messageId, content: Buffer.from(JSON.stringify(asked)) });
    }
  await saveUploaded(pool, upload, edits);
  return { changed: edits.length, unchanged, unknown: lineOf.size - edits.length - unchanged };
}
