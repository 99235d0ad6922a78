import { randomUUID } from 'node:crypto';
import { rename, writeFile } from 'node:fs/promises';

/** The extension of a file that is still being written. */
export const UNFINISHED = '.unfinished';

/** Replaces a file atomically, even with concurrent writers. Readers see either the old or the new contents, never a partial write. */
export async function replaceFile(path: string, contents: string | Uint8Array, mode = 0o666): Promise<void> {
  const unfinished = `${path}.${randomUUID()}${UNFINISHED}`;
  await writeFile(unfinished, contents, { mode });
  await rename(unfinished, path);
}
