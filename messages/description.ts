// Describes a copied table's structure, as sent from a source to the consumers. Contains only names and numbers, never SQL.
import { BodyError, fieldsOf } from './body.ts';

/** A schema-qualified name. Both parts are unquoted, like all names in a description. */
export interface Named {
  schema: string;
  name: string;
}

/** A recursive description of a PostgreSQL type. */
export type DataType =
  /** A built-in or extension type. For `numeric(10, 2)`, the modifiers are `10` and `2`. */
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
  /** Omitted for collations that ship with PostgreSQL. */
  definition?: { provider: 'icu' | 'libc' | 'builtin'; locale: string; isDeterministic: boolean };
}

export interface DescribedColumn extends Field {
  /** Only set for key columns with a non-default collation. */
  collation?: Collation;
}

/** A table's structure. The serialized JSON is stable as long as the table does not change. */
export interface Description {
  /** The published columns, including key columns, in table order. */
  columns: readonly DescribedColumn[];
  /** The names of the columns that identify a row. */
  key: readonly string[];
  /** Identifies the source table and its key columns. Survives renames, but changes if the table or a key column is replaced. */
  keyId: string;
  /** The source's version number when the table's key was last replaced. Messages with lower versions identify their rows by an earlier key. */
  keySince?: number;
  hasRowSecurity?: boolean;
  /** The columns that are neither published nor explicitly excluded with `except`. Omitted if there are none. */
  unlisted?: readonly string[];
}

/** Validates a description and returns it. Throws a `BodyError` if it is invalid. */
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

/** Validates a type modifier, such as the 20 in `varchar(20)`. Strict, because no other part of a description is put into SQL unquoted. */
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
