// Reads an export that someone has changed. It checks the whole file first, so that a bad line changes no letter.
import { identifyLine, MAX_UPLOAD } from '../../desk/edit/bulk-line.ts';
import { decodeText } from '../../messages/charsets.ts';
import { mistake } from '../api-client/lists.ts';

const MIB = 1024 * 1024;
/** Proxies often refuse requests of more than 1 MiB, and escaping adds to the lines. */
const REQUEST_BYTES = MIB / 2;

/** Without `-c`, jq prints each letter on many lines, of which only the first and the last are not indented. */
function* lettersIn(text: string): Generator<{ text: string; line: number }> {
  let pending: { text: string; line: number } | undefined;
  for (const [n, line] of text.split(/\r\n?|\n/).entries()) {
    if (line.trim() === '') continue;
    if (pending && line.startsWith('{')) {
      yield pending;
      pending = undefined;
    }
    pending = { text: (pending?.text ?? '') + line.trim(), line: pending?.line ?? n + 1 };
  }
  if (pending) yield pending;
}

/** Returns the lines in groups that fit into a request. Throws a usage error that names the first bad line. */
export function readExport(name: string, bytes: Buffer): string[][] {
  const refuse = (why: string) => mistake(`${why}. Nothing was changed.`);
  if (bytes.length > MAX_UPLOAD.fileBytes)
    throw refuse(`${name} has more than ${MAX_UPLOAD.fileBytes / MIB} MiB. Split it`);
  const whole = decodeText(bytes);
  if (whole === undefined || whole.slice(0, 2).includes('\0')) throw refuse(`${name} is not UTF-8. Save it as UTF-8`);
  const requests: string[][] = [];
  const lineOf = new Map<string, number>();
  let room = 0;
  for (const { text, line } of lettersIn(whole)) {
    const refuseLine = (why: string) => refuse(`${name}: line ${line} ${why}`);
    const size = Buffer.byteLength(text);
    if (size > MAX_UPLOAD.lineBytes && !text.startsWith('['))
      throw refuseLine(`has more than ${MAX_UPLOAD.lineBytes / MIB} MiB, which is too large to edit. Remove it`);
    const letter = identifyLine(text);
    if ('fault' in letter) throw refuseLine(letter.fault);
    const earlier = lineOf.get(letter.messageId);
    if (earlier !== undefined) throw refuseLine(`has the same letter as line ${earlier}. Remove one of them`);
    lineOf.set(letter.messageId, line);
    if (size > room || requests.at(-1)?.length === MAX_UPLOAD.lines) {
      requests.push([]);
      room = REQUEST_BYTES;
    }
    requests.at(-1)?.push(text);
    room -= size;
  }
  if (requests.length === 0) throw refuse(`${name} is empty`);
  return requests;
}
