// The texts of the API give advice in query parameters. A note has the same facts as data, so that a page can use its own words.
import Type, { type Static } from 'typebox';

const OF_REFUSALS = [
  'encoding',
  'damaged_text',
  'no_column',
  'repeated_column',
  'decimal',
  'dates',
  'few_rows',
] as const;
const OF_WARNINGS = [
  'currencies',
  'guessed_product',
  'guessed_price',
  'no_header',
  'skipped_order',
  'possible_total',
  'same_file',
] as const;
const OF_ROWS = [
  'total',
  'cell_count',
  'no_product',
  'no_price',
  'invalid_price',
  'high_price',
  'invalid_check',
  'invalid_date',
  'no_key',
  'changed',
] as const;

export const Note = Type.Object(
  {
    code: Type.Enum([...OF_REFUSALS, ...OF_WARNINGS, ...OF_ROWS]),
    values: Type.Record(Type.String(), Type.Union([Type.String(), Type.Number()])),
  },
  { description: 'The facts of a text, for programs that use their own words.' },
);
export type Note = Static<typeof Note>;

export const note = (code: Note['code'], values: Note['values'] = {}): Note => ({ code, values });

/** Something that the user should check, although the file can be imported. */
export interface Warning {
  text: string;
  note: Note;
}
