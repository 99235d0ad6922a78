import { type StoredFile, UnreadableFileError } from './file.ts';

const SAVE_AS_CSV = 'open it in a spreadsheet program and save it as CSV or XLSX';

/** Signatures of unsupported file formats, with an error message for each. */
const SIGNATURES: [RegExp, string][] = [
  [/^\xd0\xcf\x11\xe0/, `the file is an old Excel workbook (.xls), or one with a password: ${SAVE_AS_CSV}`],
  [/^\x1f\x8b/, 'the file is compressed with gzip: unpack it first (gunzip)'],
  [/^PK[\x03\x05]/, `the file is a ZIP archive: unpack it, and send the file that is in it`],
  [/^%PDF/, 'the file is a PDF document: export the orders as CSV, XLSX or JSON instead'],
  [/^BZh|^\xfd7zXZ|^7z\xbc\xaf|^\x28\xb5\x2f\xfd|^Rar!/, 'the file is a compressed archive: unpack it first'],
  [/^SQLite format/, 'the file is an SQLite database: export the orders as CSV'],
  [/^PAR1/, 'the file is in Parquet format: export the orders as CSV'],
  [/^\x89PNG|^\xff\xd8\xff|^GIF8/, 'the file is a picture: export the orders as CSV, XLSX or JSON instead'],
  [
    /^(?:\xef\xbb\xbf)?\s*<(?:!doctype html|html|head|body|table|meta)/i,
    `the file is a web page (HTML), though it may be named .xls: ${SAVE_AS_CSV}`,
  ],
  [/^(?:\xef\xbb\xbf)?\s*<(?:\?xml|[a-z]+[\s>])/i, 'the file is XML: export the orders as CSV, XLSX or JSON instead'],
];

/** Detects whether a file is XLSX or text. For other formats, throws an `UnreadableFileError` that suggests a fix. */
export function recognize({ head }: StoredFile): 'xlsx' | 'text' {
  const start = head.toString('latin1');
  if (start.startsWith('PK\x03\x04') && /\[Content_Types\]\.xml|xl\/|_rels\//.test(start) && !start.includes('word/'))
    return 'xlsx';
  if (/^PK\x03\x04.{26}mimetypeapplication\/vnd\.oasis\.opendocument\.spreadsheet/s.test(start))
    throw new UnreadableFileError(`the file is an OpenDocument spreadsheet (.ods): ${SAVE_AS_CSV}`);
  const known = SIGNATURES.find(([signature]) => signature.test(start));
  if (known) throw new UnreadableFileError(known[1]);
  return 'text';
}
