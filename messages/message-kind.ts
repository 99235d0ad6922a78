import type { TObject } from 'typebox';
import type { RecordedContent } from './attempt-record.ts';
import type { Copying } from './copying.ts';
import type { SendingBack } from './from.ts';
import type { DebounceTimes, GroupKey, PassedOptions, ProjectKeepOptions, Schedule } from './kind-options.ts';
import type { When } from './later.ts';
import type { Checker } from './numbers.ts';
import type { Metadata } from './received.ts';
import type { RetryRules } from './retry-rules.ts';
import type { RowKey } from './row-key.ts';
import type { AttemptContext, Query, Row, StepDone } from './steps.ts';
import type { StoreContext, StoreDeadContext, StoreEntry, StoreManyContext } from './store.ts';
import { hasMethods, NAME, rule } from '../runtime/arguments.ts';
import { kindNameIn, splitKindName } from './virtual-hosts.ts';

export type { AttemptContext, Copying, Query, Row };
export type { TextRow } from './copying.ts';
export type {
  DebounceTimes,
  GroupKey,
  KeepOptions,
  LaneOptions,
  LimitOptions,
  ProjectKeepOptions,
  RetryOptions,
  Schedule,
} from './kind-options.ts';

/**
 * The type of a handler that you write apart from its kind, and that returns a row. Its side effects must be idempotent, because an attempt
 * runs again if its consumer dies. To use `log`, `send` or `services`, write `Handler<Data, HandlerContext>`.
 */
export type Handler<Message, Context extends AttemptContext = AttemptContext> = (
  message: Message,
  context: Context,
) => Promise<Row | StepDone> | Row | StepDone;

/**
 * A kind of job, as {@link defineKind} returns it. Pass it to functions such as `sendIn`. Consumers call its methods, so you rarely need
 * them. They take a job's whole envelope instead of its data. To run a handler in a test, use `tryKind`.
 */
export interface Kind<Message, Result = Row> extends KindOptions {
  /** The name of the kind. In RabbitMQ, it is the `type` property of each message. */
  name: string;
  /** Validates the parsed envelope of a job. Throws an error that names the first invalid field. */
  read(body: unknown): Message;
  /** Returns the title of a job, if it has one. The envelope has not been validated. */
  title(body: unknown): string | undefined;
  /** Returns what the attempt log shows about a job. */
  record(message: Message): RecordedContent;
  /** Runs the handler, or the next step. */
  handle(message: Message, context: AttemptContext): Promise<Result | StepDone> | Result | StepDone;
  /** Runs instead of `handle` when a source row is deleted. */
  onDelete?(key: RowKey, context: AttemptContext): unknown;
  /** Writes the handler's result. See {@link Store}. */
  store?(result: Result, context: StoreContext): unknown;
  /** Writes the results of many jobs. See {@link StoreMany}. */
  storeMany?(batch: StoreEntry<Result>[], context: StoreManyContext): unknown;
  /** Runs instead of `store` or `storeMany` when a source row is deleted. */
  storeDeletion?(key: RowKey, context: StoreContext): unknown;
  /** Runs in the transaction that makes a job with valid data a dead letter. */
  storeDead?(message: Message, context: StoreDeadContext): unknown;
  /** Throws an `InvalidMessageError` to refuse a job when it is sent or edited. */
  check?(message: Message): void;
  /** Returns the group of a job, or null for no group. */
  group?(message: Message): GroupKey;
  /** Returns the priority of a job. Higher numbers start first. */
  priority?(message: Message): number;
  /** @internal The function that `defineKind` got as `retries.attempts`. A number in that option overrides it. */
  attemptsOf?(message: Message): number;
  /** Lets a new job replace the waiting ones that have its debounce key. */
  debounce?: DebounceTimes & { key(message: Message): GroupKey };
  /** Returns a key that only one unfinished job can hold. */
  unique?(message: Message): GroupKey;
  /** Returns when a webhook or a message from an existing queue is due, or undefined for at once. */
  later?(message: Message): When | undefined;
}

/** Whether the kind's messages can replace each other. Uniqueness is a rule of debouncing, so both have a debounce key. */
export const hasDebounceKey = ({ debounce, unique }: Partial<AnyKind>): boolean => (debounce ?? unique) !== undefined;

/** Whether the kind's messages have to be accepted in the order in which they were sent. Their order decides which one is replaced. */
export const needsSendOrder = (kind: AnyKind): boolean => kind.ordered === true || hasDebounceKey(kind);

