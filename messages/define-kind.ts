import type { StandardSchemaV1 } from '@standard-schema/spec';
import Type from 'typebox';
import { Compile } from 'typebox/compile';
import { ignoredOptions, isSynchronous, optionsOf, withoutUndefined } from '../runtime/options.ts';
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
  DEFAULT_ANSWER,
  type GroupKey,
  type HttpRoute,
  type Kind,
  type KindOptions,
} from './message-kind.ts';
import type { When } from './later.ts';
import { roundFractions } from './numbers.ts';
import { envelopeOf } from './outgoing.ts';
import { fullTypeOf, type Metadata, metadataOf, receivedOf, requireDecoded, routerOf } from './received.ts';
import { keyReaderOf, type RowKey } from './row-key.ts';
import { warningsOfHidden, warningsOfSchema } from './schema-check.ts';
import { type HandlerContext, type Row, runSteps, type Step } from './steps.ts';
import type { Store, StoreContext } from './store.ts';

/** A message whose kind was created by `defineKind`. `data` is the sender's input after the schema's defaults and transformations. */
export interface DataMessage<Data, Input = Data> {
  message_id: string;
  origin?: { system: string };
  data: Data;
  /** Exists only as a type, for functions that send such a message. */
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
  | 'keep'
  | 'hide'
  | 'sample'
  | 'table'
  | 'hasNoMessageId'
  | 'schema'
  | 'migrations';

type RowWith<Column extends string> = Pick<Row, NoInfer<Column>>;

/** Declared as a method, whose parameters are bivariant, so that a handler may narrow `data` to its event type. */
type TypeHandler<Data, Result> = { handle(data: Data, context: HandlerContext): Result }['handle'];

/** The result of whichever handler a kind has. `Results` maps each event type in `on` to the result of its handler. */
type ResultOf<Result, Results> = Awaited<[keyof Results] extends [never] ? Result : Results[keyof Results]>;

/** The options of `defineKind`. A kind needs `handle`, `on`, `steps` or `store`. */
export interface KindDefinition<
  Schema,
  Column extends string,
  Result,
  StepName extends string,
  Results = unknown,
> extends Pick<KindOptions, Passed> {
  name: string;
  /**
   * Validates the data of each message, and applies its defaults and transformations. It has to be synchronous. A kind that
   * receives webhooks or reads a queue may leave it out, and then accepts any JSON.
   */
  data?: Schema;
  /**
   * Converts data from before a change of the schema. It is only called with data that the schema refuses, and its result is validated
   * again. Return undefined if the data is not an older version.
   */
  upgrade?(old: Record<string, unknown>): unknown;
  /** The display name of a message. It is visible to everyone who can open the live page. By default, the name of the kind, and the type. */
  title?: (data: OutputOf<Schema>) => string;
  /** Throws an `InvalidMessageError` for data that can never be processed. Requests with such data are refused. */
  check?: (data: OutputOf<Schema>) => void;
  /**
   * Names the group of a message, such as its account or tenant. Groups take turns, and can have an order and limits. Null means that the
   * message has none. `metadata` describes a webhook or a delivery from a queue.
   */
  group?: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey;
  /** Schedules a webhook or a message from a queue, whose senders cannot name a time. Undefined means at once. */
  later?: (data: OutputOf<Schema>, metadata: Metadata) => When | undefined;
  /** Processes a message. If the kind has a table, it returns a row with all `columns`. */
  handle?: (
    data: OutputOf<Schema>,
    context: HandlerContext,
  ) => [Column] extends [never] ? Result : Promise<RowWith<Column>> | RowWith<Column>;
  /**
   * Replaces `handle` by a handler for each type of event, such as `invoice.paid`. Messages of other types are counted and ignored, unless
   * there is a handler for `*`.
   */
  on?: {
    [Name in keyof Results]: TypeHandler<
      OutputOf<Schema>,
      [Column] extends [never] ? Results[Name] : Promise<RowWith<Column>> | RowWith<Column>
    >;
  };
  /** Replaces `handle` by several steps, which run in this order. The last one returns the result. */
  steps?: Readonly<Record<StepName, Step<OutputOf<Schema>, HandlerContext>>>;
  /** Writes the result of the handler, or the data if there is no handler, in the transaction that settles the message. */
  store?: Store<ResultOf<Result, Results>>;
  /**
   * Runs instead of `handle` when a row of a source table is deleted. `key` has the columns of the row's key, as the handler sees them, and
   * reading another field throws an error. If this is set, a late attempt for an older version makes the current version run again.
   */
  onDelete?: (key: Readonly<OutputOf<Schema>>, context: HandlerContext) => unknown;
  /** Runs instead of `store` when a row of a source table is deleted, in the transaction that settles the message. `key` is the same as in `onDelete`. */
  storeDeletion?: (key: Readonly<OutputOf<Schema>>, context: StoreContext) => unknown;
  /** The columns of `table` that the handler returns, without `message_id`. */
  columns?: readonly Column[];
  /** Columns that identify a row. If such a row exists, it is replaced. By default, each message has its own row. */
  key?: readonly NoInfer<Column>[];
  /** Makes consumers fetch the kind's messages from another program's queue. */
  from?: From<InputOf<Schema>>;
  /** Accepts messages of this kind with `POST` requests. */
  http?: Omit<HttpRoute, 'data' | 'isValidatedByKind'>;
}

type MessageOf<Schema> = DataMessage<OutputOf<Schema>, InputOf<Schema>>;
type AnyDefinition = KindDefinition<DataSchema, never, unknown, string, Record<string, unknown>>;

const OPTIONS = optionsOf<AnyDefinition>({
  ...{ name: 1, aliases: 1, data: 1, upgrade: 1, title: 1, check: 1, handle: 1, on: 1, steps: 1, store: 1 },
  ...{ table: 1, columns: 1, hasNoMessageId: 1, key: 1, schema: 1, migrations: 1 },
  ...{ sample: 1, lane: 1, primary: 1, retries: 1, http: 1, from: 1, onDelete: 1, storeDeletion: 1 },
  ...{ group: 1, ordered: 1, onDead: 1, later: 1, keep: 1, hide: 1 },
});

const ENVELOPE = {
  message_id: Type.String({ pattern: `^${UUID_TEXT}$` }),
  origin: Type.Optional(Type.Object({ system: Type.String({ minLength: 1, maxLength: MAX_SYSTEM_LENGTH }) })),
};

// There is only one signature, because the compiler explains a mistake in overloads poorly.
/** Creates a kind of message. The result of its handler goes to `store`, becomes a row of `table`, or is ignored. */
export function defineKind<
  Schema extends DataSchema = StandardSchemaV1,
  const Column extends string = never,
  StepName extends string = never,
  Result = [StepName] extends [never] ? OutputOf<Schema> : unknown,
  Results = unknown,
>(
  definition: KindDefinition<Schema, Column, Result, StepName, Results>,
): [Column] extends [never] ? Kind<MessageOf<Schema>, ResultOf<Result, Results>> : AnsweringKind<MessageOf<Schema>>;
export function defineKind(given: object): AnyKind {
  const definition = given as AnyDefinition;
  const { name, title, check, http, on, steps, store, table, columns, hasNoMessageId, key, schema } = definition;
  const { aliases, migrations, sample, lane, primary, retries, ordered, onDead, keep, hide } = definition;
  if (on && (steps ?? definition.handle))
    throw new TypeError(`kind "${name}" has both on and ${steps ? 'steps' : 'handle'}. Remove one of them`);
  const router = on && routerOf(name, on);
  const handle: Step<unknown, HandlerContext> | undefined = router
    ? (data, context) => router.handlerOf(context)(data, context)
    : steps
      ? runSteps(steps)
      : (definition.handle ?? (store && ((data) => data)));
  if (typeof handle !== 'function') throw new TypeError(`kind "${name}" needs a function handle, on, steps, or store`);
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
    ...withoutUndefined({ table, sample, lane, ordered, onDead, keep, hide }),
    ...(aliases && { aliases }),
    ...(columns && { columns }),
    ...(hasNoMessageId && { hasNoMessageId }),
    ...(key && { key }),
    ...(store && { store }),
    ...deletersOf(definition, data),
    ...(schema && { schema }),
    ...(migrations && { migrations }),
    ...(definition.group !== undefined && { group: onMessage(definition.group) }),
    ...(definition.later !== undefined && { later: onMessage(definition.later) }),
    ...(primary && { primary }),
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
        // Only a TypeBox schema leaves the shape of the data unchanged, so only then can `title` read unvalidated data.
        return isStandard(data) ? defaultTitle(receivedOf(body)) : titleOf(unchecked, body);
      }
    },
    record(message) {
      const whole: unknown = titleOf(message.data, message);
      // Truncate the title: records pass through the broker, and it could be as large as a received payload or a row.
      const text =
        typeof whole === 'string' && (receivedOf(message) || 'key' in message)
          ? storableText(whole, LONGEST_TITLE)
          : whole;
      return { ...(message.origin && { origin: message.origin }), title: text as string };
    },
    handle: (message, context: HandlerContext) => handle(message.data, context),
    ...(check && { check: (message: DataMessage<unknown>) => check(message.data) }),
    ...(steps && { steps: Object.keys(steps) }),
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
  return kind;
}

