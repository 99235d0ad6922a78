import type { TObject } from 'typebox';
import type { RecordedContent } from './attempt-record.ts';
import type { SendingBack } from './from.ts';
import type { When } from './later.ts';
import type { Checker } from './numbers.ts';
import type { Metadata } from './received.ts';
import type { RowKey } from './row-key.ts';
import type { AttemptContext, Query, Row, StepDone } from './steps.ts';
import type { StoreContext, StoreDeadContext, StoreEntry, StoreManyContext } from './store.ts';
import { hasMethods, NAME, rule } from '../runtime/arguments.ts';

export type { AttemptContext, Query, Row };

/**
 * Processes one message and returns the row to store in the destination. Side effects must be idempotent, because the handler runs again if the
 * process dies before the attempt is settled. Throw an `InvalidMessageError` if retrying cannot help. Any other error counts as one failed attempt.
 */
export type Handler<Message, Context extends AttemptContext = AttemptContext> = (
  message: Message,
  context: Context,
) => Promise<Row | StepDone> | Row | StepDone;

/** A string or an integer. `42` and `'42'` are the same group. */
export type GroupKey = string | number | bigint | null;

/** A kind of message. The rest of the system uses kinds only through this interface. */
export interface Kind<Message, Result = Row> extends KindOptions {
  /** Sent as the AMQP `type` property of each message. */
  name: string;
  /** Validates the parsed body of a message. Throws an error that names the first invalid field. */
  read(body: unknown): Message;
  /** Returns the message's display name, if any. The body has not been validated. */
  title(body: unknown): string | undefined;
  record(message: Message): RecordedContent;
  handle(message: Message, context: AttemptContext): Promise<Result | StepDone> | Result | StepDone;
  /** Runs instead of `handle` when a source row is deleted. */
  onDelete?(key: RowKey, context: AttemptContext): unknown;
  /** See `Store`. */
  store?(result: Result, context: StoreContext): unknown;
  /** See `StoreMany`. */
  storeMany?(batch: StoreEntry<Result>[], context: StoreManyContext): unknown;
  /** Runs instead of `store` or `storeMany` when a source row is deleted. */
  storeDeletion?(key: RowKey, context: StoreContext): unknown;
  /** Runs in the transaction that makes a readable message a dead letter. */
  storeDead?(message: Message, context: StoreDeadContext): unknown;
  /** Throws an `InvalidMessageError` if the message can never be stored. Also validates edits before they are published. */
  check?(message: Message): void;
  /** Returns the message's group, such as its account or tenant, or null for no group. Groups are served round-robin. */
  group?(message: Message): GroupKey;
  /** Returns an integer. Messages with higher numbers start first. */
  priority?(message: Message): number;
  debounce?: DebounceTimes & { key(message: Message): GroupKey };
  /** Returns a key. A message does not run if another one with its key has not ended. */
  unique?(message: Message): GroupKey;
  /** Sets the due time for webhooks and queue messages, since their senders cannot. Return undefined to run immediately. */
  later?(message: Message): When | undefined;
}

export interface Schedule<Data = unknown> {
  /** Five fields, such as `0 3 * * *`, or six with the seconds first. */
  cron: string;
  /** A name such as `Europe/Lisbon`. Defaults to UTC. */
  timeZone?: string | undefined;
  /** The data of each run. Defaults to `{}`. */
  data?: Data;
}

export interface DebounceTimes {
  /** How long a message waits for a newer one, such as `5s`. With `0s`, it is only replaced while it waits for a free slot or an earlier run. */
  wait: string;
  /** The longest time that newer messages can postpone a run, counted from the first one. By default, there is no limit. */
  maxWait?: string | undefined;
}

/** Whether the kind's messages can replace each other. Uniqueness is a rule of debouncing, so both have a debounce key. */
export const hasDebounceKey = ({ debounce, unique }: Partial<AnyKind>): boolean => (debounce ?? unique) !== undefined;

/** Whether the kind's messages have to be accepted in the order in which they were sent. Their order decides which one is replaced. */
export const needsSendOrder = (kind: AnyKind): boolean => kind.ordered === true || hasDebounceKey(kind);

