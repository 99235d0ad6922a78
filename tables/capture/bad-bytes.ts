import { isUtf8 } from 'node:buffer';
import { isDatabaseError } from '../../db/errors.ts';
import { isolateRefused, type Pool } from '../../db/pool.ts';
import { askSource } from './server.ts';

/** Bytes that the server cannot convert to UTF-8. They can occur because SQL_ASCII accepts any byte and WIN1252 leaves five bytes undefined. */
export class BadBytes {
  /** The bytes in `E'...'` escape syntax, such as `Jos\351`. */
  readonly escaped: string;
  /** The decoded string, with U+FFFD in place of invalid UTF-8. */
  readonly lossy: string;
  /** The database encoding. */
  readonly encoding: string;

  constructor(bytes: Buffer, encoding: string) {
    const escape = (char: string) => (char === '\\' ? '\\\\' : `\\${char.charCodeAt(0).toString(8).padStart(3, '0')}`);
    this.escaped = bytes.toString('latin1').replaceAll(/[^ -~]|\\/g, escape);
    this.lossy = bytes.toString();
    this.encoding = encoding;
  }
}

const isUnconvertible = (error: unknown): boolean =>
  isDatabaseError(error, 'character_not_in_repertoire', 'untranslatable_character');

/**
 * Reads rows that may contain invalid bytes, which would normally fail the whole query. The callback must wrap each text expression with
 * the function it is given. On an encoding error, the callback runs again to fetch raw bytes, and each value is converted separately.
 */
export async function readTexts<Result extends { rows: unknown[][] }>(
  pool: Pool,
  read: (select: (text: string) => string) => Promise<Result>,
): Promise<Result> {
  try {
    return await read((text) => text);
  } catch (error) {
    if (!isUnconvertible(error)) throw error;
  }
  const result = await read((text) => `convert_to(${text}, 'SQL_ASCII')`);
  const texts = await convert(
    pool,
    result.rows.flat().filter((value) => Buffer.isBuffer(value)),
  );
  return { ...result, rows: result.rows.map((row) => row.map((value) => texts.get(value) ?? value)) };
}

async function convert(pool: Pool, values: readonly Buffer[]): Promise<Map<unknown, string | BadBytes>> {
  const [{ encoding } = { encoding: '' }] = await askSource<{ encoding: string }>(
    pool,
    'select getdatabaseencoding() as encoding',
  );
  if (encoding === 'SQL_ASCII')
    return new Map(values.map((bytes) => [bytes, isUtf8(bytes) ? bytes.toString() : new BadBytes(bytes, encoding)]));
  const texts = new Map<unknown, string | BadBytes>();
  const text =
    'select convert_from(bytes, $2) as text from unnest($1::bytea[]) with ordinality u (bytes, n) order by n';
  const refused = await isolateRefused(
    values,
    async (some) => {
      const rows = await askSource<{ text: string }>(pool, text, [some, encoding]);
      rows.forEach((row, n) => texts.set(some[n], row.text));
    },
    (error) => isUnconvertible(error) || undefined,
  );
  for (const { item } of refused) texts.set(item, new BadBytes(item, encoding));
  return texts;
}

const MARK = '<invalid bytes> ';

/** Serializes a key value for use in messages and cursors. */
export const keyText = (value: string | BadBytes): string =>
  typeof value === 'string' ? value : `${MARK}${value.escaped}`;

/** Whether a string starts with the marker that `keyText` adds to invalid bytes. */
export const isMarked = (text: string): boolean => text.startsWith(MARK);

/** SQL that restores the invalid bytes that `keyText` escaped. A UTF8 database cannot contain such bytes, so there the text is left unchanged. */
export const unmarked = (text: string): string => `
  case when ${text} ~ $re$^${MARK}([ -[\\]-~]|\\\\\\\\|\\\\[0-3][0-7][0-7])*$$re$ and current_setting('server_encoding') <> 'UTF8'
       then convert_from(decode(substr(${text}, ${MARK.length + 1}), 'escape'), current_setting('server_encoding')::name) else ${text} end`;
