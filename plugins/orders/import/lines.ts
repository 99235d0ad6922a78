/** The maximum row length in characters. Stops an unclosed quote from swallowing the rest of the file. */
export const LONGEST_ROW = 1024 * 1024;

/** A line, including its line break. Its number is 1-based. */
export interface Line {
  number: number;
  text: string;
}

/** A line ends with LF, CR LF or CR alone. */
const LINES = /[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g;

/** Splits streamed text into lines. Overlong lines are truncated, but still exceed `LONGEST_ROW` so that callers can detect them. */
export async function* readLines(texts: AsyncIterable<string>): AsyncGenerator<Line[]> {
  let number = 0;
  let rest = '';
  /** True while we skip the remainder of an overlong line whose beginning was already yielded. */
  let isCut = false;
  const toLine = (text: string): Line => ({ number: (number += 1), text });
  for await (const text of texts) {
    const lines: string[] = (rest + text).match(LINES) ?? [];
    // Hold back the last line. It may be incomplete even if it ends with CR, since an LF can follow.
    rest = lines.pop() ?? '';
    if (isCut && lines.length > 0) {
      lines.shift();
      isCut = false;
    }
    if (!isCut && rest.length > LONGEST_ROW) {
      lines.push(rest);
      isCut = true;
    }
    if (isCut) rest = rest.slice(-1);
    yield lines.map(toLine);
  }
  if (rest !== '' && !isCut) yield [toLine(rest)];
}