/** The members of a kind that do not depend on the type of its data. */
export interface KindOptions extends PassedOptions {
  /** Where the handler's results go. By default, this follows from `store` and `table`. */
  sink?: SinkName;
  /** The times at which the kind runs by itself. */
  schedule?: Schedule | undefined;
  /** The names of the steps, in order. */
  steps?: readonly string[];
  /** Maps each renamed step to its current name, and each removed step to null. */
  formerSteps?: Readonly<Record<string, string | null>>;
  /** Whether the kind has a handler for an event's type. If not, the event is counted and ignored. */
  handles?(metadata: Metadata & { error?: string | undefined }): boolean;
  /** @internal The keys of `on`. */
  handledTypes?: readonly string[];
  /** The fields whose values appear as `[hidden]`. */
  hide?: readonly string[];
  /**
   * Returns the column values that identify a message's source row. The body has not been validated, so some may be missing. Edits cannot
   * change these values, and only one message is stored per combination.
   */
  identify?(body: unknown): Row;
  /** The columns of `table` that the handler returns, without `message_id`. */
  columns?: readonly string[];
  /** The columns that identify a row in `table`. */
  key?: readonly string[];
  /** Set if each message is a source row containing the kind's `columns` in PostgreSQL text format. Only sources may send these messages. */
  verbatim?: true;
  /** Returns an envelope that an operator can fill in to replace an unreadable one. */
  template?(messageId: string, source: string): Record<string, unknown>;
  /** The kind's HTTP route, if it has one. */
  http?: HttpRoute;
  /** Mistakes in the kind's definition that do not prevent a start. They appear among the warnings of the config. */
  warnings?: readonly string[];
  /** @internal Set if the kind holds another program's dead letters. A redrive sends them back unchanged. */
  sendsBack?: SendingBack & { retries?: RetryRules };
  /** @internal Returns the kind for this one's letters in another virtual host. See `virtual-hosts.ts`. */
  inVirtualHost?: (virtualHost: string) => AnyKind;
  /** @internal Set on a kind from `inVirtualHost`. */
  virtualHost?: string;
  /** @internal Used to find the fields that the kind's schema declares as numbers. */
  schemaChecker?: Checker;
  /** @internal Set by `startForTest`, whose `send` stands in for every system that this kind waits for. */
  matchesAnySystem?: boolean;
  /** @internal Set by `startForTest`, so that the schedules of `scheduleIn` do not depend on the time of day. */
  startsNoRuns?: boolean;
  /** @internal The options passed to `copyOf`. */
  copying?: Copying;
  /** @internal Set if the kind is a placeholder for a table pattern. Returns the target for a source table that matches the pattern. */
  standsFor?: (source: string, table: string) => AttachedTable | undefined;
  /** @internal Set if a pattern created the kind for this table. */
  matched?: { source: string; table: string };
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

/** A kind whose handler returns a row for its `table`. */
export interface TableKind<Message = unknown> extends Kind<Message> {
  /** The table in which each job stores a row. */
  table: string;
  /** The columns that the handler returns, without `message_id`. */
  columns: readonly string[];
}

export const DEFAULT_ANSWER = 'The message was accepted.';

export const hasTable = (kind: AnyKind): kind is TableKind => kind.table !== undefined;

// Kinds refer to sinks by name, so that importing a kind does not load a database driver.
/** Where a kind's results go: nowhere, into a row of its `table`, into the copy of a source table, or to `store` or `storeMany`. */
export type SinkName = 'none' | 'row' | 'copy' | 'store';

export const hasStore = (kind: AnyKind): boolean => kind.store !== undefined || kind.storeMany !== undefined;

export const sinkNameOf = (kind: AnyKind): SinkName =>
  kind.sink ?? (hasStore(kind) ? 'store' : kind.table === undefined ? 'none' : 'row');

/**
 * The `http` option of a kind. Clients post a job's data as JSON, and get status 202 with its `message_id` once the job is in your
 * database. Invalid data gets 400, a job above 256 KiB gets 413, and 503 means that the database is unavailable. `?delay=3d` or `?at=`
 * delays the job.
 *
 * A request that repeats an `Idempotency-Key` and its body within `IDEMPOTENCY_KEY_TTL` (24 hours) adds no job. With another body, it gets
 * 409. Without a key, each request adds a job, unless you set `REPEATED_BODY_TTL`.
 *
 * The OpenAPI document at `/docs` shows schemas from TypeBox, Zod 4.2 or newer, ArkType, and Valibot with `toStandardJsonSchema`. Other
 * schemas appear as objects with any fields.
 *
 * With `webhook`, the route follows the rules of that option instead.
 */
export interface HttpRoute {
  /** The path of the route, such as `/readings`. Each kind needs its own. */
  path: string;
  /** The schema of the request body. `defineKind` derives it from the kind's `data`. */
  data: TObject;
  /** @internal `data` only documents the body, because the kind also accepts data that it has to complete or convert. */
  isValidatedByKind?: true;
  /**
   * Says who may send. With `'sender'`, a request needs the token of a sender or an operator, and others get 401 or 403. With `'anyone'`,
   * everyone who can reach the route can send. There is no default, so `defineConfig` refuses a route without it, unless that is a webhook.
   */
  role?: 'sender' | 'anyone';
  /**
   * The text in the response to an accepted request.
   *
   * @defaultValue `'The message was accepted.'`
   */
  answer?: string;
  /**
   * Fills in values that the client does not decide, such as the time. It only gets valid data, and its result becomes the job's data.
   * `acceptLanguage` is the request's `Accept-Language` header.
   */
  complete?(data: object, context: { query: Query; acceptLanguage: string | undefined }): Promise<object>;
  /**
   * Resolves with true if a job has ended without success for the client, for example because a payment was declined. A repeated request
   * then gets `failed: true`, or creates a new job if only `REPEATED_BODY_TTL` makes it a repetition.
   *
   * @defaultValue Dead and discarded jobs have failed.
   */
  hasFailed?: (messageId: string, query: Query) => Promise<boolean>;
}

/** A kind with any data and any result. */
export type AnyKind = Kind<unknown, unknown>;

/** @internal */
export const KIND = rule('a kind, as defineKind returns it', (value) => hasMethods(value, 'read'));
/** @internal */
export const KIND_OR_NAME = rule('a kind or its name', (value) => NAME.accepts(value) || KIND.accepts(value));
/** @internal For functions that only read the name of a kind. */
export const NAMED = rule(KIND_OR_NAME.expected, (value) =>
  NAME.accepts((value as AnyKind | undefined)?.name ?? value),
);

/** The kinds of a config, by name. `get` also accepts aliases. */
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
    return super.get(name) ?? [...this.values()].find(({ aliases }) => aliases?.includes(name)) ?? this.derive(name);
  }

  /** The kinds of other virtual hosts that `get` has returned. Any text can be asked for, so only `listKind` lists them. */
  private readonly derived = new Map<string, AnyKind>();

  private derive(name: string): AnyKind | undefined {
    const parts = splitKindName(name);
    const base = parts && this.get(parts.base);
    if (!parts || !base?.inVirtualHost) return undefined;
    if (parts.base !== base.name) return this.get(kindNameIn(base.name, parts.virtualHost));
    if (this.derived.size > MAX_DERIVED) this.derived.clear();
    const kind = this.derived.get(name) ?? base.inVirtualHost(parts.virtualHost);
    this.derived.set(name, kind);
    return kind;
  }
}

