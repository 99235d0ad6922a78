import type { TObject } from 'typebox';
import type { RecordedContent } from './attempt-record.ts';
import type { SendingBack } from './from.ts';
import type { When } from './later.ts';
import type { Checker } from './numbers.ts';
import type { Metadata } from './received.ts';
import type { RowKey } from './row-key.ts';
import type { AttemptContext, Query, Row, StepDone } from './steps.ts';
import type { StoreContext } from './store.ts';

export type { AttemptContext, Query, Row };

/**
 * Processes one message and returns the row to store in the destination. It may run more than once for the same attempt,
 * because the process can die before the attempt is settled. So its side effects must be idempotent. Throws an
 * `InvalidMessageError` if no attempt can ever succeed. Any other error counts as one failed attempt.
 */
export type Handler<Message, Context extends AttemptContext = AttemptContext> = (
  message: Message,
  context: Context,
) => Promise<Row | StepDone> | Row | StepDone;

/** A string of up to 255 bytes, or an integer, which names the same group as its digits. */
export type GroupKey = string | number | bigint | null;

/** A kind of message. The rest of the system uses kinds only through this interface. */
export interface Kind<Message, Result = Row> extends KindOptions {
  /** The AMQP property `type` of its messages. */
  name: string;
  /** Validates the parsed body of a message. Throws an error that names the first invalid field. */
  read(body: unknown): Message;
  /** The display name of a message. The body is unchecked, so it may not have one. */
  title(body: unknown): string | undefined;
  record(message: Message): RecordedContent;
  handle(message: Message, context: AttemptContext): Promise<Result | StepDone> | Result | StepDone;
  /** Runs instead of `handle` when a row of a source table is deleted. */
  onDelete?(key: RowKey, context: AttemptContext): unknown;
  /** See `Store`. */
  store?(result: Result, context: StoreContext): unknown;
  /** Runs instead of `store` when a row of a source table is deleted. */
  storeDeletion?(key: RowKey, context: StoreContext): unknown;
  /** Throws an `InvalidMessageError` if the message can never be stored. Also validates edits before they are published. */
  check?(message: Message): void;
  /** Names the group of a message, such as its account or tenant. Groups take turns. Null means that it has none. */
  group?(message: Message): GroupKey;
  /** Schedules a webhook or a message from a queue, whose senders cannot name a time. Undefined means at once. */
  later?(message: Message): When | undefined;
}

/** The members of a kind that do not depend on the type of its messages. */
export interface KindOptions {
  /** The kind's earlier names, oldest first. Messages that still have one of them are processed as messages of this kind. */
  aliases?: readonly string[];
  /**
   * The primary kind uses `primary_queue`, unless it names a lane, and it handles messages without a type. By default, the first kind of a config
   * is primary.
   */
  primary?: true;
  /** The sink that gets the results of the handler. By default, it follows from `store` and `table`. */
  sink?: SinkName;
  /** The names of its steps, in order. */
  steps?: readonly string[];
  /** Whether the kind has a handler for this type of received message. If not, the message is counted and ignored. By default, it handles all. */
  handles?(metadata: Metadata & { error?: string | undefined }): boolean;
  /** @internal The names in `on`. */
  handledTypes?: readonly string[];
  /** The lane in which its messages are processed, by name or with its limits. */
  lane?: string | LaneOptions;
  /** The messages of a group take effect one at a time, in the order in which they were accepted. It needs `group`. */
  ordered?: boolean;
  /** Whether a dead letter holds up the rest of its ordered group until it is redriven or discarded. By default `block`. */
  onDead?: 'block' | 'pass';
  retries?: RetryOptions;
  /** How long finished messages are kept. Missing fields come from `keep` of the config. */
  keep?: KeepOptions | 'forever' | undefined;
  /** Fields that the desk, the feed, notifications and logs never show, such as `email` or `card.number`. Names match at any depth. */
  hide?: readonly string[];
  /**
   * The columns that identify the source row of a message. The body is unchecked, so some may be missing. Edits cannot change
   * them, and only one message with the same values is stored.
   */
  identify?(body: unknown): Row;
  /** The destination table, with its schema unless that is `public`: `clinic.visits`. */
  table?: string;
  /** The columns that the handler returns, without `message_id`. */
  columns?: readonly string[];
  hasNoMessageId?: true;
  /**
   * Columns of the table that identify a row. If such a row exists, it is replaced. By default, each message has its own row, which `message_id`
   * identifies.
   */
  key?: readonly string[];
  /**
   * Set if the messages are rows of source tables with the `columns` of the kind, and all values are text, as PostgreSQL writes them. Only sources
   * may send them.
   */
  verbatim?: true;
  /** An SQL file that creates the table. Undefined if the table already exists. */
  schema?: URL;
  /**
   * A folder of SQL files that change the table after its release. They run once in each database, sorted by name, and a new table
   * gets them too. Since all kinds share the list of files that have run, name them like `0002_visits.sql`.
   */
  migrations?: URL;
  /** A message to fill in, for an operator who has to replace an unreadable one. */
  template?(messageId: string, source: string): Record<string, unknown>;
  /** A shell command that sends messages for a first try. The live page shows it until the first message arrives. */
  sample?: string;
  /** Undefined if such messages only arrive through the broker. */
  http?: HttpRoute;
  /** Mistakes in its definition that do not prevent a start. They become warnings of the config. */
  warnings?: readonly string[];
  /** @internal Set if its messages are dead letters of another program, which a redrive sends back unchanged. */
  sendsBack?: SendingBack;
  /** @internal Finds the fields that its schema declares as numbers. */
  schemaChecker?: Checker;
  /** @internal The options of `copyOf`. */
  copying?: Copying;
  /** @internal Set if the kind is the placeholder of a pattern. Returns the target that the pattern gives to a table of a source. */
  standsFor?: (source: string, table: string) => AttachedTable | undefined;
  /** @internal Set if a pattern created the kind for this table. */
  matched?: { source: string; table: string };
}

