import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { appendToEnvFile } from '../runtime/env-file.ts';
import { readDotEnv, warningsOfLocalEnv } from './project-settings.ts';

const folder = mkdtempSync(join(tmpdir(), 'order-ingestion-env-'));
const file = join(folder, '.env');
afterAll(() => rmSync(folder, { recursive: true }));

function read(content: string | Buffer) {
  writeFileSync(file, content);
  return readDotEnv(file);
}

test.each([
  '\ufeff',
  'A=1\n \n',
  'A= \n',
  "  # it's a note\n",
  'A=1\r',
  '\u200b',
  '\u00a0\t',
  'export  ',
  'DESK_READING=\n',
])('a setting after %j is read', (before) => {
  expect(read(`${before}DESK_READING=private\r\n`)).toMatchObject({
    values: { DESK_READING: 'private' },
    warnings: [],
  });
});

test.each([
  ['A = b c # note', 'b c'],
  ['A= # note', ''],
  ['A=b==\u200b', 'b=='],
  ["A=' #$b\\n'#note", ' #$b\\n'],
  ['A="b\\nc"', 'b\nc'],
  ['A="C:\\d\\"', 'C:\\d\\'],
  ['A=`"b"`', '"b"'],
  ['A="b\r\n\r\n# c\r\nDE=="', 'b\n\n# c\nDE=='],
])('%j is read without a warning', (line, A) => {
  expect(read(`${line}\nZ="z"`)).toEqual({ values: { A, Z: 'z' }, warnings: [] });
});

test.each([
  ['A=k#hush', { A: 'k#hush' }],
  ['A=#hush', { A: '#hush' }],
  ['A=hush# a note', { A: 'hush' }],
  ['MAX_ATTEMPTS=5#hush', { MAX_ATTEMPTS: '5' }],
  ['SERVERS_PASSWORD=hush56789012#old', { SERVERS_PASSWORD: 'hush56789012' }],
  ['DESK_OPERATOR_PASSWORD=hush56789012#x', { DESK_OPERATOR_PASSWORD: 'hush56789012#x' }],
  ['RABBITMQ_URL=amqp://u:1#hush@h', { RABBITMQ_URL: 'amqp://u:1#hush@h' }],
  ['A="hush', { A: '"hush' }],
  ["A='hush", { A: "'hush" }],
  ['A="k\\"hush" # note', { A: 'k"hush' }],
  ['A="k" hush', { A: 'k' }],
  ['A="hush\nB=1"', { A: 'hush\nB=1' }],
  ['A=hush B=1', { A: 'hush B=1' }],
  ['A=“hush”', { A: '“hush”' }],
  ['A=k\u200bhush', { A: 'k\u200bhush' }],
  ['A=${hush}', { A: '${hush}' }],
  ['A: hush', {}],
  ['FIRST=hush', { FIRST: 'hush' }],
])('%j is named by its line number, without its value, and the next line is read', (line, values) => {
  expect(read(`FIRST='a\nb'\n${line}\nZ="z"\n`)).toEqual({
    values: { FIRST: 'a\nb', ...values, Z: 'z' },
    warnings: [expect.stringMatching(/^\.env, line 3: (?!.*hush)/)],
  });
});

const wide = (text: string) => Buffer.from(text, 'utf16le');
test.each([
  ['little-endian', wide('\ufeffONE=ä\r\nTWO=€я上')],
  ['big-endian', wide('\ufeffONE=ä\r\nTWO=€я上').swap16()],
])('UTF-16 (%s) is read, and converted before a line is added', (_, bytes) => {
  expect(read(bytes)).toEqual({ values: { ONE: 'ä', TWO: '€я上' }, warnings: [expect.stringContaining('UTF-16')] });
  appendToEnvFile(file, 'THREE=3\n');
  expect(readFileSync(file, 'utf8')).toBe('ONE=ä\r\nTWO=€я上\nTHREE=3\n');
});

test.each([
  ['without a byte order mark', wide('ONE=ä\r\nTWO=€я上')],
  ['after UTF-8', Buffer.concat([Buffer.from('ONE=ä\r\n'), wide('TWO=€я上')])],
  ['before UTF-8', Buffer.concat([wide('\ufeffONE=ä\r\n'), Buffer.from('TWO=€я上')])],
])('UTF-16 (%s) is refused with the cause, and the file stays as it is', (_, bytes) => {
  expect(() => read(bytes)).toThrow(/^\.env mixes UTF-8 and UTF-16, .* as UTF-8$/);
  expect(() => appendToEnvFile(file, 'THREE=3\n')).toThrow('mixes UTF-8 and UTF-16');
  expect(readFileSync(file)).toEqual(bytes);
});

test('a value in Windows-1252 is named, with the advice to save the file as UTF-8', () => {
  expect(read(Buffer.from('# für\nA=sénha\n', 'latin1')).warnings).toEqual([
    expect.stringMatching(/^\.env, line 2: A .* save the file as UTF-8$/),
  ]);
});

test('a variable in .env.local is reported only if it is unset, and the config or its imports use it', async () => {
  writeFileSync(join(folder, 'ingestion.config.ts'), "import './mail.ts';");
  writeFileSync(join(folder, 'mail.ts'), 'export const { MAIL_KEY, MAIL_HOST } = process.env;');
  expect(await warningsOfLocalEnv({}, folder)).toEqual([]);
  writeFileSync(join(folder, '.env.local'), 'MAIL_KEY=hush\nMAIL_HOST=a\nMAIL=b\nAUTH_SECRET=c\n');
  expect(await warningsOfLocalEnv({ MAIL_HOST: 'a' }, folder)).toEqual([
    expect.stringMatching(/^(?!.*hush).* use MAIL_KEY, .* Move it to \.env$/),
  ]);
});