/** The members of `Kind` that do not depend on the message type. */
export interface KindOptions {
  /** The kind's previous names, oldest first. Messages sent under an old name are still processed by this kind. */
  aliases?: readonly string[];
  /** Marks the primary kind, which handles untyped messages and uses `primary_queue` unless it specifies a lane. Defaults to the first kind in the config. */
  primary?: true;
  /** The sink that receives the handler's results. Inferred from `store` and `table` by default. */
  sink?: SinkName;
  schedule?: Schedule | undefined;
  /** The step names, in order. */
  steps?: readonly string[];
  /** Maps each renamed step to its current name, and each removed step to null. */
  formerSteps?: Readonly<Record<string, string | null>>;
  /** Whether the kind has a handler for a received message's type. If not, the message is counted and ignored. By default, all types are handled. */
  handles?(metadata: Metadata & { error?: string | undefined }): boolean;
  /** @internal The keys of `on`. */
  handledTypes?: readonly string[];
  /** The lane that processes this kind's messages: either a name or an options object with limits. */
  lane?: string | LaneOptions;
  /** Processes each group's messages one at a time, in the order they were accepted. Requires `group`. */
  ordered?: boolean;
  /** Whether a dead letter blocks the rest of its ordered group until it is redriven or discarded. Defaults to `block`. */
  onDead?: 'block' | 'pass';
  retries?: RetryOptions;
  /** Replaces `HANDLER_TIMEOUT` for this kind: up to `48h` for each attempt or step. Operators can watch and cancel its running jobs. */
  timeout?: string;
  /** How long finished messages are kept. Omitted fields fall back to the config's `keep`. */
  keep?: KeepOptions | 'forever' | undefined;
  /** Fields to redact from the desk, the feed, notifications and logs, such as `email` or `card.number`. Names match at any depth. */
  hide?: readonly string[];
  /**
   * Returns the column values that identify a message's source row. The body has not been validated, so some may be missing. Edits cannot
   * change these values, and only one message is stored per combination.
   */
  identify?(body: unknown): Row;
  /** The destination table, schema-qualified unless it is in `public`. Example: `clinic.visits`. */
  table?: string;
  /** The columns that the handler returns, excluding `message_id`. */
  columns?: readonly string[];
  hasNoMessageId?: true;
  /** The table's key columns. An existing row with the same key is replaced. By default, each message gets its own row, keyed by `message_id`. */
  key?: readonly string[];
  /** Set if each message is a source row containing the kind's `columns` in PostgreSQL text format. Only sources may send these messages. */
  verbatim?: true;
  /** An SQL file that creates the table. Undefined if the table already exists. */
  schema?: URL;
  /**
   * A folder of SQL migrations for the table. Each runs once per database, in name order, even if the table is new. All kinds share one
   * migration history, so use unique names such as `0002_visits.sql`.
   */
  migrations?: URL;
  /** Returns a template body that an operator can fill in to replace an unreadable message. */
  template?(messageId: string, source: string): Record<string, unknown>;
  /** A shell command that sends sample messages. Shown on the live page until the first message arrives. */
  sample?: string;
  /** Undefined if the kind's messages only arrive through the broker. */
  http?: HttpRoute;
  /** Non-fatal problems in the kind's definition. They are reported as config warnings. */
  warnings?: readonly string[];
  /** @internal Set if the kind holds another program's dead letters. A redrive sends them back unchanged. */
  sendsBack?: SendingBack;
  /** @internal Used to find the fields that the kind's schema declares as numbers. */
  schemaChecker?: Checker;
  /** @internal Set by `startForTest`, whose `send` stands in for every system that this kind waits for. */
  matchesAnySystem?: boolean;
  /** @internal The options passed to `copyOf`. */
  copying?: Copying;
  /** @internal Set if the kind is a placeholder for a table pattern. Returns the target for a source table that matches the pattern. */
  standsFor?: (source: string, table: string) => AttachedTable | undefined;
  /** @internal Set if a pattern created the kind for this table. */
  matched?: { source: string; table: string };
}

/** A source table row, with values in PostgreSQL text format. */
export type TextRow = Readonly<Record<string, string | null>>;

/** How `copyOf` copies a table. */
export interface Copying {
  /** True if `copyOf` was called without a column list. The kind's `columns` is then empty, and each message supplies its own columns. */
  hasAllColumns: boolean;
  /** Creates the destination table and keeps it in sync with source migrations. Defaults to false. */
  create: boolean;
  /** Which attempts to log. `failures` logs only failed attempts and attempts that follow a failure. Defaults to `all`. */
  record: 'all' | 'failures';
  /** Columns that never leave the source. */
  except?: readonly string[] | undefined;
  /** An SQL condition evaluated in the source. A row that no longer matches is treated as deleted. */
  where?: string | undefined;
  /** Transforms a row before it leaves the source. Must be deterministic and must not change the key. */
  map?: ((row: TextRow) => TextRow) | undefined;
}

/** A target: a table paired with one of its kinds, plus the `copyOf` options. */
export interface AttachedTable {
  table: string;
  kind: AnyKind;
  deletes: 'keep' | 'follow';
  /** Undefined means all columns not listed in `except`. */
  columns: readonly string[] | undefined;
  except?: readonly string[] | undefined;
  where?: string | undefined;
  map?: Copying['map'];
  /** The pattern that matched the table. Undefined if the config lists the table explicitly. */
  pattern?: string | undefined;
}

