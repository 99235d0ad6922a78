import { randomUUID } from 'node:crypto';
import { rename, writeFile } from 'node:fs/promises';

/** The extension of a file that is still being written. */
export const UNFINISHED = '.unfinished';

/** Writes a file that other processes may read or write at the same time. They see the old contents or the new ones, never a part. */
export async function replaceFile(path: string, contents: string | Uint8Array, mode = 0o666): Promise<void> {
  const unfinished = `${path}.${randomUUID()}${UNFINISHED}`;
  await writeFile(unfinished, contents, { mode });
  await rename(unfinished, path);
}
