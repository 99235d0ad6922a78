// Gives `onDelete` the key of a row in the form in which the handler of the same kind sees these columns.
import { fieldsOf } from './body.ts';
import { type DataSchema, isStandard, jsonSchemaOf } from './data.ts';

/** The names and values of the columns that identify a source row. */
export type RowKey = Readonly<Record<string, unknown>>;

/**
 * Returns a function that applies the schema of each column to its value. The type of a key cannot say which fields of the data it has, so
 * reading one of the others throws an error. Otherwise, a service would be asked to delete `undefined`.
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

/** A source that was started before the kind had `onDelete` sends all values of a key as text. */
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

/** A value that its schema refuses stays as it is, so that deleting an invalid row still resolves its dead letter. */
function transformed(field: unknown, value: unknown): unknown {
  if (!isStandard(field)) return value;
  const result = field['~standard'].validate(value);
  if (!(result instanceof Promise)) return result.issues ? value : result.value;
  // Zod returns a promise if a transformation throws.
  result.catch(() => undefined);
  return value;
}
