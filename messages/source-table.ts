import { ignoredOptions, optionsOf, withoutUndefined } from '../runtime/options.ts';
import { BodyError, fieldsOf } from './body.ts';
import type {
  AnyKind,
  AttachedTable,
  Copying,
  LaneOptions,
  RetryOptions,
  Row,
  TableKind,
  TextRow,
} from './message-kind.ts';
import { filledIn, isPattern, plainNameOf } from './table-names.ts';

export type { AttachedTable };

/** What happens to the rows of a table in a source database. */
export interface SourceTable<OfKind extends AnyKind = AnyKind> {
  /** The kind of the messages that carry its rows. `copyOf` stores them as they are. */
  kind: OfKind | ((table: string) => OfKind);
  /**
   * What happens in the destination when a row is deleted: `keep` leaves it there, and `follow` deletes it too. The default is `keep`, or `follow`
   * if the kind has `onDelete` or `storeDeletion` and no table. Both functions are called with either value.
   */
  deletes?: 'keep' | 'follow';
  /** The columns that handlers get. By default all. `copyOf` has its own list. */
  columns?: readonly string[];
  /** Columns that never leave the source. */
  except?: readonly string[];
  /** An SQL condition that the source evaluates. A row that stops meeting it counts as deleted. */
  where?: string;
}

/** The tables of a source by name, or by a pattern such as `public.*`. A list gives a table several kinds, and `[]` leaves it out. */
export type SourceTables<OfKind extends AnyKind = AnyKind> = Readonly<
  Record<string, SourceTable<OfKind> | (readonly SourceTable<OfKind>[] & NoOptions)>
>;

/** Lets a program read an option without ruling out a list first. It lacks `kind`, so that `'kind' in table` still narrows the type. */
type NoOptions = Partial<Record<Exclude<keyof SourceTable, 'kind'>, undefined>>;

export interface TablePattern {
  pattern: string;
  entries: readonly SourceTable[];
}

/** The options of a source for the data that migrations add or move. */
export interface Decisions {
  /** With `wait`, a new column or table whose name suggests a secret is only published once the config explicitly allows it. By default `publish`. */
  newSecrets?: 'wait' | 'publish' | undefined;
  /** Tables and columns to publish although the source would hold them back, such as `public.users.shareToken`. Each warning names the entry to add. */
  allow?: readonly string[] | undefined;
}

/** The tables of a source in the config. `tablesOf` applies the patterns. */
export interface ConfiguredTables extends Decisions {
  /** The targets of the tables that the config names explicitly. */
  tables: readonly AttachedTable[];
  /** The first pattern that matches a table applies. */
  patterns?: readonly TablePattern[];
  /** The tables that the config excludes with an empty list. */
  leftOut?: readonly string[];
}

/** A source of the config, with defaults applied to its tables. */
export interface ConfiguredSource {
  port?: number;
  /** Undefined if a plugin provides the source. */
  attached?: ConfiguredTables & { url: string | undefined };
}

/** The body of a message that carries a row. */
interface RowMessage {
  message_id: string;
  origin: { system: string; table: string };
  /** The names and values of the primary key. */
  key: Readonly<Record<string, string>>;
  data: Readonly<Record<string, string | null>>;
}

interface CopyOptions extends Partial<Omit<Copying, 'hasAllColumns' | 'map'>> {
  /** Changes the values of a row before it leaves the source. It must always give the same result, and cannot change the key. */
  map?: ((row: TextRow) => Readonly<Record<string, string | number | bigint | boolean | null>>) | undefined;
  /** The columns to copy. By default all, including those that are added later. Key columns are always copied. */
  columns?: readonly string[];
  /** The table in the destination. By default, it has the same name. `*` stands for the name of the source table, as in `replica.*`. */
  table?: string;
  /** The name of the kind. By default, that of the table. `*` stands for that default, as in `billing.*`. */
  name?: string;
  /** The earlier names of the kind. */
  aliases?: readonly string[];
  /** See `Kind`. */
  primary?: true;
  /** By default, all copies share the lane `copies`. Without handlers, they do not block each other. */
  lane?: string | LaneOptions;
  retries?: RetryOptions;
  keep?: AnyKind['keep'];
  /** Columns that are copied, but that the desk, the feed, notifications and logs never show. */
  hide?: readonly string[];
  /** An SQL file that creates the table in the destination if it does not exist. */
  schema?: URL;
}

