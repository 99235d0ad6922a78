import type { StandardSchemaV1 } from '@standard-schema/spec';
import Type from 'typebox';
import { Compile } from 'typebox/compile';
import { ignoredOptions, isSynchronous, optionsOf, withoutUndefined } from '../runtime/options.ts';
import { markHandlerAsBuiltIn } from './around.ts';
import { checkBody, fieldsOf, MAX_SYSTEM_LENGTH, UUID_TEXT, type Validator } from './body.ts';
import { LONGEST_TITLE } from './content.ts';
import {
  ANY_DATA,
  checkerOf,
  converterOf,
  type DataSchema,
  type InputOf,
  isStandard,
  jsonSchemaOf,
  type OutputOf,
} from './data.ts';
import { exampleOf } from './example.ts';
import { storableText } from './failure.ts';
import type { From } from './from.ts';
import {
  type AnsweringKind,
  type AnyKind,
  type DebounceTimes,
  DEFAULT_ANSWER,
  type GroupKey,
  type HttpRoute,
  type Kind,
  type KindOptions,
  type Schedule,
} from './message-kind.ts';
import type { When } from './later.ts';
import { roundFractions } from './numbers.ts';
import type { Hiding, ResultOfSteps, Returning } from './outcome.ts';
import { envelopeOf } from './outgoing.ts';
import { fullTypeOf, type Metadata, metadataOf, receivedOf, requireDecoded, routerOf } from './received.ts';
import { keyReaderOf, type RowKey } from './row-key.ts';
import { warningsOfHidden, warningsOfSchema } from './schema-check.ts';
import { faultOfFormerSteps } from './saved-steps.ts';
import { type JobContext, type Row, runSteps, type Step, type StepContext } from './steps.ts';
import type { Store, StoreContext, StoreDeadContext, StoreMany } from './store.ts';

/** A message whose kind was created by `defineKind`. `data` is the sender's input after the schema's defaults and transformations. */
export interface DataMessage<Data, Input = Data> {
  message_id: string;
  origin?: { system: string };
  data: Data;
  /** A type-only marker that lets send functions infer the input type. Not present at runtime. */
  readonly '~input'?: Input;
}

/** The options that `defineKind` passes on to the kind unchanged. */
type Passed =
  | 'aliases'
  | 'primary'
  | 'lane'
  | 'ordered'
  | 'onDead'
  | 'retries'
  | 'timeout'
  | 'keep'
  | 'sample'
  | 'table'
  | 'hasNoMessageId'
  | 'schema'
  | 'migrations';

type RowWith<Column extends string> = Pick<Row, NoInfer<Column>>;

/** Declared as a method, whose parameters are bivariant, so that a handler may narrow `data` to its event type. */
type TypeHandler<Data, Result> = { handle(data: Data, context: JobContext): Result }['handle'];

/** The awaited result type of a kind's handler. For kinds that use the `on` option, `Results` maps each event type to its handler's result. */
type ResultOf<Result, Results> = Awaited<[keyof Results] extends [never] ? Result : Results[keyof Results]>;

/** Options for `defineKind`. A kind must define `handle`, `on`, `steps`, `store` or `storeMany`. */
export interface KindDefinition<
  Schema,
  Column extends string,
  Result,
  StepName extends string,
  Results = unknown,
  Steps = unknown,
  Hidden extends string = never,
