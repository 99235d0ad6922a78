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
import type { KindDefinition } from './kind-definition.ts';
import { type AnyKind, DEFAULT_ANSWER, type HttpRoute, type Kind, type TableKind } from './message-kind.ts';
import { roundFractions } from './numbers.ts';
import type { Hiding, ResultOfSteps, Returning } from './outcome.ts';
import { envelopeOf } from './outgoing.ts';
import { fullTypeOf, type Metadata, metadataOf, receivedOf, requireDecoded, routerOf } from './received.ts';
import { keyReaderOf, type RowKey } from './row-key.ts';
import { typosOfHidden, warningsOfSchema } from './schema-check.ts';
import { faultOfFormerSteps } from './saved-steps.ts';
import { type JobContext, runSteps, type Step } from './steps.ts';
import type { StoreContext, StoreDeadContext } from './store.ts';

export type { KindDefinition };

/** A job's data with its envelope. It appears in the type of a kind, and you rarely need to name it. */
export interface DataMessage<Data, Input = Data> {
  /** The ID of the job. */
  message_id: string;
  /** The system that sent the job. */
  origin?: { system: string };
  /** The data after the schema's defaults and transformations. */
  data: Data;
  /** A type-only marker that lets send functions infer the input type. Not present at runtime. */
  readonly '~input'?: Input;
}

// Repeats the type in `kind-definition.ts`. If that one were exported, the compiler would name it in the declarations of applications.
type ResultOf<Result, Results> = Awaited<[keyof Results] extends [never] ? Result : Results[keyof Results]>;
type MessageOf<Schema> = DataMessage<OutputOf<Schema>, InputOf<Schema>>;
type AttemptsOf<Data> = number | ((data: Data, metadata: Metadata) => number);
type AnyDefinition = KindDefinition<
  DataSchema,
  never,
  unknown,
  string,
  Record<string, unknown>,
  unknown,
  never,
  AttemptsOf<unknown>
>;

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
/**
 * Defines a kind of job: its name, the schema of its data, and the code that runs it. Pass the kind to {@link sendIn} to send a job. To run
 * its jobs, list it in your config or pass it to {@link startConsumer}.
 *
 * Most kinds need only `name`, `data`, `handle` and a limit in `lane`. By default, a job gets 5 attempts of up to 30 seconds each, and then
 * becomes a dead letter.
 *
 * Throws a `TypeError` if the name, the schema or the handler is missing. Most other options are checked when the config is loaded or a
 * consumer starts.
 *
 * @example
 * ```ts
 * import { defineKind, Type } from 'order-ingestion/client';
 *
 * export const welcome = defineKind({
 *   name: 'welcome',
 *   data: Type.Object({ to: Type.String() }),
 *   lane: { concurrency: 10 },
 *   retries: { attempts: 8, backoff: { first: '10s', max: '1h' } },
 *   handle: async ({ to }, { messageId, signal }) => {
 *     await mailer.send({ to, subject: 'Welcome' }, { signal, idempotencyKey: messageId });
 *   },
 * });
 * ```
 */
export function defineKind<
  Schema extends DataSchema = StandardSchemaV1,
  const Column extends string = never,
  StepName extends string = never,
  Result = [StepName] extends [never] ? OutputOf<Schema> : unknown,
  Results = unknown,
  Steps = unknown,
  const Hidden extends string = never,
>(
  definition: KindDefinition<Schema, Column, Result, StepName, Results, Steps, Hidden, AttemptsOf<OutputOf<Schema>>>,
): ([Column] extends [never] ? Kind<MessageOf<Schema>, ResultOf<Result, Results>> : TableKind<MessageOf<Schema>>) &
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
  const typos = hide ? typosOfHidden(hide, jsonSchemaOf(data)) : [];
  const kind: Kind<DataMessage<unknown>, unknown> = {
    name,
    ...withoutUndefined({ table, sample, lane, ordered, onDead, keep, hide, timeout: definition.timeout }),
    ...(hide && typos.length > 0 && { hide: [...hide, ...typos.map(({ meant }) => meant)] }),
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
    ...(retries && retriesOf(retries)),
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
      ...typos.map(
        ({ given, meant }) =>
          `hide names ${given}, which data does not have, so ${meant} is hidden, too. Correct the name`,
      ),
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

/** A function moves to a separate member, because most code that reads `retries` has no data. */
function retriesOf(
  given: NonNullable<AnyDefinition['retries']>,
): Pick<Kind<DataMessage<unknown>>, 'retries' | 'attemptsOf'> {
  const { attempts, ...retries } = given;
  return typeof attempts === 'function' && isSynchronous(attempts)
    ? { retries, attemptsOf: onMessage(attempts) }
    : { retries: given as never };
}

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
