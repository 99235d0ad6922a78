import { Writable } from 'node:stream';
import { createWebClient } from './client.ts';
import { createTerminal, type Terminal } from './terminal.ts';

/** Runs the action of a command against the web process at `url`. Resolves with its exit code and its standard output. */
export async function runAction(
  url: string,
  action: (terminal: Terminal) => Promise<number>,
  json = false,
  env = {},
  onNotes?: (notes: string) => void,
) {
  const chunks: Buffer[] = [];
  const stdout = new Writable({
    write(chunk: Buffer, _, done) {
      chunks.push(chunk);
      done();
    },
  });
  const notes: unknown[] = [];
  const streams = { stdout, stderr: { write: (note: unknown) => notes.push(note) > 0 } };
  const code = await action({ ...createTerminal(createWebClient(env, url), { json }, streams), width: Infinity });
  onNotes?.(notes.join(''));
  return { code, text: Buffer.concat(chunks).toString() };
}