const MAX_DERIVED = 10_000;

/** @internal Like `kinds.get`, but also lists the kind of another virtual host from now on. */
export function listKind(kinds: Kinds, name: string): void {
  const kind = kinds.get(name);
  if (kind?.virtualHost !== undefined && kinds instanceof KindsByName) kinds.set(kind.name, kind);
}

export function mapKinds(kinds: Kinds, change: (kind: AnyKind) => AnyKind): Kinds {
  function changeAll(kind: AnyKind): AnyKind {
    const { inVirtualHost } = kind;
    if (!inVirtualHost) return change(kind);
    return { ...change(kind), inVirtualHost: (virtualHost) => change(inVirtualHost(virtualHost)) };
  }
  return new KindsByName(
    [...kinds].map(([name, kind]) => [name, changeAll(kind)]),
    kinds,
  );
}

export const namesOf = ({ name, aliases = [] }: AnyKind): string[] => [name, ...aliases];

/** Whether the kind with this name or alias holds the dead letters of another program. */
export const isForeign = (kinds: Kinds, name: string): boolean => kinds.get(name)?.sendsBack !== undefined;

/** Lists the names and aliases of the kinds that hold the dead letters of other programs. */
export const namesOfForeign = (kinds: Kinds): string[] =>
  [...new Set(kinds.values())].flatMap((kind) => (kind.sendsBack ? namesOf(kind) : []));

/** Whether the config has nothing but the dead letters of other programs. */
export const isOnlyForeign = (kinds: Kinds): boolean =>
  kinds.size > 0 && kinds.ofTables === undefined && [...kinds.values()].every(({ sendsBack }) => sendsBack);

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
