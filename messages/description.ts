// The description of a copied table, which a source sends to the consumers. It contains names and numbers, and never SQL.
import { BodyError, fieldsOf } from './body.ts';

/** The name of an object in a schema. Like all names in a description, both parts have no quotes. */
export interface Named {
  schema: string;
  name: string;
}

/** A type, with all the types that it is made of. */
export type DataType =
  /** A type of PostgreSQL or of an extension. `numeric(10, 2)` has the modifiers `10` and `2`. */
  | (Named & { is: 'base'; modifiers: readonly string[]; extension?: string })
  | { is: 'array'; of: DataType }
  | (Named & { is: 'enum'; labels: readonly string[] })
  | (Named & { is: 'domain' | 'range'; of: DataType })
  | (Named & { is: 'composite'; fields: readonly Field[] });

export interface Field {
  name: string;
  type: DataType;
}

export interface Collation extends Named {
  /** Missing if the collation comes with PostgreSQL. */
  definition?: { provider: 'icu' | 'libc' | 'builtin'; locale: string; isDeterministic: boolean };
}

export interface DescribedColumn extends Field {
  /** Only set for key columns with a non-default collation. */
  collation?: Collation;
}

/** The structure of a table. Its JSON text changes only when the table does. */
export interface Description {
  /** The published columns, including those of the key, in the order of the table. */
  columns: readonly DescribedColumn[];
  /** The names of the columns that identify a row. */
  key: readonly string[];
  /** Identifies the table and these columns in the source. It stays the same if they are renamed, but not if they are replaced. */
  keyId: string;
  /** The version at which the key was last replaced. Messages with lower versions belong to an earlier key. */
  keySince?: number;
  hasRowSecurity?: boolean;
  /** The names of the other columns that the config does not exclude with `except`. Missing if there are none. */
  unlisted?: readonly string[];
}

/** Returns its argument if that is a description. Otherwise, it throws a `BodyError`. */
export function checkDescription(given: unknown): Description {
  const { columns, key, keyId, keySince = 0, unlisted = [] } = fieldsOf(given);
  if (!isListOf(columns, isColumn) || !isListOf(unlisted, isName))
    throw new BodyError('the description of a table has invalid columns');
  const names = new Set((columns as DescribedColumn[]).map(({ name }) => name));
  if (names.size < columns.length) throw new BodyError('the description of a table has a column twice');
  if (!isListOf(key, (name) => isName(name) && names.has(name)) || key.length === 0 || !isText(keyId))
    throw new BodyError('the key in the description of a table must name some of its columns');
  if (!Number.isSafeInteger(keySince)) throw new BodyError('keySince in the description of a table must be a version');
  return given as Description;
}

const isListOf = (list: unknown, isItem: (item: unknown) => boolean): list is unknown[] =>
  Array.isArray(list) && list.every(isItem);

const isText = (text: unknown): text is string => typeof text === 'string' && !text.includes('\0');
const isName = (name: unknown): name is string => isText(name) && name !== '';
const isNamed = (given: unknown): boolean => isName(fieldsOf(given).schema) && isName(fieldsOf(given).name);
const isField = (given: unknown): boolean => isName(fieldsOf(given).name) && isType(fieldsOf(given).type);

/** Modifiers are the only part of a description that statements contain without quotes. */
const isModifier = (given: unknown): boolean => typeof given === 'string' && /^(-?\d+|[a-z]\w*)$/i.test(given);

function isType(given: unknown): boolean {
  const { is, modifiers, extension, of, labels, fields } = fieldsOf(given);
  if (is === 'array') return isType(of);
  if (!isNamed(given)) return false;
  if (is === 'base') return isListOf(modifiers, isModifier) && (extension === undefined || isName(extension));
  if (is === 'enum') return isListOf(labels, isText);
  if (is === 'composite') return isListOf(fields, isField);
  return (is === 'domain' || is === 'range') && isType(of);
}

function isColumn(given: unknown): boolean {
  const { collation } = fieldsOf(given);
  return isField(given) && (collation === undefined || isCollation(collation));
}

function isCollation(given: unknown): boolean {
  const { definition } = fieldsOf(given);
  if (definition === undefined) return isNamed(given);
  const { provider, locale, isDeterministic } = fieldsOf(definition);
  const hasProvider = provider === 'icu' || provider === 'libc' || provider === 'builtin';
  return isNamed(given) && hasProvider && isText(locale) && typeof isDeterministic === 'boolean';
}