> extends Pick<KindOptions, Passed> {
  name: string;
  /** Fields to redact from the desk, the feed, notifications, logs and kept results, such as `email` or `card.number`. Names match at any depth. */
  hide?: readonly Hidden[] | readonly string[];
  /**
   * The schema that validates each message's data and applies defaults and transforms. Must be synchronous. Kinds that receive webhooks or
   * read from a queue may omit the schema to accept any JSON.
   */
  data?: Schema;
  /**
   * Migrates data written for an older schema. Only called when validation fails, and the result is validated again. Return undefined if
   * the data is not in an older format.
   */
  upgrade?(old: Record<string, unknown>): unknown;
  /** Returns a message's display name, which is visible to anyone who can open the live page. Defaults to the kind name plus any event type. */
  title?: (data: OutputOf<Schema>) => string;
  /** Extra validation. Throw an `InvalidMessageError` if the data can never be processed. Requests containing such data are rejected. */
  check?: (data: OutputOf<Schema>) => void;
  /**
   * Returns a message's group key, such as its account or tenant, or null for no group. Groups take turns, and can be ordered or have their
   * own limits. `metadata` describes the webhook or queue delivery, if any.
   */
  group?: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey;
  /** Returns an integer from -10,000 to 10,000. Higher numbers start first within their lane and group. Other kinds have the priority 0. */
  priority?: (data: OutputOf<Schema>, metadata: Metadata) => number;
  /** Of the messages with one key that have not started, only the last runs. Runs of one key never overlap. A null key exempts a message. */
  debounce?: DebounceTimes & { key: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey };
  /** A message does not run if another one with its key is scheduled, waits, runs or retries. A null key exempts a message. */
  unique?: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey;
  /** Creates one message for each time of a cron expression. These runs never overlap. */
  schedule?:
    | NoInfer<Schedule<InputOf<Schema>> & (Record<string, never> extends InputOf<Schema> ? unknown : { data: unknown })>
    | undefined;
  /** Schedules webhooks and queue messages, since their senders cannot specify a time. Return undefined to process the message immediately. */
  later?: (data: OutputOf<Schema>, metadata: Metadata) => When | undefined;
  /** Processes a message. If the kind has a table, the handler must return a row containing all `columns`. */
  handle?: (
    data: OutputOf<Schema>,
    context: JobContext,
  ) => [Column] extends [never] ? Result : Promise<RowWith<Column>> | RowWith<Column>;
  /**
   * An alternative to `handle` that maps event types, such as `invoice.paid`, to handlers. Other event types are counted and ignored unless
   * there is a `*` handler.
   */
  on?: {
    [Name in keyof Results]: TypeHandler<
      OutputOf<Schema>,
      [Column] extends [never] ? Results[Name] : Promise<RowWith<Column>> | RowWith<Column>
    >;
  };
  /** An alternative to `handle` that runs several steps in declaration order. The last step returns the result. */
  steps?: Readonly<Record<StepName, Step<OutputOf<Schema>, StepContext<NoInfer<StepName>>>>> & Steps;
  /** Maps each renamed step to its current name, and each removed step to null. */
  formerSteps?: Readonly<Record<string, string | null>>;
  /** Writes the handler's result in the transaction that settles the message. If there is no handler, receives the message data instead. */
  store?: Store<ResultOf<Result, Results>>;
  /** A faster alternative to `store` that writes the results of many messages in one call. */
  storeMany?: StoreMany<ResultOf<Result, Results>>;
  /**
   * Runs instead of `handle` when a source row is deleted. `key` contains only the row's key columns, in the same form the handler
   * receives. Reading any other field throws. Setting this option also guards against races: if an attempt for an older version of a row
   * finishes late, the current version is processed again, so that its effects come last.
   */
  onDelete?: (key: Readonly<OutputOf<Schema>>, context: JobContext) => unknown;
  /** Runs instead of `store` or `storeMany` when a source row is deleted, in the transaction that settles the message. See `onDelete` for `key`. */
  storeDeletion?: (key: Readonly<OutputOf<Schema>>, context: StoreContext) => unknown;
  /**
   * Cleans up after the last failure, in the transaction that makes the dead letter. The rules of `store` apply. If it fails, its writes are
   * rolled back, and the dead letter has both errors. It is not called for data that does not match the schema.
   */
  storeDead?: (data: OutputOf<Schema>, context: StoreDeadContext) => unknown;
  /** The `table` columns that the handler returns, excluding `message_id`. */
  columns?: readonly Column[];
  /** The columns that identify a row. An existing row with the same key is replaced. By default, each message gets its own row. */
  key?: readonly NoInfer<Column>[];
  /** Makes consumers fetch the kind's messages from another program's queue. */
  from?: From<InputOf<Schema>>;
  /** Exposes an HTTP `POST` route for sending messages of this kind. */
  http?: Omit<HttpRoute, 'data' | 'isValidatedByKind'>;
}

type MessageOf<Schema> = DataMessage<OutputOf<Schema>, InputOf<Schema>>;
type AnyDefinition = KindDefinition<DataSchema, never, unknown, string, Record<string, unknown>>;

const OPTIONS = optionsOf<AnyDefinition>({
  ...{ name: 1, aliases: 1, data: 1, upgrade: 1, title: 1, check: 1, handle: 1, on: 1, steps: 1, store: 1 },
  ...{ table: 1, columns: 1, hasNoMessageId: 1, key: 1, schema: 1, migrations: 1, schedule: 1, timeout: 1 },
  ...{ sample: 1, lane: 1, primary: 1, retries: 1, http: 1, from: 1, onDelete: 1, storeDeletion: 1, storeDead: 1 },
  ...{ group: 1, ordered: 1, onDead: 1, later: 1, keep: 1, hide: 1, storeMany: 1, priority: 1, debounce: 1 },
  ...{ formerSteps: 1, unique: 1 },
});

