// Converts a row's key so that `onDelete` sees the same values as the kind's handler would.
import { fieldsOf } from './body.ts';
import { type DataSchema, isStandard, jsonSchemaOf } from './data.ts';

/** The names and values of the columns that identify a source row. */
export type RowKey = Readonly<Record<string, unknown>>;

/**
 * Returns a function that parses a row's key, using each column's schema. The result is typed as a whole row but has only the key fields,
 * so reading any other field throws. Otherwise, `onDelete` might ask a service to delete `undefined`.
 */
export function keyReaderOf(schema: DataSchema): (given: RowKey) => RowKey {
  const described = fieldsOf(jsonSchemaOf(schema).properties);
  return (given) => {
    const key: Record<string, unknown> = {};
    for (const [name, value] of Object.entries(given))
      key[name] = transformed(fieldOf(schema, name), fromText(value, fieldsOf(described[name]).type));
    for (const name of Object.keys(described).filter((name) => !Object.hasOwn(given, name)))
      Object.defineProperty(key, name, {
        get() {
          throw new TypeError(
            `onDelete has read "${name}", but it only gets the key of the row: ${Object.keys(given).join(', ')}`,
          );
        },
      });
    return key;
  };
}

/** Converts a key value to its schema type. A source that has not been restarted since the kind gained `onDelete` sends keys as strings. */
function fromText(value: unknown, type: unknown): unknown {
  if (typeof value !== 'string') return value;
  if (type === 'boolean' && (value === 'true' || value === 'false')) return value === 'true';
  return (type === 'integer' || type === 'number') && String(Number(value)) === value ? Number(value) : value;
}

/** Standard Schema has no way to access a field's schema, so this uses the APIs of Zod, Valibot and ArkType. */
function fieldOf(schema: DataSchema, name: string): unknown {
  if (!isStandard(schema)) return undefined;
  const parts = schema as { shape?: unknown; entries?: unknown; get?: (name: string) => unknown };
  try {
    return fieldsOf(parts.shape ?? parts.entries)[name] ?? parts.get?.(name);
  } catch {
    return undefined;
  }
}

/** Parses a key value with its schema. An invalid value is returned as is, so that deleting an invalid row still resolves its dead letter. */
function transformed(field: unknown, value: unknown): unknown {
  if (!isStandard(field)) return value;
  const result = field['~standard'].validate(value);
  if (!(result instanceof Promise)) return result.issues ? value : result.value;
  // Zod returns a rejected promise if a transformation throws. Avoid an unhandled rejection.
  result.catch(() => undefined);
  return value;
}
