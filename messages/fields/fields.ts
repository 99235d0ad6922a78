// The fields of a letter: its routing key, its properties, its headers and the paths of its body, without the hidden ones.
import { unescaped } from '../find-values.ts';
import { HIDDEN, type Hide } from '../hide.ts';
import { hasLongNumbers } from '../json.ts';
import type { View } from './view.ts';

/** A body with more values than this has no fields. */
export const MAX_VALUES = 10_000;
/** Fields with longer names are left out, and cannot be asked for. */
export const LONGEST_FIELD = 256;

export interface Container {
  type: 'object' | 'array';
  isEmpty: boolean;
}

/** An integer that JavaScript would round is a bigint. */
export type FieldValue = string | number | bigint | boolean | null | Container;

export interface Fields {
  /** An array adds no segment to a path, so a field can have several values. */
  values: Map<string, FieldValue[]>;
  /** The fields whose value is hidden, or has a hidden part. */
  masked: Set<string>;
  hide: Hide;
  /** False if we cannot parse the body, or if it has too many values. Its paths are then unknown, but a text is still the field `body`. */
  isBodyRead: boolean;
}

export const isContainer = (value: FieldValue): value is Container => typeof value === 'object' && value !== null;
export const isWithin = (name: string, parent: string): boolean => name === parent || name.startsWith(`${parent}.`);
export const isOfBody = (name: string): boolean => isWithin(name, 'body');

export function isHiddenBy(hide: Hide, name: string): boolean {
  const path = `${name.toLowerCase().replace(/^[^.]*/, '')}.`;
  return hide.some((hidden) => path.includes(`.${hidden.toLowerCase()}.`));
}

/** Stops counting at the limit. */
export function hasTooManyValues(data: unknown): boolean {
  let left = MAX_VALUES;
  const exceeds = (value: unknown): boolean =>
    (left -= 1) < 0 || (typeof value === 'object' && value !== null && Object.values(value).some(exceeds));
  return exceeds(data);
}

/** `wanted` saves time if only some fields matter. The others may then be missing from the result. */
export function fieldsIn({ properties, headers, body, hide }: View, wanted?: readonly string[]): Fields {
  const fields: Fields = { values: new Map(), masked: new Set(), hide, isBodyRead: false };

  function add(name: string, value: FieldValue): void {
    const known = fields.values.get(name);
    if (known) known.push(value);
    else fields.values.set(name, [value]);
  }

  function visit(name: string, holder: object, key: string): void {
    const value = (holder as Record<string, unknown>)[key];
    if (value === undefined || name.length > LONGEST_FIELD) return;
    if (wanted?.some((one) => one.startsWith(name)) === false) return;
    if ((hide.length > 0 && isHiddenBy(hide, name)) || (typeof value === 'string' && value.includes(HIDDEN)))
      fields.masked.add(name);
    else if (typeof value === 'string' && hasLongNumbers(holder, key))
      add(name, /^-?\d+$/.test(value) ? BigInt(value) : Number(value));
    else if (typeof value !== 'object' || value === null) add(name, value as FieldValue);
    else {
      const isArray = Array.isArray(value);
      const keys = Object.keys(value);
      add(name, { type: isArray ? 'array' : 'object', isEmpty: keys.length === 0 });
      for (const inner of keys) visit(isArray ? name : `${name}.${inner}`, value, inner);
    }
  }

  for (const name of Object.keys(properties)) visit(name, properties, name);
  for (const name of Object.keys(headers)) visit(`header.${name}`, headers, name);
  // XML and other text may escape its characters, so a condition can match either form.
  if (body.format === 'text' && wanted?.some(isOfBody) !== false)
    for (const text of new Set([body.text, unescaped(body.text)])) visit('body', { text }, 'text');
  fields.isBodyRead = body.format === 'json' && !hasTooManyValues(body.json.data);
  if (body.format === 'json' && fields.isBodyRead) visit('body', body.json, 'data');
  return fields;
}

const NONE: readonly FieldValue[] = [];

/** Returns no values if the field is missing, and undefined if we may not know or cannot know. */
export function valuesOf(
  { values, masked, hide, isBodyRead }: Fields,
  name: string,
): readonly FieldValue[] | undefined {
  if (masked.has(name)) return undefined;
  if (!isBodyRead && isOfBody(name)) return values.get(name);
  return values.get(name) ?? (hide.length > 0 && isHiddenBy(hide, name) ? undefined : NONE);
}
