// Parses .env files. Node's parser and dotenv cut a password at a #, and silently skip or join lines. This is plain JavaScript with no
// dependencies, because local/bootstrap.js runs before packages are installed.
import { appendFileSync, chmodSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';

/** @typedef {(text: string) => unknown} Warn */

/** Matches characters such as a byte order mark or a zero-width space. */
const INVISIBLE = /\p{Cf}/gu;
const AT_EDGES = /^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu;
const ONLY_COMMENT = /^[\s\p{Cf}]*(#|$)/u;
/** Matches the bytes of a line in little-endian UTF-16, which begins with a byte order mark or an ASCII character. */
const UTF_16_LINE = /((?=\xff\xfe|.\0)(?:..)*?(?:\n\0|.?$))/s;

/**
 * Returns the variables in a file, which may be missing, and a warning for each suspicious line. Warnings never quote a value.
 * @param {string} file
 * @param {(name: string, value: string) => boolean} [keepsHash] Whether a # in the middle of an unquoted value belongs to it.
 * @returns {{ values: Record<string, string>, warnings: string[] }}
 */
export function readEnvFile(file, keepsHash = () => true) {
  const bytes = bytesOf(file);
  const lines = decode(bytes).split(/\r*\n|\r/);
  const found = new Map();
  const warnings = bytes.includes(0)
    ? [`${basename(file)} contains UTF-16, which Docker Compose cannot read. Save it as UTF-8`]
    : [];
  for (let index = 0; index < lines.length; index += 1) {
    if (ONLY_COMMENT.test(lines[index] ?? '')) continue;
    const line = index + 1;
    /** @type {Warn} */
    const warn = (text) => warnings.push(`${basename(file)}, line ${line}: ${text}`);
    const [, left = '', right = ''] = /^([^=]*)=(.*)$/s.exec(lines[index] ?? '') ?? [];
    const name = /^\s*(?:export\s+)?([\p{L}\w.:-]+)\s*$/u.exec(left.replaceAll(INVISIBLE, ''))?.[1];
    if (name === undefined) {
      warn('it is ignored. Write NAME=value, or begin a comment with #');
      continue;
    }
    /** Warns about this variable. An unusual name is left out, because it may be a fragment of a multiline secret. @type {Warn} */
    const doubt = (text) => warn(`${/^[A-Z][A-Z\d_]*$/.test(name) ? name : 'the variable'} ${text}`);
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

/**
 * Reads the value at the beginning of `text`, which is the rest of the file. Returns undefined if its quote is not closed.
 * @param {string} text @param {Warn} doubt
 */
function readQuoted(text, doubt) {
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

/** @param {string} text @param {Warn} doubt @param {(value: string) => boolean} keepsHash */
function readUnquoted(text, doubt, keepsHash) {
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

/** Treats a directory as an empty file, because Python projects often have a .env directory. @param {string} file */
const bytesOf = (file) => (existsSync(file) && !statSync(file).isDirectory() ? readFileSync(file) : Buffer.alloc(0));

/** Windows PowerShell writes UTF-16, even when appending to a UTF-8 file, so each line can have its own encoding. @param {Buffer} bytes */
function decode(bytes) {
  const raw = bytes.toString('latin1');
  if (/^(\xfe\xff|\0)/.test(raw)) return new TextDecoder('utf-16be').decode(bytes);
  return raw
    .split(UTF_16_LINE)
    .map((part, index) => new TextDecoder(index % 2 === 0 ? 'utf-8' : 'utf-16le').decode(Buffer.from(part, 'latin1')))
    .join('');
}

/**
 * Adds lines to a file, converts it from UTF-16 if necessary, and makes it readable by its owner only.
 * @param {string} file
 * @param {string} lines
 */
export function appendToEnvFile(file, lines) {
  if (statSync(file, { throwIfNoEntry: false })?.isFile()) chmodSync(file, 0o600);
  if (lines === '') return;
  const bytes = bytesOf(file);
  const text = decode(bytes);
  if (bytes.includes(0)) writeFileSync(file, text);
  appendFileSync(file, `${text === '' || text.endsWith('\n') ? '' : '\n'}${lines}`, { mode: 0o600 });
}
