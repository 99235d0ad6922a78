// Applies rules to the headers of a letter, in wire format. Each function throws a `BodyError` with the reason if a rule does not apply.
import { BodyError } from '../../messages/body.ts';
import type { View } from '../../messages/fields/view.ts';
import { HIDDEN } from '../../messages/hide.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { headerValueOf, wireNameOf, wireNumberOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import { joinProperties, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { metadataOfLetter } from '../fields/body.ts';
import { messageOfLetter, propertiesOfLetter } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { isFree, typeOf, wireOf } from './edit.ts';
import { type FieldRule, isJsonText, nameIn, type SetRule } from './rules.ts';
import { isMasked } from './uncovered.ts';

export interface HeaderChange {
  name: string;
  /** The values in wire format. */
  before?: Buffer | undefined;
  after?: Buffer;
  /** What readers saw of the value that was replaced, removed or moved here. */
  shown?: unknown;
  isMoved?: true;
}

export interface ChangedHeaders {
  rawProperties: Buffer;
  changes: HeaderChange[];
  /** What readers saw of the headers that have kept their values, by their new names. */
  kept: Map<string, unknown>;
}

function wireFor({ field, value, isJson }: SetRule, before: Buffer | undefined): Buffer {
  if (before && typeOf(before) !== 'V' && !isJson) return wireOf(nameIn(field), value, before);
  if (!isJsonText(value)) return headerValueOf(value);
  if (!/^\s*-?\d+\s*$/.test(value)) return wireValueOf(JSON.parse(value));
  const integer = wireNumberOf('l', value.trim());
  if (!integer) throw new BodyError(`the number for ${field} has more than 64 bits`);
  return integer;
}

/** Conditions also see names that are not headers of their own. A new header with such a name would not change what they see. */
function refuseUnreal(letter: StoredLetter, name: string): void {
  if (Object.hasOwn(letter.headers, name)) return;
  if (Object.hasOwn(metadataOfLetter(letter).headers, name))
    throw new BodyError(`header.${name} is an attribute of a CloudEvent, and the letter has no header with that name`);
  const table = Object.keys(letter.headers).find(
    (other) => name.startsWith(`${other}.`) && typeof letter.headers[other] === 'object',
  );
  if (table !== undefined) throw new BodyError(`header.${table} is a table, so it can only be changed as a whole`);
}

/** `view` is undefined if the letter hides nothing. `isBlank` writes null in place of each new value. */
export function applyToHeaders(
  kind: AnyKind,
  letter: StoredLetter,
  rules: readonly FieldRule[],
  { view, isBlank }: { view: View | undefined; isBlank: boolean },
): ChangedHeaders {
  const kept = new Map(Object.entries(view?.headers ?? {}));
  const changes: HeaderChange[] = [];
  if (rules.length === 0) return { rawProperties: letter.rawProperties, changes, kept };
  const properties = splitProperties(letter.rawProperties);
  const entries = [...(properties.headers ?? [])];
  const { wrapper } = messageOfLetter(letter);
  const wrapped = new Map(wrapper && propertiesOfLetter(letter).headers);

  function find(name: string): { index: number; wire: Buffer | undefined } {
    refuseUnreal(letter, name);
    const wireName = wireNameOf(name);
    const index = entries.findIndex(([other]) => other === wireName);
    if (index !== entries.findLastIndex(([other]) => other === wireName))
      throw new BodyError(`the letter has header.${name} twice`);
    const isWrapped = wrapper?.headers.some(([inner]) => inner === name);
    return { index, wire: entries[index]?.[1] ?? (isWrapped ? wrapped.get(wireName) : undefined) };
  }

  function requireFree(name: string): void {
    if (!isFree(kind, letter, name)) throw new BodyError(`a redrive sets or removes header.${name} by itself`);
  }

  for (const rule of rules) {
    const name = nameIn(rule.field);
    const { index, wire: before } = find(name);
    if (!before && rule.action === 'unset') continue;
    requireFree(name);
    const shown = kept.get(name);
    if (rule.action === 'set') {
      const after = isBlank ? wireValueOf(null) : wireFor(rule, before);
      // A hidden value always counts as changed, because the answer would otherwise confirm a guess.
      if (before?.equals(after) && !isMasked(shown)) continue;
      entries[index < 0 ? entries.length : index] = [wireNameOf(name), after];
      changes.push({ name, before, after, shown });
      kept.delete(name);
      continue;
    }
    if (!before) throw new BodyError(`${rule.field} is missing`);
    if (wrapper?.headers.some(([inner]) => inner === name))
      throw new BodyError(`${rule.field} is inside a wrapper of ${wrapper.framework.name}, so it can only be set`);
    changes.push({ name, before, shown });
    kept.delete(name);
    if (rule.action === 'unset') {
      entries.splice(index, 1);
      continue;
    }
    const target = nameIn(rule.to);
    if (shown === HIDDEN) throw new BodyError(`${rule.field} is hidden, so it cannot be renamed`);
    if (find(target).wire) throw new BodyError(`${rule.to} already exists`);
    requireFree(target);
    entries[index] = [wireNameOf(target), before];
    changes.push({ name: target, after: before, shown, isMoved: true });
    kept.set(target, shown);
  }
  const rawProperties = changes.length > 0 ? joinProperties({ ...properties, headers: entries }) : letter.rawProperties;
  return { rawProperties, changes, kept };
}
