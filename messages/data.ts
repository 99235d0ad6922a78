// Parses a message's `data` with its kind's schema. Bodies are stored and published exactly as sent, so defaults, transforms and upgrades
// are applied on every read and never modify the body.
import type { StandardJSONSchemaV1, StandardSchemaV1 } from '@standard-schema/spec';
import Type, { type Static, type TObject, type TUnsafe } from 'typebox';
import { Compile } from 'typebox/compile';
import { Settings } from 'typebox/system';
import { Value } from 'typebox/value';
import { BodyError, checkBody, fieldsOf, type Validator } from './body.ts';
import { textOf } from './failure.ts';
import { noteOnDigits, type Path } from './json.ts';
import type { Checker, Refusal } from './numbers.ts';
import { hasDefaults } from './schema-check.ts';

/** A TypeBox schema, or a schema from any Standard Schema library, such as Zod, Valibot or ArkType. */
export type DataSchema = TypeBoxSchema | StandardSchemaV1;
type TypeBoxSchema = TObject | TUnsafe;

/** The default schema for kinds that omit `data`. Accepts any value. */
export const ANY_DATA: StandardSchemaV1 = {
  '~standard': { version: 1, vendor: 'order-ingestion', validate: (value) => ({ value }) },
};

/** The type of the data that you send for a schema. */
export type InputOf<Schema> = Schema extends StandardSchemaV1 ? StandardSchemaV1.InferInput<Schema> : OutputOf<Schema>;

/** The type of the data that a handler gets, after the schema's defaults and transformations. */
export type OutputOf<Schema> = Schema extends StandardSchemaV1
  ? StandardSchemaV1.InferOutput<Schema>
  : Schema extends TypeBoxSchema
    ? Static<Schema>
    : never;

/** Parses raw data into the handler's input. On failure, throws a `BodyError` naming the first invalid field. */
type Read = (data: unknown) => unknown;

/** Whether a schema implements Standard Schema. Does not require an object, because ArkType schemas are functions. */
export const isStandard = (schema: unknown): schema is StandardSchemaV1 =>
  typeof (schema as Partial<StandardSchemaV1> | undefined)?.['~standard']?.validate === 'function';

/** Builds a function that applies defaults, transforms and upgrades. Returns undefined if there are none and a compiled validator is enough. */
export function converterOf(schema: DataSchema, upgrade: Read | undefined): Read | undefined {
  if (!upgrade && !isStandard(schema) && !hasDefaults(schema) && !hasPointers(schema)) return undefined;
  const read = isStandard(schema) ? (data: unknown) => readStandard(schema, data) : readerOfTypeBox(schema);
  return upgrade ? upgrading(read, upgrade) : read;
}

/** Whether a schema refers to its own parts, as in `#/$defs/name`. These references break inside another schema or an OpenAPI document. */
const hasPointers = (schema: TypeBoxSchema): boolean =>
  Type.IsUnsafe(schema) &&
  JSON.stringify(schema, (_, value: unknown) => (typeof value === 'bigint' ? 0 : value)).includes('"$ref":"#');

function readerOfTypeBox(schema: TypeBoxSchema): Read {
  // An `$id` makes the schema the root of its references.
  const own = hasPointers(schema) ? { $id: 'data', ...schema } : schema;
  const validator = Compile(Type.Object({ data: own })) as Validator<{ data: unknown }>;
  return (data) => {
    const filled: object = { data: Value.Default(schema, structuredClone(data)) };
    // A default may violate its own schema, such as null for an optional string. If defaults make valid data invalid, use the original data.
    const isSpoiled = !validator.Check(filled) && validator.Check({ data });
    return isSpoiled ? data : checkBody(validator, filled).data;
  };
}

/** The maximum length of a validation message, in characters. Some libraries include the entire value in the message. */
const LONGEST_ISSUE = 300;

function readStandard(schema: StandardSchemaV1, data: unknown): unknown {
  let result;
  try {
    result = schema['~standard'].validate(data);
  } catch (error) {
    throw new BodyError(`data is not valid: ${textOf(error)}`);
  }
  if (result instanceof Promise) {
    // The schema is async, or a Zod transform has thrown, which also yields a promise. Prevent an unhandled rejection before we throw.
    result.catch(() => undefined);
    throw new BodyError(
      'data cannot be validated, because a function in its schema is asynchronous or has thrown an error. ' +
        'Report invalid values as issues of the schema, and move asynchronous checks to the handler',
    );
  }
  if (!result.issues) return result.value;
  const { path = [], message = 'is not valid' } = result.issues[0] ?? {};
  const keys = keysOf(path);
  const value = keys.reduce((found, key) => fieldsOf(found)[key], data);
  throw new BodyError(`${['data', ...keys].join('.')}: ${message.slice(0, LONGEST_ISSUE)}${noteOnDigits(value)}`);
}

const keysOf = (path: StandardSchemaV1.Issue['path'] = []): string[] =>
  Array.from(path, (part) => String(typeof part === 'object' ? part.key : part));

