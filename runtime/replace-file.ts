import { randomUUID } from 'node:crypto';
import { rename, writeFile } from 'node:fs/promises';

/** Writes a file that other processes may read or write at the same time. They see the old contents or the new ones, never a part. */
export async function replaceFile(path: string, contents: string | Uint8Array, mode = 0o666): Promise<void> {
  const unfinished = `${path}.${randomUUID()}`;
  await writeFile(unfinished, contents, { mode });
  await rename(unfinished, path);
}
