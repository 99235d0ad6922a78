// Parses .env files. Node's parser and dotenv cut a password at a #, and silently skip or join lines.
import { appendFileSync, chmodSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { ConfigurationError } from './configuration.ts';

type Warn = (text: string) => unknown;

/** Matches characters such as a byte order mark or a zero-width space. */
const INVISIBLE = /\p{Cf}/gu;
const AT_EDGES = /^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu;
const ONLY_COMMENT = /^[\s\p{Cf}]*(#|$)/u;

/**
 * Returns the variables in a file, which may be missing, and a warning for each suspicious line. Warnings never quote a value.
 * `keepsHash` says whether a # in the middle of an unquoted value belongs to it.
 */
export function readEnvFile(
  file: string,
  keepsHash: (name: string, value: string) => boolean = () => true,
): { values: Record<string, string>; warnings: string[] } {
  const bytes = bytesOf(file);
  const lines = decode(file, bytes).split(/\r*\n|\r/);
  const found = new Map<string, { value: string; line: number }>();
  const warnings = bytes.includes(0)
    ? [`${basename(file)} contains UTF-16, which Docker Compose cannot read. Save it as UTF-8`]
    : [];
  for (let index = 0; index < lines.length; index += 1) {
    if (ONLY_COMMENT.test(lines[index] ?? '')) continue;
    const line = index + 1;
    const warn: Warn = (text) => warnings.push(`${basename(file)}, line ${line}: ${text}`);
    const [, left = '', right = ''] = /^([^=]*)=(.*)$/s.exec(lines[index] ?? '') ?? [];
    const name = /^\s*(?:export\s+)?([\p{L}\w.:-]+)\s*$/u.exec(left.replaceAll(INVISIBLE, ''))?.[1];
    if (name === undefined) {
      warn('it is ignored. Write NAME=value, or begin a comment with #');
      continue;
    }
    /** Warns about this variable. An unusual name is left out, because it may be a fragment of a multiline secret. */
    const doubt: Warn = (text) => warn(`${/^[A-Z][A-Z\d_]*$/.test(name) ? name : 'the variable'} ${text}`);
    const rest = [right.replace(/^[\s\p{Cf}]+/u, ''), ...lines.slice(line)].join('\n');
    const quoted = /^['"`]/.test(rest) ? readQuoted(rest, doubt) : undefined;
    const value = quoted?.value ?? readUnquoted(right, doubt, (text) => keepsHash(name, text));
    index += quoted?.extraLines ?? 0;

    if (/[\p{Cf}\u00a0\ufffd]/u.test(value))
      doubt('contains an invisible or unreadable character. Type it again, and save the file as UTF-8');
    if (!rest.startsWith("'") && /\$[{a-z_]/i.test(value))
      doubt(
        'contains a $, which is not expanded here, unlike in Docker Compose. Write the whole value in single quotes',
      );
    const earlier = found.get(name);
    if (earlier?.value && earlier.value !== value)
      doubt(`replaces the value from line ${earlier.line}. Remove one of them`);
    found.set(name, { value, line });
  }
  return { values: Object.fromEntries([...found].map(([name, { value }]) => [name, value])), warnings };
}

/** Reads the value at the beginning of `text`, which is the rest of the file. Returns undefined if its quote is not closed. */
function readQuoted(text: string, doubt: Warn) {
  const quote = text.charAt(0);
  const [, first, after = ''] = new RegExp(`^.([^${quote}]*)${quote}([^\n]*)`).exec(text) ?? [];
  const isClean = ONLY_COMMENT.test(after);
  // Do not mistake a quote in the middle of a later line for this value's closing quote.
  if (first === undefined || (first.includes('\n') && (!isClean || /\n[A-Z]+_\w+=$/.test(first)))) {
    doubt('has no closing quote, so the opening one is part of its value. Close it');
    return undefined;
  }
  let value = first;
  if (!isClean) {
    const whole = new RegExp(`^.(.*?)${quote}(?:\\s+#.*|\\s*)$`).exec(text.split('\n', 1).join())?.[1];
    value = whole?.replaceAll(`\\${quote}`, quote) ?? first;
    doubt(
      whole === undefined
        ? 'has text after its closing quote, which is ignored. Move the quote to the end'
        : 'has quotes inside its quotes, which are part of its value. Enclose it in the other type of quotes',
    );
  }
  const extraLines = first.split('\n').length - 1;
  if (/\n\s*(export )?[A-Z][A-Z\d_]* *=[^=\n]/.test(first))
    doubt(`spans ${extraLines + 1} lines, and one of them looks like another variable. Check its closing quote`);
  return { value: quote === '"' ? value.replaceAll('\\n', '\n') : value, extraLines };
}

function readUnquoted(text: string, doubt: Warn, keepsHash: (value: string) => boolean): string {
  let value = text.replace(/\s#.*/s, '').replaceAll(AT_EDGES, '');
  if (value.includes('#')) {
    const isKept = !/#.*\s/.test(value) && keepsHash(value);
    doubt(
      `has a # that ${isKept ? 'is part of its value' : 'begins a comment'}. Put the value in single quotes, or a space before a comment`,
    );
    if (!isKept) value = value.slice(0, value.indexOf('#'));
  }
  if (/^[‘’“”„]/.test(value)) doubt('has typographic quotes, which are part of its value. Use straight ones');
  if (/\s[A-Z][A-Z\d_]*=/.test(value)) doubt('seems to have another variable in its value. Give each one its own line');
  return value;
}

/** Treats a directory as an empty file, because Python projects often have a .env directory. */
const bytesOf = (file: string): Buffer =>
  existsSync(file) && !statSync(file).isDirectory() ? readFileSync(file) : Buffer.alloc(0);

/** Windows PowerShell writes UTF-16 with a byte order mark. If it has appended to a file in UTF-8, no encoding fits, and this throws. */
function decode(file: string, bytes: Buffer): string {
  const text = legacyHookDecode(bytes, 'utf-8');
  // A file in UTF-16 has no two ASCII letters in a row, unless a line in UTF-8 was appended.
  if (text.includes('\0') || (bytes.includes(0) && /\w{2}=/.test(bytes.toString('latin1'))))
    throw new ConfigurationError(
      `${basename(file)} mixes UTF-8 and UTF-16, as after >> in Windows PowerShell, or lacks a byte order mark. Write it again as UTF-8`,
    );
  return text;
}

/** Adds lines to a file, converts it from UTF-16 if necessary, and makes it readable by its owner only. */
export function appendToEnvFile(file: string, lines: string): void {
  if (statSync(file, { throwIfNoEntry: false })?.isFile()) chmodSync(file, 0o600);
  if (lines === '') return;
  const bytes = bytesOf(file);
  const text = decode(file, bytes);
  if (bytes.includes(0)) writeFileSync(file, text);
  appendFileSync(file, `${text === '' || text.endsWith('\n') ? '' : '\n'}${lines}`, { mode: 0o600 });
}