const ENVELOPE = {
  message_id: Type.String({ pattern: `^${UUID_TEXT}$` }),
  origin: Type.Optional(Type.Object({ system: Type.String({ minLength: 1, maxLength: MAX_SYSTEM_LENGTH }) })),
};

// Use a single signature, because overloads produce confusing compiler errors.
/** Defines a message kind. The handler's result is passed to `store` or `storeMany`, or written to `table`. With `keep.result`, it is also kept. */
export function defineKind<
  Schema extends DataSchema = StandardSchemaV1,
  const Column extends string = never,
  StepName extends string = never,
  Result = [StepName] extends [never] ? OutputOf<Schema> : unknown,
  Results = unknown,
  Steps = unknown,
  const Hidden extends string = never,
>(
  definition: KindDefinition<Schema, Column, Result, StepName, Results, Steps, Hidden>,
): ([Column] extends [never] ? Kind<MessageOf<Schema>, ResultOf<Result, Results>> : AnsweringKind<MessageOf<Schema>>) &
  ([Column | StepName] extends [never]
    ? unknown
    : Returning<[keyof Steps] extends [never] ? ResultOf<Result, Results> : ResultOfSteps<Steps>>) &
  ([Hidden] extends [never] ? unknown : Hiding<Hidden>);
export function defineKind(given: object): AnyKind {
  const definition = given as AnyDefinition;
  const { name, title, check, http, on, steps, store, table, columns, hasNoMessageId, key, schema } = definition;
  const { aliases, migrations, sample, lane, primary, retries, ordered, onDead, keep, hide, storeMany } = definition;
  if (on && (steps ?? definition.handle))
    throw new TypeError(`kind "${name}" has both on and ${steps ? 'steps' : 'handle'}. Remove one of them`);
  const fault = faultOfFormerSteps(definition.formerSteps, Object.keys(steps ?? {}));
  if (fault !== undefined) throw new TypeError(`kind "${name}": ${fault}`);
  const router = on && routerOf(name, on);
  const handle: Step<unknown, JobContext> | undefined = router
    ? (data, context) => router.handlerOf(context)(data, context)
    : steps
      ? runSteps(steps)
      : (definition.handle ?? ((store ?? storeMany) && ((data) => data)));
  if (typeof handle !== 'function')
    throw new TypeError(`kind "${name}" needs a function handle, on, steps, store, or storeMany`);
  const data = definition.data ?? (on && ANY_DATA);
  requireSchema(name, data);
  if (isStandard(data) && fieldsOf(data).async === true)
    throw new TypeError(`kind "${name}" has an asynchronous schema. Move its asynchronous checks to the handler`);

  const convert = converterOf(data, definition.upgrade && ((old) => definition.upgrade?.(old as never)));
  const validator = Compile(Type.Object(convert ? ENVELOPE : { ...ENVELOPE, data })) as Validator<DataMessage<unknown>>;
  const checker = checkerOf(data, definition.upgrade && convert);
  const defaultTitle = (received: Metadata | undefined) => {
    const type = received && fullTypeOf(received);
    return type === undefined ? name : `${name} ${type}`;
  };
  const titleOf = (data: unknown, body: unknown) => title?.(data) ?? defaultTitle(receivedOf(body));
  const kind: Kind<DataMessage<unknown>, unknown> = {
    name,
    ...withoutUndefined({ table, sample, lane, ordered, onDead, keep, hide, timeout: definition.timeout }),
    ...(aliases && { aliases }),
    ...(columns && { columns }),
    ...(hasNoMessageId && { hasNoMessageId }),
    ...(key && { key }),
    ...(store && { store }),
    ...(storeMany && { storeMany }),
    ...deletersOf(definition, data),
    ...(definition.storeDead !== undefined && { storeDead: storeDeadOf(definition.storeDead) }),
    ...(schema && { schema }),
    ...(migrations && { migrations }),
    ...(definition.group !== undefined && { group: onMessage(definition.group) }),
    ...(definition.later !== undefined && { later: onMessage(definition.later) }),
    ...(definition.priority !== undefined && { priority: onMessage(definition.priority) }),
    ...(definition.debounce !== undefined && { debounce: debounceOf(definition.debounce) }),
    ...(definition.unique !== undefined && { unique: onMessage(definition.unique) }),
    ...(primary && { primary }),
    ...(definition.schedule !== undefined && { schedule: definition.schedule }),
    ...(retries && { retries }),
    template: (id, source) => envelopeOf({ id, source, data: exampleOf(jsonSchemaOf(data)) ?? {} }),
    ...(router && { handles: router.handles, handledTypes: router.types }),
    schemaChecker: checker,
    read(body) {
      requireDecoded(body);
      router?.handlerOf(receivedOf(body));
      const rounded = roundFractions(body, checker);
      const message = checkBody(
        validator,
        rounded === fieldsOf(body).data ? body : { ...fieldsOf(body), data: rounded },
      );
      return convert ? { ...message, data: convert(message.data) } : message;
    },
    title(body) {
      const unchecked = roundFractions(body, checker);
      if (unchecked === undefined && receivedOf(body)) return defaultTitle(receivedOf(body));
      if (!convert || !title) return titleOf(unchecked, body);
      try {
        return titleOf(convert(unchecked), body);
      } catch {
        // The data is probably invalid. With TypeBox, we can still pass it to the title callback. With other schema libraries, the callback
        // may expect transformed data, so use the default title.
        return isStandard(data) ? defaultTitle(receivedOf(body)) : titleOf(unchecked, body);
      }
    },
    record(message) {
      const whole: unknown = titleOf(message.data, message);
      // Attempt records pass through the broker, so truncate the title, which could otherwise be as large as a whole payload or row.
      const text =
        typeof whole === 'string' && (receivedOf(message) || 'key' in message)
          ? storableText(whole, LONGEST_TITLE)
          : whole;
      return { ...(message.origin && { origin: message.origin }), title: text as string };
    },
    handle: (message, context: JobContext) => handle(message.data, context),
    ...(check && { check: (message: DataMessage<unknown>) => check(message.data) }),
    ...(steps && { steps: Object.keys(steps) }),
    ...(definition.formerSteps && { formerSteps: definition.formerSteps }),
    ...(http && {
      http: { ...http, ...answerOf(http), data: jsonSchemaOf(data), ...(convert && { isValidatedByKind: true }) },
    }),
    warnings: [
      ...ignoredOptions(definition, OPTIONS),
      ...(isStandard(data) ? [] : warningsOfSchema(data, 'data')),
      ...(hide ? warningsOfHidden(hide, jsonSchemaOf(data)) : []),
      ...(steps && definition.handle ? ['handle is ignored, because it has steps. Remove one of them'] : []),
    ],
  };
  if (!router && !steps && !definition.handle) markHandlerAsBuiltIn(kind);
  return kind;
}

