import { once } from 'node:events';
import { createRequire } from 'node:module';
import { Worker } from 'node:worker_threads';
import pLimit from 'p-limit';
import { type StoredFile, UnreadableFileError } from './file.ts';
import type { Row } from './rows.ts';

/** The first sheet of an Excel workbook (.xlsx). */
interface Sheet {
  /** Days to add to convert this workbook's serial dates to the 1900 date system. Not needed for date-formatted cells. */
  dayOffset: number;
  /** The rows, up to 1,000 at a time. */
  read: () => Iterable<Row[]>;
}

const MEBIBYTE = 2 ** 20;
/** The maximum file size in bytes. Workbooks are loaded into memory, where they take 40 to 100 times their compressed size. */
const LARGEST = 5_000_000;
const MAX_MEMORY = 1_024 * MEBIBYTE;
/** The fraction of container memory that the process may use. The rest is headroom for allocations between checks. */
const SAFE_SHARE = 0.85;
/** Milliseconds between memory checks. */
const CHECK_INTERVAL = 10;
/** Parsing takes this many times the XML's size in memory, as the XLSX library copies it. We can't interrupt that, so we check the size first. */
const COPIES = 4;
const DAYS_FROM_1900_TO_1904 = 1_462;

/** Memory is measured per process, so only one workbook is read at a time. */
const oneAtATime = pLimit(1);

/** Rejects with an `UnreadableFileError` if reading the workbook would exceed the container's memory limit. */
export async function readWorkbook(file: StoredFile): Promise<Sheet> {
  if (file.bytes > LARGEST) {
    const message = `the workbook has more than ${LARGEST / 1_000_000} MB: save it as CSV, which may be larger`;
    throw new UnreadableFileError(message);
  }
  try {
    return await oneAtATime(() => readSheet(file));
  } catch (error) {
    if (error instanceof UnreadableFileError) throw error;
    const message = 'the workbook cannot be read: it may be damaged or protected by a password. Save it as CSV';
    throw new UnreadableFileError(message, { cause: error });
  }
}

async function readSheet(file: StoredFile): Promise<Sheet> {
  const chunks: Buffer[] = [];
  for await (const chunk of file.read()) chunks.push(chunk);
  const content = Buffer.concat(chunks);
  const memory = measureMemory();

  const { unzipSync } = await import('fflate');
  let xmlBytes = 0;
  const parts = unzipSync(content, {
    filter: ({ name, originalSize }) => {
      if (/\.(xml|rels)$/.test(name)) xmlBytes += originalSize;
      if (xmlBytes * COPIES > memory.available) throw memory.refusal;
      return name === SETTINGS;
    },
  });
  const settings = new TextDecoder().decode(parts[SETTINGS]);
  // The library recognizes Excel's `date1904="1"`, but not LibreOffice's `"true"`.
  const spelled = settings.replace(FROM_1904, '$1date1904="1"');
  const corrected = spelled === settings ? undefined : spelled;

  const pieces = await inWorker(content, corrected, memory);
  return {
    dayOffset: FROM_1904.test(settings) ? DAYS_FROM_1900_TO_1904 : 0,
    *read() {
      let line = 0;
      for (const piece of pieces) {
        const rows = JSON.parse(new TextDecoder().decode(piece)) as unknown[][];
        yield rows.map((cells) => ({ line: (line += 1), cells: cells.map(toValue) }));
      }
    },
  };
}

const SETTINGS = 'xl/workbook.xml';
const FROM_1904 = /(<(?:\w+:)?workbookPr\s[^>]*?)\bdate1904\s*=\s*["']\s*(?:1|true)\s*["']/i;

/** Returns the bytes available for a workbook, the corresponding RSS ceiling, and the error to throw if it is exceeded. */
function measureMemory() {
  const used = process.memoryUsage.rss();
  // Without a limit, this is 0, undefined or a huge number, depending on the version of Node.
  const limit = process.constrainedMemory() || Infinity;
  const available = Math.max(0, Math.min(MAX_MEMORY, limit * SAFE_SHARE - used));
  const more = available < MAX_MEMORY ? ', or raise the memory limit of the source API' : '';
  const refusal = new UnreadableFileError(
    `the workbook needs more than the ${Math.floor(available / MEBIBYTE)} MiB of memory that are available for it: save it as CSV${more}`,
  );
  return { available, ceiling: used + available, refusal };
}

/** The worker's source. It returns rows as JSON chunks, which are much smaller than objects. Dates are encoded as `[timestamp]`. */
const READER = `
  const { parentPort, workerData: { libraries, content, corrected } } = require('node:worker_threads');
  const { unzipSync, zipSync } = require(libraries.zip);
  const encode = (text) => new TextEncoder().encode(text);
  const file = corrected ? zipSync({ ...unzipSync(content), '${SETTINGS}': encode(corrected) }, { level: 1 }) : content;
  // Freeze the clock. If parsing seems slow, the library shrinks its chunks, and it copies all rows after each chunk, which can take minutes.
  Date.now = () => 0;
  require(libraries.excel).readSheet(Buffer.from(file)).then((rows) => {
    const pieces = [];
    for (let at = 0; at < rows.length; at += 1000) {
      const some = rows.slice(at, at + 1000).map((cells) => cells.map((cell) => (cell instanceof Date ? [cell.getTime()] : cell)));
      pieces.push(encode(JSON.stringify(some)));
    }
    parentPort.postMessage(pieces, pieces.map(({ buffer }) => buffer));
  });`;

/** Parses in a worker thread, which keeps the event loop free and can be terminated. Polls RSS, because a heap limit alone would not cover buffers. */
async function inWorker(
  content: Buffer,
  corrected: string | undefined,
  { ceiling, refusal }: ReturnType<typeof measureMemory>,
): Promise<Uint8Array[]> {
  const { resolve } = createRequire(import.meta.url);
  const libraries = { excel: resolve('read-excel-file/node'), zip: resolve('fflate') };
  const worker = new Worker(READER, {
    ...{ eval: true, execArgv: [], workerData: { libraries, content, corrected } },
    resourceLimits: { maxOldGenerationSizeMb: (2 * MAX_MEMORY) / MEBIBYTE, maxYoungGenerationSizeMb: 16 },
  });
  const check = setInterval(() => process.memoryUsage.rss() > ceiling && worker.emit('error', refusal), CHECK_INTERVAL);
  try {
    const [pieces] = (await once(worker, 'message')) as [Uint8Array[]];
    return pieces;
  } finally {
    clearInterval(check);
    await worker.on('error', () => undefined).terminate();
  }
}

/** Removes rounding errors: spreadsheets store times as fractions of a day, and 3 * 1.1 as 3.3000000000000003. */
function toValue(cell: unknown): unknown {
  if (typeof cell === 'number') return Number(cell.toPrecision(15));
  if (!Array.isArray(cell)) return cell;
  const time = new Date(Math.round(Number(cell[0] ?? Number.NaN) / 1_000) * 1_000);
  // A date-formatted cell can hold a number outside the valid date range.
  return Number.isNaN(time.getTime()) ? '#####' : time.toISOString().replace('.000', '');
}
