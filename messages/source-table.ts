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

/**
 * Says what happens to the rows of a source's table. After you change `columns`, `except` or `where`, restart the source, which then publishes
 * all rows again. Stop all processes of the source before you start one with a new config, because two configs would undo each other's changes.
 */
export interface SourceTable {
  /**
   * The kind that processes each row. Use {@link copyOf} to copy the rows, or a kind of your own to run a handler.
   *
   * A newer version of a row replaces a dead letter or an operator's edit, and starts with new attempts. Steps that have run for an earlier
   * version are not undone, so use steps only for rows that do not change.
   *
   * Decimals and large integers reach a handler as strings. A `numeric` column arrives as a number if the schema allows nothing else and the
   * kind has no `upgrade`. Numbers inside JSON become strings only if JavaScript would round them.
   *
   * After a migration, a handler sees the changed columns with the next change of each row. Until then, `verify` reports the row as
   * different, unless the column is new and null, and a repair runs the handler again. List `columns` to avoid that.
   */
  kind: AnyKind | ((table: string) => AnyKind);
  /**
   * What happens to a row in the destination when the source's row is deleted: `keep` leaves it, and `follow` deletes it. The kind's
   * `onDelete` and `storeDeletion` run in both cases. After a change to `follow`, `verify --repair` deletes the rows that were kept.
   * @defaultValue none for `copyOf`, which requires it. Otherwise `'keep'`, or `'follow'` if the kind has no table and has `onDelete` or `storeDeletion`
   */
  deletes?: 'keep' | 'follow';
  /**
   * The columns that the handler gets. For a copy, pass this option and the next two to `copyOf` instead.
   * @defaultValue all columns
   */
  columns?: readonly string[];
  /**
   * Columns that never leave the source. They cannot be part of the key. If the table lacks one of them, it stops, because the name may be
   * misspelled. If no table of a pattern has the column, those with a similar column stop, or else the source warns.
   */
  except?: readonly string[];
  /**
   * An SQL condition, such as `not is_test`, that selects the rows to publish. A row that does not match is published as a deletion, so its
   * key still reaches RabbitMQ. The condition must depend only on the row: no subqueries, no clock and no volatile functions.
   *
   * Write column names without their table. A result of null counts as false. Your own functions must be `immutable`.
   */
  where?: string;
}

/** A source's tables, keyed by name or by a pattern such as `public.*`. Use an array to give a table several kinds, or `[]` to exclude it. */
export type SourceTables = Readonly<Record<string, SourceTable | readonly SourceTable[]>>;

export interface TablePattern {
  pattern: string;
  entries: readonly SourceTable[];
}

/** Controls whether a source publishes columns and tables that look like secrets, or that a migration has moved. */
export interface Decisions {
  /**
   * With `wait`, a column or table whose name suggests a secret, such as `privateKey`, is not published until you hide it or add it to
   * `allow`. A column that the source already publishes continues, and so does one that `columns` lists. With either value, a new column also waits if `except` or `map` hides its name in another table, or if it was renamed or
   * generated from a waiting secret.
   *
   * The other columns continue, and `verify` ignores the waiting column. If that column is part of the key, the whole table waits.
   * @defaultValue `'wait'`
   */
  newSecrets?: 'wait' | 'publish' | undefined;
  /**
   * Columns and tables that may be published although they look like secrets or like hidden data, such as `public.links.shareToken`.
   * `order-ingestion status` quotes the text to add. Allowing a column publishes all rows of its table again.
   *
   * `except`, `where`, `map`, `columns` and `[]` hide data by name. So after these migrations, a table stops until you hide or allow the
   * data, even if the source was not running at the time:
   *
   * - A hidden column is renamed, feeds a generated column, or becomes part of the key.
   * - A column that `where` uses is replaced by another one with the same name.
   * - A new column beside a hidden one has a name like `password_old`, or has values of a suitable type when the hidden one is dropped.
   * - A table that hides something is renamed, becomes a partition, or loses a partition. Or a new table has its columns.
   * - A new column or table contains a hidden value.
   *
   * If an entry hides data but applies to no table, its name may be misspelled. A pattern then publishes no table that the entry could
   * have meant.
   *
   * Within a table, every published row is checked. A new column must not equal a hidden value of at least 4 characters, or contain one of at
   * least 8. Between tables, each new column is sampled once: the source looks for its values from up to 200 rows, if they have at least 8
   * characters, in up to 20,000 rows of each table that withholds data. If that takes over 3 seconds, it searches only 200 rows. It cannot
   * tell which table had a value first, so an excluded audit log can stop the new tables that it records.
   *
   * **These checks have gaps, so hide the target of a migration before you run it.** They miss:
   *
   * - values that SQL transforms, or writes into an older column
   * - values above 10 kB, booleans, enums and timestamps
   * - between tables, also numbers, values outside the samples or written later, and values that an older, published column has, too
   * - between tables, also values that the other table no longer has or only omits from `columns`, and tables that the source may not read
   * - the keys, columns such as `user_id`, single words, dates and UUIDs of rows that `where` or `[]` hides
   * - the ordinary values of an excluded table without a key
   */
  allow?: readonly string[] | undefined;
}