/** A row of a source table. Its values are strings, as PostgreSQL writes them. */
export type TextRow = Readonly<Record<string, string | null>>;

/** How `copyOf` copies a table. */
export interface Copying {
  /** True if `copyOf` was given no list of columns. `columns` of the kind is then empty, and a row has the columns of its message. */
  hasAllColumns: boolean;
  /** Creates the table in the destination, and keeps it up to date with the migrations of the source. By default false. */
  create: boolean;
  /** Which attempts are logged. `failures` records only failed attempts and the ones that follow them. By default `all`. */
  record: 'all' | 'failures';
  /** Columns that never leave the source. */
  except?: readonly string[] | undefined;
  /** An SQL condition that the source evaluates. A row that stops meeting it counts as deleted. */
  where?: string | undefined;
  /** Changes the values of a row before it leaves the source. It must always give the same result, and cannot change the key. */
  map?: ((row: TextRow) => TextRow) | undefined;
}

/** A target: a table together with one of its kinds. It includes the options of `copyOf`. */
export interface AttachedTable {
  table: string;
  kind: AnyKind;
  deletes: 'keep' | 'follow';
  /** Undefined means all but those in `except`. */
  columns: readonly string[] | undefined;
  except?: readonly string[] | undefined;
  where?: string | undefined;
  map?: Copying['map'];
  /** The pattern that matched the table. Undefined if the config names it. */
  pattern?: string | undefined;
}

/** A kind whose handler returns a row for its table. */
export interface TableKind<Message = unknown> extends Kind<Message> {
  table: string;
  columns: readonly string[];
}

/** A kind with a table whose route has an `answer`, unless it is a webhook. */
export type AnsweringKind<Message = unknown> = TableKind<Message> & { http?: { answer: string } };

export const DEFAULT_ANSWER = 'The message was accepted.';

export const hasTable = (kind: AnyKind): kind is TableKind => kind.table !== undefined;

/** Kinds only name their sink, so that a file of kinds loads no database driver. */
export type SinkName = 'none' | 'row' | 'copy' | 'store';

export const sinkNameOf = (kind: AnyKind): SinkName =>
  kind.sink ?? (kind.store ? 'store' : kind.table === undefined ? 'none' : 'row');

/** How consumers work through the messages of a kind. */
export interface LaneOptions {
  /** Kinds that name the same lane share it. By default, each kind has its own lane. */
  name?: string;
  /** The largest number of handlers that a consumer runs at the same time. By default, one for each message in flight. */
  concurrency?: number;
  /** The largest number of handlers that a consumer starts in a period, such as `50/s`, `100/10s` or `1000/d`. */
  rate?: string;
  /** The limits of the lane for all consumers together. */
  total?: LimitOptions;
  /** The limits of each group for all consumers together. */
  perGroup?: LimitOptions;
}

