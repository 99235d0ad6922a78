import { closestMatch } from 'leven';
import { fieldsOf } from './body.ts';

/** The keywords under which a JSON schema contains other schemas: by name, and singly or as a list. */
const NAMED = ['properties', 'patternProperties', '$defs'];
const NESTED = ['items', 'prefixItems', 'additionalProperties', 'anyOf', 'allOf', 'oneOf'];

/**
 * Warns of each part of a TypeBox schema that validates nothing. TypeBox reads whatever it is given as a JSON schema, and ignores what it
 * does not recognize, such as a part from another library. `place` names the schema in the warnings.
 */
export function warningsOfSchema(schema: unknown, place: string): string[] {
  if (typeof schema === 'boolean') return [];
  if (isJsonSchema(schema)) return partsOf(schema).flatMap(([path, part]) => warningsOfSchema(part, place + path));
  return [
    `${place} is not a TypeBox schema, so it is not validated. Write the whole schema either with Type from 'order-ingestion', such as Type.Object({ name: Type.String() }), or with a library that implements Standard Schema`,
  ];
}

/** Warns of hidden names that look like misspelled fields of a JSON schema. Other names may be headers, or fields that the schema leaves out. */
export function warningsOfHidden(hide: unknown, schema: unknown): string[] {
  const namesIn = (part: unknown): string[] =>
    isJsonSchema(part)
      ? partsOf(part).flatMap(([path, inner]) => [path.slice(1).toLowerCase(), ...namesIn(inner)])
      : [];
  const fields = namesIn(schema).filter((name) => name !== '');
  return (Array.isArray(hide) ? hide : [])
    .flatMap((path) => String(path).toLowerCase().split('.'))
    .filter((name) => !fields.includes(name))
    .flatMap((name) => {
      const meant = closestMatch(name, fields, { maxDistance: name.length > 3 ? 2 : 0 });
      return meant === undefined ? [] : `hide names ${name}, which data does not have. Did you mean ${meant}?`;
    });
}

export const hasDefaults = (schema: unknown): boolean =>
  isJsonSchema(schema) && (schema.default !== undefined || partsOf(schema).some(([, part]) => hasDefaults(part)));

/** The schemas that a schema contains, each with what it adds to the path. */
const partsOf = (schema: Record<string, unknown>): (readonly [path: string, part: unknown])[] => [
  ...NAMED.flatMap((keyword) => Object.entries(fieldsOf(schema[keyword]))).map(
    ([name, part]) => [`.${name}`, part] as const,
  ),
  ...NESTED.flatMap((keyword) => schema[keyword] ?? []).map((part) => ['', part] as const),
];

/** TypeBox also validates plain JSON schemas, and those of its older versions. */
function isJsonSchema(schema: unknown): schema is Record<string, unknown> {
  if (typeof schema !== 'object' || schema === null || Array.isArray(schema)) return false;
  if ('~kind' in schema) return true;
  const prototype: unknown = Object.getPrototypeOf(schema);
  if (prototype !== Object.prototype && prototype !== null) return false;
  // Other libraries validate with functions.
  if (Object.values(schema).some((value) => typeof value === 'function')) return false;
  // A list of fields that lacks `Type.Object` has schemas in place of keywords.
  const { type } = fieldsOf(schema);
  const isField = ([name, value]: [string, unknown]) => '~kind' in fieldsOf(value) && !NESTED.includes(name);
  return typeof type === 'string' || !Object.entries(schema).some(isField);
}