/** A source's configured tables. `tablesOf` expands the patterns. */
export interface ConfiguredTables extends Decisions {
  /** Targets for the explicitly listed tables. */
  tables: readonly AttachedTable[];
  /** The first matching pattern wins. */
  patterns?: readonly TablePattern[];
  /** The tables that the config excludes with an empty list. */
  leftOut?: readonly string[];
}

/** A configured source, with defaults applied to its tables. */
export interface ConfiguredSource {
  port?: number;
  /** Undefined if a plugin provides the source. */
  attached?: ConfiguredTables & { url: string | undefined };
}

/** The body of a message that carries a row. */
interface RowMessage {
  message_id: string;
  origin: { system: string; table: string };
  /** The primary key's column names and values. */
  key: Readonly<Record<string, string>>;
  data: Readonly<Record<string, string | null>>;
}

/**
 * The options of {@link copyOf}. After you change `columns`, `except`, `where` or `map`, restart the source, which then publishes all rows
 * again.
 */
export interface CopyOptions extends Partial<Omit<Copying, 'hasAllColumns' | 'map'>> {
  /**
   * Changes a row before it leaves the source, for example to mask a value. It gets each value as PostgreSQL's text or null, and must return
   * the same columns with the same key. It must be synchronous and deterministic. If it throws, the row becomes a dead letter.
   *
   * The source notices a change by the text of the function. If you only change something that it calls, use {@link republish}.
   *
   * To learn which columns the function hides, the source reads its text and calls it with made-up rows, which can miss a column. A dead
   * letter of this function has neither the row's values nor the text of the error, which could quote a value.
   */
  map?: ((row: TextRow) => Readonly<Record<string, string | number | bigint | boolean | null>>) | undefined;
  /**
   * The columns to copy besides the key.
   * @defaultValue all columns, including those that are added later
   */
  columns?: readonly string[];
  /**
   * The table in the destination. `*` stands for the name of the source's table, as in `replica.*`.
   * @defaultValue the name of the source's table
   */
  table?: string;
  /**
   * The name of the kind. `*` stands for the default, as in `billing.*`. Two sources with tables of the same name need this option.
   * @defaultValue the table's name, without `public.`, and with `_` for spaces and special characters
   */
  name?: string;
  /** The kind's previous names, oldest first. */
  aliases?: readonly string[];
  /** Makes this the primary kind, which gets the messages that have no type. */
  primary?: true;
  /**
   * The lane of the kind. Copies run no handlers, so they can share a lane without blocking each other.
   * @defaultValue `'copies'`
   */
  lane?: string | LaneOptions;
  /**
   * How often and when a row that fails is tried again.
   *
   * A row that waits for a foreign key gets additional attempts while other rows keep arriving. It becomes a dead letter once the copies have
   * been idle for most of its retry delays, which is 30 seconds by default, or after 100 attempts if the first copy is complete. So a
   * stopped table can cause dead letters in the tables that refer to it.
   * @defaultValue the settings `MAX_ATTEMPTS` and `RETRY_DELAYS`
   */
  retries?: RetryOptions;
  /**
   * How long the records of finished messages are kept. This never deletes a copied row.
   * @defaultValue the config's `keep`
   */
  keep?: AnyKind['keep'];
  /**
   * Columns that are copied, but are hidden on the dashboard and in the live feed, notifications and logs. Each name means a whole column.
   * A missing column stops tables as it does in `except`. A hidden key column still appears in the output of `verify`, and
   * in the cursor `next` of the API's list of unaccounted rows.
   */
  hide?: readonly string[];
  /** An SQL file that creates the table in the destination, unless the table exists. */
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
    // Cast `map` instead of wrapping it, because the source hashes the function's code to detect changes. The cast is safe, since the
    // source converts whatever values it returns to text.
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
        // The sink picks the columns it needs, so avoid cloning `data` if it already includes the key.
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
 * Derives a kind name from a table name: `public."Line items"` becomes `Line_items`. The name `ticket` is reserved, so it keeps its schema
 * prefix. Copies with a column list pass false for `keepsLetters`, because their stored messages have ASCII-only kind names.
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
