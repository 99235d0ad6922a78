// The options of a kind that copies a table.

/** A source table row, with values in PostgreSQL text format. */
export type TextRow = Readonly<Record<string, string | null>>;

/** How `copyOf` copies a table. */
export interface Copying {
  /** True if `copyOf` was called without a column list. The kind's `columns` is then empty, and each message supplies its own columns. */
  hasAllColumns: boolean;
  /**
   * Creates the table in the destination, and adapts it to the migrations of the source.
   *
   * A column becomes `text` if the destination lacks its extension or has another type with the same name, or if its type is the row type of
   * a table or a user-defined multirange. A new column publishes all rows again, unless it starts with nulls, the copy never had a column
   * with its name, and there is no `map`.
   * @defaultValue `false`
   */
  create: boolean;
  /**
   * Which attempts are recorded. `failures` records only failed attempts and the attempt after each, which saves work. The others are then
   * missing from Kafka and the exchange `attempts`, but still count in totals and metrics. The dashboard lists only a few of them, while
   * logs, traces and listeners get them all.
   * @defaultValue `'all'`
   */
  record: 'all' | 'failures';
  /**
   * Columns that never leave the source. They cannot be part of the key. If the table lacks one of them, it stops, because the name may be
   * misspelled. If no table of a pattern has the column, those with a similar column stop, or else the source warns.
   */
  except?: readonly string[] | undefined;
  /**
   * An SQL condition, such as `not is_test`, that selects the rows to publish. A row that does not match is published as a deletion, so its
   * key still reaches RabbitMQ. The condition must depend only on the row: no subqueries, no clock and no volatile functions.
   *
   * Write column names without their table. A result of null counts as false. Your own functions must be `immutable`.
   */
  where?: string | undefined;
  /** Transforms a row before it leaves the source. Must be deterministic and must not change the key. */
  map?: ((row: TextRow) => TextRow) | undefined;
}