export type LimitOptions = Pick<LaneOptions, 'concurrency' | 'rate'>;

/** How often and when a kind of messages is retried. Missing fields come from the settings `MAX_ATTEMPTS` and `RETRY_DELAYS`. */
export interface RetryOptions {
  /** How many attempts a message gets before it is dead-lettered. */
  attempts?: number;
  /** The delay before each retry, such as `['1s', '10s', '5m']`. The last one repeats. */
  delays?: readonly string[];
  /** Varies each delay at random by up to this share, such as 0.2 for 20 percent more or less. By default 0. */
  jitter?: number;
}

/** How long finished messages stay in the destination. Each time is `forever`, or a duration such as `30d`, `12h`, `5m` or `90s`. */
export interface KeepOptions {
  /** For messages that have succeeded. */
  stored?: string | undefined;
  /** For discarded and canceled messages. */
  discarded?: string | undefined;
}

export interface ProjectKeepOptions extends KeepOptions {
  /** For the audit log and finished operations. By default, the longer of the other two. */
  audit?: string | undefined;
}

export interface HttpRoute {
  path: string;
  /** The schema of the request body, which becomes `data` of the message. */
  data: TObject;
  /** @internal `data` only documents the body, because the kind also accepts data that it has to complete or convert. */
  isValidatedByKind?: true;
  /** With `sender`, a request needs an API token with this role, or an operator. By default, anyone can send. */
  role?: 'sender';
  /** The text of the response to an accepted request. By default, it says that the message was accepted. */
  answer?: string;
  /**
   * Fills in the fields that the server sets, such as names and times. The result is stored instead of the request. `acceptLanguage` is the
   * request's header.
   */
  complete?(data: object, context: { query: Query; acceptLanguage: string | undefined }): Promise<object>;
  /**
   * Resolves with true if a message has failed for good from its sender's point of view, for example because a payment was declined. The same
   * request then starts a new message. Without this function, that applies to dead and discarded messages.
   */
  hasFailed?: (messageId: string, query: Query) => Promise<boolean>;
}

export type AnyKind = Kind<unknown, unknown>;

/** The kinds of a config by name. `get` also finds a kind by one of its aliases. */
export type Kinds = ReadonlyMap<string, AnyKind> & {
  /** The option `keep` of the config. */
  readonly keep?: ProjectKeepOptions | 'forever' | undefined;
};

export class KindsByName extends Map<string, AnyKind> {
  readonly keep: Kinds['keep'];

  constructor(entries: Iterable<readonly [string, AnyKind]> = [], keep?: Kinds['keep']) {
    super(entries);
    this.keep = keep;
  }

  override get(name: string): AnyKind | undefined {
    return super.get(name) ?? [...this.values()].find(({ aliases }) => aliases?.includes(name));
  }
}

export const mapKinds = (kinds: Kinds, change: (kind: AnyKind) => AnyKind): Kinds =>
  new KindsByName(
    [...kinds].map(([name, kind]) => [name, change(kind)]),
    kinds.keep,
  );

/** All names that the messages of a kind may have. */
export const namesOf = ({ name, aliases = [] }: AnyKind): string[] => [name, ...aliases];

/** Like `namesOf`, given a name or an alias. A kind that the config lacks has only the given name. */
export function namesFor(name: string, kinds: Kinds): string[] {
  const known = kinds.get(name);
  return known ? namesOf(known) : [name];
}

/** The kind that handles messages without a type. It never comes from a pattern. */
export function primaryKindOf(kinds: Kinds): AnyKind | undefined {
  const all = [...kinds.values()];
  return all.find(({ primary }) => primary) ?? all.find(({ standsFor, matched }) => !standsFor && !matched);
}

/** Message types that `rabbitmq/tickets.ts` and `rabbitmq/commands.ts` use. */
const RESERVED = ['ticket', 'ingestion:command'];

/** Throws a `TypeError` for a reserved or duplicate name or alias, and for a second primary kind. */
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

/** Whether the table of a kind may be missing at startup, because it only appears once its source has described it. */
export const appearsLater = ({ copying, matched }: AnyKind): boolean =>
  copying?.create === true || matched !== undefined;