/** Applies the default `http.answer`, except for webhooks, which write their own response. */
const answerOf = (http: Pick<HttpRoute, 'answer'>) =>
  fieldsOf(http).webhook === undefined && { answer: http.answer ?? DEFAULT_ANSWER };

/** Adapts a user callback that takes a message's data to take the whole message. Invalid callbacks are returned as is, for validation to report. */
const onMessage = <Result>(given: (data: unknown, metadata: Metadata) => Result) =>
  isSynchronous(given)
    ? (message: DataMessage<unknown>): Result => given(message.data, metadataOf(receivedOf(message) ?? {}))
    : (given as never);

const debounceOf = (given: NonNullable<AnyDefinition['debounce']>) =>
  fieldsOf(given).key === undefined ? (given as never) : { ...given, key: onMessage(given.key) };

const storeDeadOf = (given: NonNullable<AnyDefinition['storeDead']>) =>
  typeof given === 'function'
    ? (message: DataMessage<unknown>, context: StoreDeadContext) => given(message.data, context)
    : given;

function deletersOf(definition: AnyDefinition, data: DataSchema): Pick<AnyKind, 'onDelete' | 'storeDeletion'> {
  const { name, store, storeMany, onDelete, storeDeletion } = definition;
  if (storeDeletion && !store && !storeMany)
    throw new TypeError(`kind "${name}" has storeDeletion, but no store. Add one, or use onDelete instead`);
  if (!onDelete && !storeDeletion) return {};
  if (![onDelete, storeDeletion].every((given) => given === undefined || typeof given === 'function'))
    throw new TypeError(`onDelete and storeDeletion of kind "${name}" must be functions`);
  const readKey = keyReaderOf(data);
  return {
    ...(onDelete && { onDelete: (key: RowKey, context: JobContext) => onDelete(readKey(key), context) }),
    ...(storeDeletion && {
      storeDeletion: (key: RowKey, context: StoreContext) => storeDeletion(readKey(key), context),
    }),
  };
}

/** Throws if the schema is missing or is a plain object of fields, which TypeBox would treat as a schema that accepts anything. */
function requireSchema(name: string, data: DataSchema | undefined): asserts data is DataSchema {
  if (data === undefined) throw new TypeError(`kind "${name}" needs data: the schema of its messages`);
  if (!isStandard(data) && Object.values(fieldsOf(data)).some(isStandard))
    throw new TypeError(
      `the data of kind "${name}" is a list of fields. Wrap it in a schema, such as z.object({ ... })`,
    );
}