/** A kind whose handler returns a row for its table. */
export interface TableKind<Message = unknown> extends Kind<Message> {
  table: string;
  columns: readonly string[];
}

/** A `TableKind` whose HTTP route, if it has one, is guaranteed to have a response text (`answer`). Webhook routes have no such text. */
export type AnsweringKind<Message = unknown> = TableKind<Message> & { http?: { answer: string } };

export const DEFAULT_ANSWER = 'The message was accepted.';

export const hasTable = (kind: AnyKind): kind is TableKind => kind.table !== undefined;

/** Kinds refer to sinks by name, so that importing a kind does not load a database driver. */
export type SinkName = 'none' | 'row' | 'copy' | 'store';

export const hasStore = (kind: AnyKind): boolean => kind.store !== undefined || kind.storeMany !== undefined;

export const sinkNameOf = (kind: AnyKind): SinkName =>
  kind.sink ?? (hasStore(kind) ? 'store' : kind.table === undefined ? 'none' : 'row');

/** Controls how consumers process a kind's messages. */
export interface LaneOptions {
  /** Kinds with the same lane name share a lane. By default, each kind has its own lane. */
  name?: string;
  /** The maximum number of concurrent handlers per consumer. Defaults to one per in-flight message. */
  concurrency?: number;
  /** The per-consumer rate limit for starting handlers, such as `50/s`, `100/10s` or `1000/d`. */
  rate?: string;
  /** Limits for the whole lane, across all consumers. */
  total?: LimitOptions;
  /** Limits for each group, across all consumers. */
  perGroup?: LimitOptions;
}

export type LimitOptions = Pick<LaneOptions, 'concurrency' | 'rate'>;

/** A kind's retry policy. Omitted fields fall back to the `MAX_ATTEMPTS` and `RETRY_DELAYS` settings. */
export interface RetryOptions {
  /** How many attempts a message gets before it is dead-lettered. */
  attempts?: number;
  /** The delay before each retry, such as `['1s', '10s', '5m']`. The last one repeats. */
  delays?: readonly string[];
  /** An alternative to `delays`. The delay starts at `first`, and doubles with each retry until it reaches `max`. */
  backoff?: { first: string; max: string };
  /** Randomizes each delay by up to this fraction: 0.2 means plus or minus 20%. Defaults to 0. */
  jitter?: number;
}

/** How long finished messages stay in the destination. Each value is `forever` or a duration such as `30d`, `12h`, `5m` or `90s`. */
export interface KeepOptions {
  /** For messages that have succeeded. */
  stored?: string | undefined;
  /** For discarded and canceled messages. */
  discarded?: string | undefined;
  /** For the data of messages that have succeeded. By default, or with `false`, it is not kept. */
  data?: string | false | undefined;
  /** For what their handlers have returned, as JSON of up to 256 KiB. By default, or with `false`, it is not kept. */
  result?: string | false | undefined;
}

export interface ProjectKeepOptions extends KeepOptions {
  /** For the audit log and finished operations. Defaults to the longer of `stored` and `discarded`. */
  audit?: string | undefined;
}

export interface HttpRoute {
  path: string;
  /** The request body's schema. The body becomes the message's `data`. */
  data: TObject;
  /** @internal `data` only documents the body, because the kind also accepts data that it has to complete or convert. */
  isValidatedByKind?: true;
  /** If set, requests must come from an operator or carry an API token with the `sender` role. By default, anyone can send. */
  role?: 'sender';
  /** The response text for an accepted request. Defaults to "The message was accepted." */
  answer?: string;
  /**
   * Fills in server-side fields, such as names and timestamps. The result is stored instead of the request body. `acceptLanguage` is the
   * request's Accept-Language header.
   */
  complete?(data: object, context: { query: Query; acceptLanguage: string | undefined }): Promise<object>;
  /**
   * Resolves with true if a message has permanently failed from the sender's point of view, for example because a payment was declined.
   * Repeating the request then creates a new message. By default, dead and discarded messages count as failed.
   */
  hasFailed?: (messageId: string, query: Query) => Promise<boolean>;
}

export type AnyKind = Kind<unknown, unknown>;

/** @internal */
export const KIND = rule('a kind, as defineKind returns it', (value) => hasMethods(value, 'read'));
/** @internal */
export const KIND_OR_NAME = rule('a kind or its name', (value) => NAME.accepts(value) || KIND.accepts(value));
/** @internal For functions that only read the name of a kind. */
export const NAMED = rule(KIND_OR_NAME.expected, (value) =>
  NAME.accepts((value as AnyKind | undefined)?.name ?? value),
);

