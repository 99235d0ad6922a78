import type { TSchema } from 'typebox';
import { Value } from 'typebox/value';

/** The subset of JSON Schema used to generate examples. */
interface Schema {
  examples?: readonly unknown[];
  default?: unknown;
  const?: unknown;
  enum?: readonly unknown[];
  anyOf?: readonly Schema[];
  type?: string;
  format?: string;
  minimum?: number;
  exclusiveMinimum?: number;
  items?: Schema;
  minItems?: number;
  properties?: Record<string, Schema>;
  required?: readonly string[];
}

const TEXTS: Record<string, string> = {
  'date-time': '2026-01-31T12:00:00Z',
  date: '2026-01-31',
  email: 'ana@example.com',
  uri: 'https://example.com',
  uuid: '01a1fe7f-7e03-8887-9a9f-c31986955353',
};

/** Returns the schema's first example, or generates one. Returns undefined if the example fails validation, such as a `pattern` check. */
export function exampleOf(schema: TSchema): unknown {
  const example = makeUp(schema, 'text');
  try {
    return Value.Check(schema, example) ? example : undefined;
  } catch {
    // Schemas from other libraries may contain patterns that TypeBox cannot compile.
    return undefined;
  }
}

function makeUp(schema: Schema, name: string): unknown {
  const given = [...(schema.examples ?? []), schema.default, schema.const, ...(schema.enum ?? [])];
  const first = given.find((value) => value !== undefined);
  if (first !== undefined) return first;
  const { type, required = [], properties = {}, minimum, exclusiveMinimum } = schema;
  if (schema.anyOf?.[0]) return makeUp(schema.anyOf[0], name);
  if (type === 'object') {
    const fields = Object.entries(properties).filter(([field]) => required.includes(field));
    return Object.fromEntries(fields.map(([field, of]) => [field, makeUp(of, field)]));
  }
  if (type === 'array') return schema.items && schema.minItems ? [makeUp(schema.items, name)] : [];
  if (type === 'number' || type === 'integer')
    return exclusiveMinimum === undefined ? (minimum ?? 1) : exclusiveMinimum + 1;
  if (type === 'boolean') return true;
  return type === 'string' ? (TEXTS[schema.format ?? ''] ?? name) : null;
}
