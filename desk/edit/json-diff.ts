// Finds the rules that turn the data of an export into its changed copy. Tools such as jq reformat JSON and round long numbers, and neither
// counts as a change.
import { BodyError } from '../../messages/body.ts';
import { HIDDEN } from '../../messages/hide.ts';
import { isContainer, type JsonNode, membersOf, stringIn, typeOfNode } from './json-tree.ts';
import { type FieldRule, type Path, placeOf } from './rules.ts';

/** To recognize reordered items, we compare each changed item with all others. This limits the number of those comparisons. */
const MAX_COMPARISONS = 250_000;

const digitsOf = (number: string): string => number.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');

/** Reads a number as jq does, which turns one that is too large into the largest double. */
const doubleOf = (number: string): number => Math.max(-Number.MAX_VALUE, Math.min(Number(number), Number.MAX_VALUE));

/** Whether a program that reads numbers as doubles could have written this one. */
function isPrintedDouble(text: string): boolean {
  const number = Number(text);
  if (String(number) === text) return true;
  return [String(number), number.toPrecision(17)].some((printed) => digitsOf(printed) === digitsOf(text));
}

const NUMBERS = /\d+(\.\d+)?(e\+?\d+)?/gi;

/** Returns the first rule whose value has a long number of the old text in rounded form, as when jq has turned it into a string. */
export function findRounded(old: JsonNode, rules: readonly FieldRule[]): FieldRule | undefined {
  const sets = rules.filter((rule) => rule.action === 'set');
  if (sets.length === 0) return undefined;
  const written = new Set(old.text.match(NUMBERS));
  const doubles = new Set([...written].filter((number) => !isPrintedDouble(number)).map(doubleOf));
  const isRounded = (number: string) => doubles.has(Number(number)) && isPrintedDouble(number) && !written.has(number);
  return doubles.size > 0 ? sets.find(({ value }) => value.match(NUMBERS)?.some(isRounded)) : undefined;
}

/** Of duplicate keys, the last one counts, as in jq. */
export function fieldsIn(node: JsonNode): Map<string, JsonNode> {
  const fields = new Map<string, JsonNode>();
  for (const { name, value } of membersOf(node)) fields.set(name, value);
  return fields;
}

const itemsIn = (node: JsonNode): JsonNode[] => membersOf(node).map(({ value }) => value);

/** Whether `now` is `old`, apart from what jq does to any JSON. */
export function isSame(old: JsonNode | undefined, now: JsonNode | undefined): boolean {
  if (!old || !now || old.text === now.text) return old?.text === now?.text;
  const type = typeOfNode(old);
  if (type !== typeOfNode(now)) return false;
  if (type === 'string') return [stringIn(old.text), stringIn(old.text).toWellFormed()].includes(stringIn(now.text));
  if (type === 'number')
    return (
      doubleOf(old.text) === doubleOf(now.text) &&
      (isPrintedDouble(now.text) || digitsOf(old.text) === digitsOf(now.text))
    );
  if (type === 'array') {
    const [olds, nows] = [itemsIn(old), itemsIn(now)];
    return olds.length === nows.length && olds.every((item, n) => isSame(item, nows[n]));
  }
  if (type !== 'object' || hasNewDuplicate(old, now)) return false;
  const [olds, nows] = [fieldsIn(old), fieldsIn(now)];
  return olds.size === nows.size && [...olds].every(([name, value]) => isSame(value, nows.get(name)));
}

/** Whether someone has added or changed a value that a later key of the same name overrides. */
export function hasNewDuplicate(old: JsonNode, now: JsonNode): boolean {
  const last = fieldsIn(now);
  return membersOf(now).some(
    ({ name, value }) =>
      last.get(name) !== value && !membersOf(old).some((one) => one.name === name && isSame(one.value, value)),
  );
}

export const hasPlaceholder = (node: JsonNode): boolean =>
  typeOfNode(node) === 'string' ? stringIn(node.text).includes(HIDDEN) : itemsIn(node).some(hasPlaceholder);

export const placeholderError = (place: string): BodyError =>
  new BodyError(
    `${place} has ${HIDDEN} in a new place or in a changed text. Leave it as it was, or give the real value`,
  );

/** Pairs each removed key with an added one that has its value, unless another removed value could be meant. */
export function renamesIn(olds: Map<string, JsonNode>, nows: Map<string, JsonNode>): Map<string, string> {
  const removed = [...olds].filter(([name]) => !nows.has(name));
  const renames = new Map<string, string>();
  for (const [to, now] of nows) {
    if (olds.has(to) || hasPlaceholder(now)) continue;
    const sources = removed.filter(([, old]) => isSame(old, now));
    const [from] = sources.find(([name]) => !renames.has(name)) ?? [];
    if (from !== undefined && new Set(sources.map(([, old]) => old.text)).size === 1) renames.set(from, to);
  }
  return renames;
}

/** Counts the values in which two items differ. */
function distance(old: JsonNode | undefined, now: JsonNode | undefined): number {
  if (!old || !now || typeOfNode(old) !== typeOfNode(now) || !isContainer(old)) return isSame(old, now) ? 0 : 1;
  const partsOf = (node: JsonNode) =>
    new Map(membersOf(node).map(({ key, name, value }, n) => [key ? name : n, value]));
  const [olds, nows] = [partsOf(old), partsOf(now)];
  const steps = [...new Set([...olds.keys(), ...nows.keys()])];
  return steps.reduce<number>((sum, step) => sum + distance(olds.get(step), nows.get(step)), 0);
}

const numbersIn = (node: JsonNode): string[] =>
  typeOfNode(node) === 'number' ? [node.text] : itemsIn(node).flatMap(numbersIn);