/** Builds non-throwing functions that test data against a schema. Pass `convert` if the kind upgrades older data, so that this can be tested too. */
export function checkerOf(schema: DataSchema, convert?: Read): Checker {
  const checker = isStandard(schema) ? checkerOfStandard(schema) : checkerOfTypeBox(schema);
  return {
    accepts: orElse(checker.accepts, false),
    refusalsOf: orElse(checker.refusalsOf, []),
    ...(convert && { acceptsUpgraded: orElse((data) => convert(data) !== undefined, false) }),
  };
}

/** Returns `fallback` if a schema callback throws. The error is safe to ignore here, because it is reported when the message is read. */
const orElse =
  <Result>(check: (data: unknown) => Result, fallback: Result) =>
  (data: unknown): Result => {
    try {
      return check(data);
    } catch {
      return fallback;
    }
  };

function checkerOfTypeBox(schema: TypeBoxSchema): Checker {
  let compiled: ReturnType<typeof Compile<TypeBoxSchema>> | undefined;
  const validator = () => (compiled ??= Compile(schema));
  const isFilled = hasDefaults(schema);
  return {
    accepts: (data) =>
      validator().Check(data) || (isFilled && validator().Check(Value.Default(schema, structuredClone(data)))),
    refusalsOf(data) {
      // TypeBox stops after a few errors. The limit is a global setting, so lift it temporarily.
      const { maxErrors } = Settings.Get();
      Settings.Set({ maxErrors: Infinity });
      try {
        return validator()
          .Errors(data)
          .filter(({ keyword }) => keyword !== 'required')
          .map(({ instancePath, keyword, params }) => ({
            path: Value.Pointer.Indices(instancePath),
            expected: keyword === 'anyOf' || keyword === 'oneOf' ? 'union' : fieldsOf(params).type,
          }));
      } finally {
        Settings.Set({ maxErrors });
      }
    },
  };
}

/** For unions, Zod nests each branch's issues under `errors`, while Valibot uses `issues`. */
type Issue = StandardSchemaV1.Issue & { expected?: unknown; errors?: Issue[][]; issues?: Issue[] };

function checkerOfStandard(schema: StandardSchemaV1): Checker {
  const issuesOf = (data: unknown): readonly Issue[] | undefined => {
    const result = schema['~standard'].validate(data);
    if (!(result instanceof Promise)) return result.issues;
    result.catch(() => undefined);
    return [];
  };
  const flatten = (issues: readonly Issue[], parent: Path): Refusal[] =>
    [...issues].flatMap((issue) => {
      const path = [...parent, ...keysOf(issue.path)];
      const inner = issue.errors?.flat() ?? issue.issues;
      return [{ path, expected: inner ? 'union' : issue.expected }, ...flatten(inner ?? [], path)];
    });
  return { accepts: (data) => !issuesOf(data), refusalsOf: (data) => flatten(issuesOf(data) ?? [], []) };
}

/** Calls `upgrade` only if validation fails, so data that is already in the current format is never upgraded again. */
const upgrading =
  (read: Read, upgrade: Read): Read =>
  (data) => {
    try {
      return read(data);
    } catch (refusal) {
      try {
        const upgraded = upgrade(structuredClone(data));
        if (upgraded instanceof Promise) {
          upgraded.catch(() => undefined);
          throw new TypeError('it must not be asynchronous');
        }
        if (upgraded !== undefined) return read(upgraded);
      } catch (error) {
        if (textOf(error) !== textOf(refusal))
          throw new BodyError(`${textOf(refusal)} (upgrade did not help: ${textOf(error)})`);
      }
      throw refusal;
    }
  };

/** Returns the JSON Schema for the sender's input. Falls back to allowing any object if the schema cannot be converted. */
export function jsonSchemaOf(schema: DataSchema): TObject {
  if (!isStandard(schema)) return (hasPointers(schema) ? withoutReferences(schema, schema, ['#']) : schema) as TObject;
  try {
    const { jsonSchema } = schema['~standard'] as unknown as StandardJSONSchemaV1.Props;
    // Without this option, a single date field makes Zod fail to convert the whole schema.
    const described = jsonSchema.input({ target: 'draft-2020-12', libraryOptions: { unrepresentable: 'any' } });
    return withoutReferences(described, described, ['#']) as TObject;
  } catch {
    return Type.Object({}, { additionalProperties: true });
  }
}

/** Inlines `$ref`s, which would resolve incorrectly inside an OpenAPI document. A recursive reference becomes a schema that allows any value. */
function withoutReferences(part: unknown, root: object, open: readonly string[]): unknown {
  if (Array.isArray(part)) return part.map((item) => withoutReferences(item, root, open));
  if (typeof part !== 'object' || part === null) return part;
  const { $ref, ...rest } = fieldsOf(part);
  const entries = Object.entries(typeof $ref === 'string' ? rest : part)
    .filter(([name]) => !['$schema', '$defs', '$id'].includes(name) && !(part === root && name === 'definitions'))
    .map(([name, value]) => [name, withoutReferences(value, root, open)] as const);
  const isExpanded = typeof $ref === 'string' && $ref.startsWith('#') && !open.includes($ref);
  const target = isExpanded ? withoutReferences(Value.Pointer.Get(root, $ref.slice(1)), root, [...open, $ref]) : {};
  return { ...fieldsOf(target), ...Object.fromEntries(entries) };
}