/** Applies the default of `http.answer`, except for a webhook, which writes its own response. */
const answerOf = (http: Pick<HttpRoute, 'answer'>) =>
  fieldsOf(http).webhook === undefined && { answer: http.answer ?? DEFAULT_ANSWER };

/** Adapts a function of the data to take the whole message. Anything but a synchronous function is kept, so that the config check reports it. */
const onMessage = <Result>(given: (data: unknown, metadata: Metadata) => Result) =>
  isSynchronous(given)
    ? (message: DataMessage<unknown>): Result => given(message.data, metadataOf(receivedOf(message) ?? {}))
    : (given as never);

function deletersOf(definition: AnyDefinition, data: DataSchema): Pick<AnyKind, 'onDelete' | 'storeDeletion'> {
  const { name, store, onDelete, storeDeletion } = definition;
  if (storeDeletion && !store)
    throw new TypeError(`kind "${name}" has storeDeletion, but no store. Add one, or use onDelete instead`);
  if (!onDelete && !storeDeletion) return {};
  if (![onDelete, storeDeletion].every((given) => given === undefined || typeof given === 'function'))
    throw new TypeError(`onDelete and storeDeletion of kind "${name}" must be functions`);
  const readKey = keyReaderOf(data);
  return {
    ...(onDelete && { onDelete: (key: RowKey, context: HandlerContext) => onDelete(readKey(key), context) }),
    ...(storeDeletion && {
      storeDeletion: (key: RowKey, context: StoreContext) => storeDeletion(readKey(key), context),
    }),
  };
}

/** Rejects a missing schema, and a bare object of fields, which TypeBox would treat as a schema that allows everything. */
function requireSchema(name: string, data: DataSchema | undefined): asserts data is DataSchema {
  if (data === undefined) throw new TypeError(`kind "${name}" needs data: the schema of its messages`);
  if (!isStandard(data) && Object.values(fieldsOf(data)).some(isStandard))
    throw new TypeError(
      `the data of kind "${name}" is a list of fields. Wrap it in a schema, such as z.object({ ... })`,
    );
}