/** Whether values that look the same in the changed export can differ in the letter. */
const hasLookalikes = (node: JsonNode): boolean => hasPlaceholder(node) || !numbersIn(node).every(isPrintedDouble);

/** Throws a `BodyError` with the reason if a change cannot be applied. */
export function rulesBetween(before: JsonNode, after: JsonNode): FieldRule[] {
  let spellings: Map<number, Set<string>> | undefined;

  /** Gives a number that has moved the digits that it had. */
  function numberFor(text: string, at: Path): string {
    if (!spellings) {
      spellings = new Map();
      for (const old of numbersIn(before))
        spellings.set(doubleOf(old), (spellings.get(doubleOf(old)) ?? new Set<string>()).add(old));
    }
    const olds = [...(spellings.get(Number(text)) ?? [])];
    if (!isPrintedDouble(text) || olds.every(isPrintedDouble)) return text;
    if (new Set(olds.map(digitsOf)).size === 1) return olds[0] ?? text;
    throw new BodyError(
      `${placeOf(at)} has a rounded number that could be one of several. Use a tool that keeps long numbers`,
    );
  }

  function jsonFor(node: JsonNode, at: Path): string {
    const type = typeOfNode(node);
    if (type === 'number') return numberFor(node.text, at);
    if (!isContainer(node)) return node.text;
    const parts = membersOf(node).map(({ key, value }) => `${key && `${key}:`}${jsonFor(value, at)}`);
    return type === 'array' ? `[${parts.join()}]` : `{${parts.join()}}`;
  }

  const named = (at: Path) => ({ field: placeOf(at.filter((step) => typeof step === 'string')), at });
  const unset = (at: Path): FieldRule => ({ action: 'unset', ...named(at) });

  /** `olds` are values that `now` may be a copy of. */
  function set(now: JsonNode, at: Path, olds: readonly JsonNode[] = []): FieldRule {
    if (hasPlaceholder(now)) throw placeholderError(placeOf(at));
    if (at.length === 0)
      throw new BodyError('its data has another type now. To replace all of it, edit this letter alone');
    const copied = new Set(olds.filter((old) => isSame(old, now)).map(({ text }) => text));
    const [value = jsonFor(now, at)] = copied.size === 1 ? copied : [];
    return { action: 'set', ...named(at), value, isJson: true };
  }

  function inObject(old: JsonNode, now: JsonNode, at: Path): FieldRule[] {
    if (hasNewDuplicate(old, now)) throw new BodyError(`${placeOf(at)} has a key twice`);
    const [olds, nows] = [fieldsIn(old), fieldsIn(now)];
    const renames = renamesIn(olds, nows);
    const targets = new Set(renames.values());
    const ofOlds = [...olds].flatMap(([name, value]): FieldRule[] => {
      const [path, kept, to] = [[...at, name], nows.get(name), renames.get(name)];
      if (kept) return compare(value, kept, path);
      return [to === undefined ? unset(path) : { action: 'rename', ...named(path), to: named([...at, to]).field }];
    });
    const added = [...nows].filter(([name]) => !olds.has(name) && !targets.has(name));
    return [...ofOlds, ...added.map(([name, value]) => set(value, [...at, name]))];
  }

  /** Returns the positions that were removed, if nothing else has changed, and if no other positions could be meant. */
  function removedFrom(olds: readonly JsonNode[], nows: readonly JsonNode[]): number[] | undefined {
    const removed: number[] = [];
    for (const [n, old] of olds.entries()) if (!isSame(old, nows[n - removed.length])) removed.push(n);
    const isAmbiguous = (old: JsonNode, n: number) =>
      removed.includes(n) && hasLookalikes(old) && nows.some((now) => isSame(old, now));
    return olds.length - removed.length === nows.length && !olds.some(isAmbiguous) ? removed : undefined;
  }

  function inArray(old: JsonNode, now: JsonNode, at: Path): FieldRule[] {
    const [olds, nows] = [itemsIn(old), itemsIn(now)];
    const removed = nows.length < olds.length ? removedFrom(olds, nows) : undefined;
    if (removed) return removed.reverse().map((n) => unset([...at, n]));
    const changed = nows.filter((item, n) => !isSame(olds[n], item));
    if (changed.length * olds.length > MAX_COMPARISONS)
      throw new BodyError(`too many items of ${placeOf(at)} have changed to tell whether they have moved. Use rules`);
    const mayMix = hasLookalikes(old);
    const mayHaveMoved = changed.length > 1 || nows.length !== olds.length;
    const rules = nows.flatMap((item, n) => {
      const own = olds[n];
      // After a removal, an item that looks unchanged may be its neighbor.
      const isUncertain = mayMix && nows.length < olds.length;
      const gap = distance(own, item);
      const hasMoved = mayHaveMoved && gap > 0 && olds.some((other) => distance(other, item) < gap);
      const isCopy = hasMoved && olds.some((other) => isSame(other, item));
      const isNew = !own || isUncertain || isCopy || (hasMoved && mayMix);
      return isNew ? [set(item, [...at, n], olds)] : compare(own, item, [...at, n]);
    });
    const surplus = olds.map((_, n) => n).slice(nows.length);
    return [...rules, ...surplus.reverse().map((n) => unset([...at, n]))];
  }

  function compare(old: JsonNode, now: JsonNode, at: Path): FieldRule[] {
    if (old.text === now.text) return [];
    const type = typeOfNode(old) === typeOfNode(now) ? typeOfNode(old) : undefined;
    if (type === 'object') return inObject(old, now, at);
    if (isSame(old, now)) return [];
    return type === 'array' ? inArray(old, now, at) : [set(now, at)];
  }

  return compare(before, after, []);
}
