import { expect, test } from 'vitest';
import { readExport } from './export-file.ts';

const letter = (n: number, data: unknown = { name: 'Müller' }) => ({
  message_id: `00000000-0000-8000-8000-${String(n).padStart(12, '0')}`,
  cycle: 0,
  body: { data },
});
const LETTERS = [letter(1), letter(2)];
const LINES = LETTERS.map((one) => JSON.stringify(one));
const read = (file: string | Buffer) => readExport('fixed.jsonl', Buffer.from(file));

test.each([
  ['one letter on each line', `${LINES.join('\n')}\n`],
  ['a byte order mark, Windows line ends and blank lines', `\uFEFF${LINES.join('\r\n\r\n')}`],
  ['UTF-16', Buffer.from(`\uFEFF${LINES.join('\r\n')}`, 'utf16le')],
  ['indented letters', LETTERS.map((one) => JSON.stringify(one, null, 2)).join('\n')],
])('a file with %s gives the same letters', (_, file) => {
  expect(read(file).flatMap((lines) => lines.map((line) => JSON.parse(line) as unknown))).toEqual(LETTERS);
});

test.each([
  ['\n', 'fixed.jsonl is empty'],
  [Buffer.from(LINES.join('\n'), 'latin1'), 'Save it as UTF-8'],
  [`${LINES[0]}\n${LINES[1]?.slice(0, -1)}`, 'line 2 is not JSON'],
  [`${LINES[0]}\n${LINES[0]}`, 'line 2 has the same letter as line 1'],
  [JSON.stringify(LETTERS, null, 2), 'line 1 is an array'],
  ['{"name":"Müller"}', 'line 1 is not a whole line of an export'],
  [JSON.stringify(letter(1, 'x'.repeat(5_000_000))), 'too large to edit'],
])('a bad file is refused with the cause (%#)', (file, cause) => {
  expect(() => read(file)).toThrow(cause);
});

test('the lines are grouped by their number and their size', () => {
  const sizesOf = (count: number, data: unknown) =>
    read(Array.from({ length: count }, (_, n) => JSON.stringify(letter(n, data))).join('\n')).map(
      ({ length }) => length,
    );
  expect(sizesOf(1_001, 1)).toEqual([1_000, 1]);
  expect(sizesOf(3, 'x'.repeat(200_000))).toEqual([2, 1]);
});