/** The configured kinds, keyed by name. `get` also accepts aliases. */
export type Kinds = ReadonlyMap<string, AnyKind> & {
  /** The config's `keep` option. */
  readonly keep?: ProjectKeepOptions | 'forever' | undefined;
  /** The config's `broker` option. */
  readonly broker?: boolean | undefined;
  /** @internal The names of the kinds of attached tables. Undefined if the config has no sources. */
  readonly ofTables?: readonly string[] | undefined;
  /** @internal The hidden fields of other configs on this destination, by kind. Web processes fill this in. */
  readonly hiddenByOthers?: Map<string, readonly string[]>;
};

/** Only code that assembles a process may ask this. All other code gets an object that works either way. */
export const hasBroker = (kinds: Kinds): boolean => kinds.broker !== false;

export class KindsByName extends Map<string, AnyKind> {
  readonly keep: Kinds['keep'];
  readonly broker: Kinds['broker'];
  /** @internal */
  readonly ofTables: Kinds['ofTables'];
  /** @internal */
  readonly hiddenByOthers = new Map<string, readonly string[]>();

  constructor(entries: Iterable<readonly [string, AnyKind]> = [], options: Partial<Kinds> = {}) {
    super(entries);
    this.keep = options.keep;
    this.broker = options.broker;
    this.ofTables = options.ofTables;
  }

  override get(name: string): AnyKind | undefined {
    return super.get(name) ?? [...this.values()].find(({ aliases }) => aliases?.includes(name));
  }
}

export const mapKinds = (kinds: Kinds, change: (kind: AnyKind) => AnyKind): Kinds =>
  new KindsByName(
    [...kinds].map(([name, kind]) => [name, change(kind)]),
    kinds,
  );

export const namesOf = ({ name, aliases = [] }: AnyKind): string[] => [name, ...aliases];

/** Returns the original name of a kind, so that a key identifies the same message before and after a rename. */
export const firstNameOf = (kind: AnyKind | string): string =>
  typeof kind === 'string' ? kind : (kind.aliases?.[0] ?? kind.name);

/** Looks up a kind by name or alias and returns all its names. Returns just `name` if the kind is unknown. */
export function namesFor(name: string, kinds: Kinds): string[] {
  const known = kinds.get(name);
  return known ? namesOf(known) : [name];
}

/** Returns the kind that handles untyped messages. Kinds created from a pattern never qualify. */
export function primaryKindOf(kinds: Kinds): AnyKind | undefined {
  const all = [...kinds.values()];
  return all.find(({ primary }) => primary) ?? all.find(({ standsFor, matched }) => !standsFor && !matched);
}

/** Message types that `rabbitmq/tickets.ts` and `rabbitmq/commands.ts` use. */
const RESERVED = ['ticket', 'ingestion:command'];

/** Throws a `TypeError` if a name or alias is reserved or duplicated, or if more than one kind is primary. */
export function kindsOf(...kinds: readonly AnyKind[]): Kinds {
  const byName = new KindsByName(kinds.map((kind) => [kind.name, kind]));
  const name = RESERVED.find((reserved) => byName.has(reserved));
  if (name !== undefined) throw new TypeError(`"${name}" is reserved: give this kind of message another name`);
  if (byName.size < kinds.length) throw new TypeError('two kinds of messages have the same name');
  for (const kind of kinds) checkAliases(kind, kinds);
  const [first, second] = kinds.filter(({ primary }) => primary);
  if (first && second)
    throw new TypeError(`"${first.name}" and "${second.name}" both have primary: true. Remove it from one of them`);
  return byName;
}

function checkAliases(kind: AnyKind, all: readonly AnyKind[]): void {
  const aliases: unknown = kind.aliases ?? [];
  if (!Array.isArray(aliases) || !aliases.every((alias) => typeof alias === 'string' && alias !== ''))
    throw new TypeError(`the aliases of "${kind.name}" must be a list of its earlier names`);
  for (const alias of kind.aliases ?? []) {
    if (RESERVED.includes(alias))
      throw new TypeError(`"${alias}" is reserved: remove it from the aliases of "${kind.name}"`);
    const other = all.find((one) => one.name === alias || (one !== kind && one.aliases?.includes(alias)));
    if (other)
      throw new TypeError(`the alias "${alias}" of "${kind.name}" is also a name of "${other.name}". Remove the alias`);
  }
}

/** @internal Whether the kind's destination table may still be missing at startup. This applies to tables that we create or that a pattern has matched. */
export const appearsLater = ({ copying, matched }: AnyKind): boolean =>
  copying?.create === true || matched !== undefined;
