import { createHash } from 'node:crypto';
import { type FileHandle, mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CodedError } from '../../../runtime/errors.ts';
import type { Note } from './notes.ts';

/** A fully uploaded file that can be read repeatedly. */
export interface StoredFile {
  bytes: number;
  /** The first 64 KiB. */
  head: Buffer;
  read: () => AsyncIterable<Buffer>;
}

/** A query parameter that the client has to add, and its possible values. */
export interface Question {
  parameter: string;
  choices: string[];
}

interface Refusal extends ErrorOptions {
  questions?: Question[];
  notes?: Note[];
}

/** Thrown when the whole file is rejected. No rows have been stored. */
export class UnreadableFileError extends CodedError {
  readonly questions: Question[];
  /** A message that names a query parameter needs notes, because the import page cannot show it. */
  readonly notes: Note[];
  constructor(message: string, { questions = [], notes = [], ...options }: Refusal = {}) {
    super('IMPORT_UNREADABLE', message, options);
    this.questions = questions;
    this.notes = notes;
  }
}

const HEAD_BYTES = 64 * 1024;
const PIECE_BYTES = 256 * 1024;

/**
 * Spools an upload to a temporary file. The file is unlinked up front, so the OS reclaims it on close, even if the process is killed.
 * Rejects with the stream's error if the upload is interrupted. The `arrived` callback can throw to abort the upload.
 */
export async function receive(
  source: AsyncIterable<Buffer>,
  arrived: (bytes: number) => void,
): Promise<StoredFile & { sha256: string; close: () => Promise<void> }> {
  const handle = await openNameless();
  const hash = createHash('sha256');
  let bytes = 0;
  try {
    for await (const chunk of source) {
      arrived(chunk.length);
      hash.update(chunk);
      await handle.appendFile(chunk);
      bytes += chunk.length;
    }
    const head = Buffer.alloc(Math.min(bytes, HEAD_BYTES));
    await handle.read(head, 0, head.length, 0);
    return { bytes, head, sha256: hash.digest('hex'), read: () => readAll(handle), close: () => handle.close() };
  } catch (error) {
    await handle.close();
    throw error;
  }
}

async function openNameless(): Promise<FileHandle> {
  const folder = await mkdtemp(join(tmpdir(), 'order-import-'));
  try {
    return await open(join(folder, 'upload'), 'w+', 0o600);
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function* readAll(handle: FileHandle): AsyncGenerator<Buffer> {
  for (let at = 0; ;) {
    const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(PIECE_BYTES), 0, PIECE_BYTES, at);
    if (bytesRead === 0) return;
    yield buffer.subarray(0, bytesRead);
    at += bytesRead;
  }
}
