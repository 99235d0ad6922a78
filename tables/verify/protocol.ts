// The requests (*questions*) that a comparison sends to a source. A source API answers each one at `POST /v0/verify/<name>`.
import Type, { type Static } from 'typebox';
import { FORMS } from '../capture/compare.ts';
import { nullable } from '../../runtime/nullable.ts';

/** The maximum number of keys per request and rows per response. */
export const KEYS_AT_ONCE = 500;
/** The maximum number of rows hashed per statement. */
export const LARGEST_RANGE = 20_000;

const Key = Type.Array(Type.String(), { description: 'The values of the primary key, as text.' });
const Keys = Type.Array(Key, { maxItems: KEYS_AT_ONCE });
const Column = Type.Object({ name: Type.String(), declared: Type.String(), type: Type.String(), order: Type.String() });

/** A table with several kinds is listed once per kind. */
const SourceTable = Type.Object({
  table: Type.String(),
  kind: Type.String({ description: 'The kind of its messages. It may be empty if there is a `problem`.' }),
  deletes: Type.Enum(['keep', 'follow']),
  key: Type.Array(Column),
  columns: Type.Array(Column, {
    description: 'The columns that the destination stores as they are. None for a handler.',
  }),
  is_mapped: Type.Boolean({ description: 'Whether a `map` changes its values. Its ranges cannot be hashed then.' }),
  rows: Type.Integer({ description: 'The number of its rows, or an estimate.' }),
  is_walking: Type.Boolean({ description: 'Whether all rows are being published.' }),
  problem: nullable(Type.String(), 'Why the table cannot be read, and what to do.'),
});
export type SourceTable = Static<typeof SourceTable>;

const SourceRow = Type.Object({
  key: Key,
  successor: Type.Optional(
    Type.Array(Type.String(), { description: 'The key of a row that spells this key differently.' }),
  ),
  message_id: Type.String(),
  stamp: nullable(
    Type.String(),
    'Changes whenever the row is written. Null if the table has no such row, or `where` leaves it out.',
  ),
  is_pending: Type.Boolean({ description: 'Whether the row, or its deletion, waits to be published.' }),
  content: nullable(Type.String(), 'The digest that the destination keeps of this version.'),
  earlier: Type.Array(Type.String(), {
    description:
      'With `with_earlier`, the digests that this version had before columns were added that are still null.',
  }),
  map_error: Type.Optional(Type.String({ description: 'What `map` has thrown for this row, and where.' })),
  digest: nullable(Type.String(), 'The digest of its columns.'),
  columns: nullable(
    Type.Array(Type.String()),
    'The digest of each column. The API of a source of attached tables does not reveal them.',
  ),
});
export type SourceRow = Static<typeof SourceRow>;

const Sample = Type.Object({ kind: Type.String(), message_id: Type.String(), version: Type.Number() });
export type Sample = Static<typeof Sample>;

const strict = { additionalProperties: false };
const table = Type.String({ maxLength: 1_000 });
const kind = Type.Optional(
  Type.String({ maxLength: 255, description: 'One of the kinds of the table. By default, the first one.' }),
);
const forms = Type.Array(Type.Enum(FORMS), {
  description: 'How each of the `columns` of the table is written for hashing.',
});
const range = {
  after: nullable(Key, 'The key after which the range begins.'),
  up_to: nullable(Key, 'The last key of the range.'),
};

export const QUESTIONS = {
  tables: {
    summary: 'Describe the tables that can be compared',
    question: Type.Object({}, strict),
    answer: Type.Object({ system: Type.String(), tables: Type.Array(SourceTable) }),
  },
  hash: {
    summary: 'Hash the first rows of a range of keys',
    question: Type.Object(
      { table, kind, forms, ...range, limit: Type.Integer({ minimum: 1, maximum: LARGEST_RANGE }) },
      strict,
    ),
    answer: Type.Object({
      rows: Type.Integer(),
      hash: Type.String(),
      last: nullable(Key, 'The key of the last row, unless the range has ended. Large rows lower the `limit`.'),
    }),
  },
  list: {
    summary: 'List the keys and digests of the first rows of a range',
    question: Type.Object({ table, kind, forms, ...range }, strict),
    answer: Type.Object({
      rows: Type.Array(Type.Object({ key: Key, digest: Type.String() })),
      is_cut: Type.Optional(Type.Boolean({ description: 'Whether the list ends early, because its rows are large.' })),
    }),
  },
  find: {
    summary: 'Look up which rows exist',
    question: Type.Object({ table, kind, forms, keys: Keys }, strict),
    answer: Type.Object({ digests: Type.Array(nullable(Type.String(), 'Null if there is no such row.')) }),
  },
  inspect: {
    summary: 'Tell which versions of rows the destination should have',
    question: Type.Object({ table, kind, forms, keys: Keys, with_earlier: Type.Optional(Type.Boolean()) }, strict),
    answer: Type.Object({
      version: Type.Number({ description: 'No version that has been published until now is higher.' }),
      rows: Type.Array(nullable(SourceRow, 'Null for a row that cannot be read.')),
    }),
  },
  publish: {
    summary: 'Publish rows again, or their deletion',
    question: Type.Object({ table, keys: Keys }, strict),
    answer: Type.Object({}),
  },
  backlog: {
    summary: 'Count the entries in the list of changes, up to one of them',
    question: Type.Object({ table, last: Type.Optional(Type.String({ pattern: '^\\d{1,18}$' })) }, strict),
    answer: Type.Object({
      entries: Type.Integer(),
      last: Type.String({ description: 'The entry up to which they were counted. By default, it is the last one.' }),
      snapshot: nullable(
        Type.Integer(),
        'The rows that a snapshot has published so far. Null unless one is in progress or requested.',
      ),
      version: Type.Number({ description: 'It rises as long as the source publishes any of its tables.' }),
    }),
  },
  samples: {
    summary: 'List some of the rows that this process has published',
    question: Type.Object({}, strict),
    answer: Type.Object({
      samples: Type.Array(Sample),
      history: Type.String({ description: 'Changes whenever the database may have lost commits.' }),
    }),
  },
  recount: {
    summary: 'Count the rows of a table again, because some were inserted or deleted without its triggers',
    question: Type.Object({ table }, strict),
    answer: Type.Object({}),
  },
} as const;

const bound = (which: string) =>
  Type.Optional(
    Type.Array(Type.String({ maxLength: 10_000 }), {
      maxItems: 32,
      description: `The ${which} key, with one value for each of its columns or for the leading ones. By default, the range is open at this end.`,
    }),
  );

/** This route only exists on sources with attached tables. */
export const REPUBLISH = {
  path: '/v0/rows/republish',
  question: Type.Object(
    {
      table: Type.String({ maxLength: 1_000, description: 'As `GET /v0/process` names it, such as public.invoices.' }),
      kind: Type.Optional(
        Type.String({
          maxLength: 255,
          description: 'The kind that `rerun` applies to. Required if the table feeds several.',
        }),
      ),
      from: bound('first'),
      to: bound('last'),
      rerun: Type.Optional(
        Type.Boolean({ description: 'Whether consumers also process the rows that have not changed.' }),
      ),
    },
    strict,
  ),
  answer: Type.Object({
    rows: Type.Integer({ description: 'How many rows will be published, or an estimate for a whole table.' }),
  }),
} as const;

type Questions = typeof QUESTIONS & { republish: typeof REPUBLISH };
export type SourceSide = {
  [Name in keyof Questions]: (
    question: Static<Questions[Name]['question']>,
  ) => Promise<Static<Questions[Name]['answer']>>;
};
