import Type, { type Static } from 'typebox';
import { nullable } from '../../../runtime/nullable.ts';
import { parameterOf, ROLES } from './columns.ts';
import { Note } from './notes.ts';
import type { Understood } from './understand.ts';

const UnderstoodFile = Type.Object(
  {
    format: Type.Enum(['csv', 'tsv', 'ndjson', 'json', 'xlsx']),
    encoding: nullable(Type.String(), 'Null for a workbook.'),
    delimiter: nullable(Type.Enum([',', ';', '|', 'tab']), 'Null if the format has none.'),
    quotes: nullable(
      Type.Enum(['double', 'none']),
      'double: quotes surround values, as in CSV. none: quotes are part of the text.',
    ),
    header: nullable(Type.Integer(), 'Line of the column names.'),
    decimal: nullable(Type.Enum(['point', 'comma']), 'The decimal mark. Null if no price depends on it.'),
    dates: nullable(Type.Enum(['dmy', 'mdy']), 'Order of day and month. Null if no date depends on it.'),
    columns: Type.Array(
      Type.Object({
        name: Type.String(),
        parameter: Type.String({ description: 'Names this column in a query parameter.' }),
        used_as: Type.Array(Type.Enum([...ROLES, 'key'])),
        examples: Type.Array(Type.String()),
      }),
      { description: 'All columns of the file.' },
    ),
  },
  { title: 'UnderstoodFile', description: 'How the file was read. Query parameters of the same names overrule it.' },
);

export function describeUnderstood(understood: Understood): Static<typeof UnderstoodFile> {
  const { table, quotes, decimal, dates, examples } = understood;
  const { positions, key } = table.columns;
  return {
    format: table.format,
    encoding: table.encoding ?? null,
    delimiter: table.delimiter === undefined ? null : table.delimiter === '\t' ? 'tab' : (table.delimiter as ','),
    quotes: quotes === undefined ? null : quotes ? 'double' : 'none',
    header: table.header ?? null,
    decimal: decimal ?? null,
    dates: dates ?? null,
    columns: table.names.map((name, index) => ({
      name,
      parameter: parameterOf(table.names, index),
      used_as: [...ROLES.filter((role) => positions[role] === index), ...(key.includes(index) ? ['key' as const] : [])],
      examples: examples[index] ?? [],
    })),
  };
}

const RejectedRows = Type.Array(
  Type.Object({
    line: Type.Integer({ description: '1-based line of the file on which the row starts.' }),
    reason: Type.String(),
    note: Type.Optional(Note),
  }),
  { description: 'The first 1,000 rejected rows.' },
);

const counts = {
  rows: Type.Integer({ description: 'Rows that were imported.' }),
  rejected_count: Type.Integer({ description: 'Rows that were not imported, because of their content.' }),
  rejected: RejectedRows,
  already_imported: Type.Integer({ description: 'Rows whose `key` was imported before, with the same content.' }),
  warnings: Type.Array(Type.String()),
  notes: Type.Optional(Type.Array(Note, { description: 'One for each warning.' })),
  understood: UnderstoodFile,
};

export const ImportResult = Type.Object(
  { ...counts, import_id: Type.String() },
  { title: 'ImportResult', description: 'The import has finished.' },
);
export type ImportResult = Static<typeof ImportResult>;

export const DryRun = Type.Object(
  {
    ...counts,
    preview: Type.Array(
      Type.Object({
        line: Type.Integer(),
        given: Type.Record(Type.String(), Type.Unknown(), {
          description: 'The values of the file, by the column of an order.',
        }),
        order: nullable(
          Type.Object({
            product: Type.String(),
            price: Type.String(),
            security_check: Type.Boolean(),
            created_at: nullable(Type.String(), 'Null: the time of the import.'),
          }),
          'As it would be stored. Null if the row is rejected.',
        ),
        reason: nullable(Type.String(), 'Why the row is rejected.'),
        note: Type.Optional(Note),
      }),
      { description: 'The first 20 rows.' },
    ),
  },
  { title: 'DryRun', description: 'What an import with these parameters would do. Nothing was stored.' },
);
export type DryRun = Static<typeof DryRun>;

/** The 400 response body: an `ErrorAnswer` plus the query parameters that the client must supply. */
export const RefusedFile = Type.Object(
  {
    statusCode: Type.Integer(),
    code: Type.String({ description: 'Stable name of the error.' }),
    error: Type.String({ description: 'Name of the status code.' }),
    message: Type.String({ description: 'What is wrong and what to do.' }),
    questions: Type.Optional(
      Type.Array(Type.Object({ parameter: Type.String(), choices: Type.Array(Type.String()) }), {
        description: 'Query parameters that have to be added.',
      }),
    ),
    notes: Type.Optional(Type.Array(Note, { description: 'Empty unless `message` names query parameters.' })),
    understood: Type.Optional(nullable(UnderstoodFile, 'What was understood of the file so far.')),
  },
  {
    title: 'RefusedFile',
    description: 'The file was refused as a whole, or the request is wrong. Nothing was imported.',
  },
);

export const ImportProgress = Type.Object(
  {
    import_id: Type.String(),
    state: Type.Enum(['receiving', 'running', 'finished', 'interrupted'], {
      description:
        'interrupted: its process ended or lost the database. The same file with the same Idempotency-Key continues it.',
    }),
    format: Type.Enum(['csv', 'tsv', 'ndjson', 'json', 'xlsx']),
    started_at: Type.String(),
    seconds: Type.Number(),
    rows: Type.Integer({ description: 'Rows that are committed.' }),
    rejected_count: Type.Integer(),
    already_imported: Type.Integer(),
    last_line: Type.Integer({ description: 'All rows up to this line are done.' }),
    progress: Type.Number({
      description: 'From 0 to 1. Stays 0 while the file arrives and is read for the first time.',
    }),
    bytes: Type.Integer({ description: 'Bytes of the file that have arrived.' }),
    bytes_total: nullable(Type.Integer(), 'Size of the file, as announced by the client.'),
  },
  { title: 'ImportProgress' },
);
export type ImportProgress = Static<typeof ImportProgress>;

export const ImportState = Type.Object(
  { ...ImportProgress.properties, result: nullable(ImportResult, 'The answer of a finished import.') },
  { title: 'ImportState' },
);
