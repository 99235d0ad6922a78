/** Detects results that a benchmark did not write. It guards against mistakes, not against forgery. */
import { createHash } from 'node:crypto';

/** The checksums of results that were measured before benchmarks wrote one. Delete an entry when its benchmark has run again. */
const EARLIER: Record<string, string> = {
  'latest.json': 'c967121507214eb2',
  'latest-costs.json': 'b763e4da944772ef',
  'latest-keeping.json': '02ae382f823883e0',
  'latest-lookups.json': '6331c2e4f19899d3',
  'latest-scale.json': '227b92939efa474d',
  'latest-triggers.json': 'b46220e0adc6a348',
};

/** Includes the file name, so that a custom result cannot be copied over a published one. */
export const checksumOf = (file: string, content: object): string =>
  createHash('sha256')
    .update(JSON.stringify([file, content]))
    .digest('hex')
    .slice(0, 16);

/** Throws unless `text` is what a benchmark wrote to `file`. */
export function verifyChecksum(file: string, text: string): void {
  const { checksum = EARLIER[file], ...content } = JSON.parse(text) as { checksum?: string };
  if (checksum === checksumOf(file, content)) return;
  throw new Error(
    `bench/results/${file} has a wrong or missing checksum. Only a benchmark may write it: restore it with Git, or run its benchmark again.`,
  );
}
