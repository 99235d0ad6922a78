import { createRowCheck } from './check.ts';
import { type StoredFile, UnreadableFileError } from './file.ts';
import { readRows, understand, type Understood, type FormatHints } from './understand.ts';

/** A file that is read in pieces of these sizes, in bytes, which are taken in turn. */
export function storedFile(content: Buffer | string, sizes: readonly number[] = [65_536]): StoredFile {
  const bytes = Buffer.from(content);
  return {
    bytes: bytes.length,
    head: bytes.subarray(0, 65_536),
    // oxlint-disable-next-line typescript/require-await -- as a stream would give them
    read: async function* () {
      for (let at = 0, turn = 0; at < bytes.length; turn += 1) {
        const size = sizes[turn % sizes.length] ?? bytes.length;
        yield bytes.subarray(at, at + size);
        at += size;
      }
    },
  };
}

/** The result of importing a row: an order as line, product, price and time, or `line: reason`. */
export type ReadRow = (string | number)[] | string;

/** Rejects with an `UnreadableFileError` if the file is refused. */
export async function readFile(
  content: Buffer | string,
  hints: Partial<FormatHints> = {},
  sizes?: readonly number[],
): Promise<{ rows: ReadRow[]; understood: Understood }> {
  const understood = await understand(storedFile(content, sizes), { columns: {}, ...hints });
  const check = createRowCheck(understood);
  const rows: ReadRow[] = [];
  for await (const some of readRows(understood)) {
    for (const row of some.map(check)) {
      if ('reason' in row) rows.push(`${row.line}: ${row.reason}`);
      else rows.push([row.line, row.product, row.price, ...(row.createdAt === undefined ? [] : [row.createdAt])]);
    }
  }
  return { rows, understood };
}

export const rowsOf = async (...request: Parameters<typeof readFile>): Promise<ReadRow[]> =>
  (await readFile(...request)).rows;

/** The rows, or why the file is refused. Any other error is a fault. */
export const rowsOrRefusal = (...request: Parameters<typeof readFile>): Promise<ReadRow[] | string> =>
  rowsOf(...request).catch((error: unknown) => {
    if (error instanceof UnreadableFileError) return error.message;
    throw error;
  });