const OPTIONS = optionsOf<CopyOptions>({
  columns: 1,
  table: 1,
  name: 1,
  aliases: 1,
  primary: 1,
  lane: 1,
  retries: 1,
  keep: 1,
  hide: 1,
  schema: 1,
  create: 1,
  except: 1,
  where: 1,
  map: 1,
  record: 1,
});

/**
 * Copies the rows of a source table to a table with the same columns. A row with the same primary key is replaced. Use it as the `kind` of a
 * table in the config.
 */
export const copyOf =
  (options: CopyOptions = {}) =>
  (source: string): TableKind => {
    const { columns, aliases, primary, lane = 'copies', retries, schema, table = source } = options;
    const { create = false, record = 'all', except, where } = options;
    // `Copying` keeps its released type, and the source converts the values. A wrapper would hide the function's text, which the source hashes.
    const map = options.map as Copying['map'];
    const name = (options.name ?? '*').replace('*', () => nameOf(source, columns === undefined));
    const listed = columns ?? [];
    const kind: TableKind<RowMessage> = {
      name,
      table: isPattern(table) ? filledIn(table, plainNameOf(source)) : table,
      ...{ columns: listed, hasNoMessageId: true, verbatim: true, sink: 'copy' },
      copying: { hasAllColumns: columns === undefined, create, record, except, where, map },
      lane,
      ...(aliases && { aliases }),
      ...(primary && { primary }),
      ...(retries && { retries }),
      ...withoutUndefined({ keep: options.keep, hide: options.hide }),
      // `copyOf` does not support `ordered`. It is passed on so that the config check rejects it instead of ignoring it.
      ...(fieldsOf(options).ordered === true && { ordered: true }),
      ...(schema && { schema }),
      warnings: warningsOfCopy({ ...options }),
      read: (body) => readRow(body, listed),
      title: (body) => titleOfRow(name, fieldsOf(fieldsOf(body).key)),
      record: ({ origin, key }) => ({ origin, title: titleOfRow(name, key) }),
      handle: ({ key, data }): Row => {
        // The sink picks the columns, so the data needs no copy if it includes the key.
        for (const column in key) if (data[column] !== key[column]) return { ...key, ...data };
        return data;
      },
    };
    return kind;
  };

const warningsOfCopy = ({ deletes, ...options }: Readonly<Record<string, unknown>>): string[] => [
  ...ignoredOptions(options, OPTIONS),
  ...(deletes ? ['deletes is an option of the table, so copyOf ignores it. Move it next to kind'] : []),
];

/**
 * `public."Line items"` becomes `Line_items`. The name `ticket` is reserved, so such a table keeps its schema. Copies with a list of
 * columns keep their released names, which have only ASCII letters.
 */
function nameOf(table: string, keepsLetters: boolean): string {
  const name = table
    .replace(/^public\./, '')
    .replaceAll('"', '')
    .replaceAll(keepsLetters ? /[^\p{L}\p{M}\p{N}_.-]/gu : /[^\w.-]/g, '_');
  return name === 'ticket' ? `public.${name}` : name;
}

/** The display name of a row, such as `invoices 5`. */
export function titleOfRow(name: string, key: Readonly<Record<string, unknown>>): string {
  let title = name;
  for (const column in key) title += ` ${String(key[column])}`;
  return title;
}

function readRow(body: unknown, columns: readonly string[]): RowMessage {
  const { key, data } = fieldsOf(body);
  if (Object.keys(fieldsOf(key)).length === 0 || typeof data !== 'object' || data === null)
    throw new BodyError('the body does not contain a table row: key or data is missing');
  for (const column of columns)
    if (!(column in data)) throw new BodyError(`data.${column} is missing. Restart the source with the current config`);
  return body as RowMessage;
}
