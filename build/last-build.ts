// Most commands of a clone build the programs first, which takes seconds. This record lets them skip that if no file has changed.
import { statSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { replaceFile } from '../runtime/replace-file.ts';

interface Build {
  inputs: string[];
  outputs: string[];
}

/** Unlike the time of modification, this also changes if an older file is copied or moved into place. */
const changedAt = (path: string): number => statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? Infinity;
const stampOf = ({ inputs, outputs }: Build): string => [...inputs, ...outputs].map(changedAt).join();

/** Resolves with the outputs of the last build if it had the same `key`, and its files are unchanged. Otherwise runs `build`. All paths are absolute. */
export async function unlessCurrent(record: string, key: string, build: () => Promise<Build>): Promise<string[]> {
  const last = await readFile(record, 'utf8')
    .then((text) => JSON.parse(text) as Build & { key: string; stamp: string })
    .catch(() => undefined);
  if (last?.key === key && last.stamp === stampOf(last)) return last.outputs;
  const began = Date.now();
  const built = await build();
  const stamp = stampOf(built);
  // The build may have missed an edit that was saved while it ran.
  if (built.inputs.every((path) => changedAt(path) < began))
    await mkdir(dirname(record), { recursive: true })
      .then(() => replaceFile(record, JSON.stringify({ ...built, key, stamp })))
      // Without the record, as in a read-only checkout, the next command builds again.
      .catch(() => undefined);
  return built.outputs;
}
