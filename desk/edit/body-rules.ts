// Applies a rule to the JSON of a body. Each function throws a `BodyError` with the reason if the rule does not apply.
import { BodyError } from '../../messages/body.ts';
import { HIDDEN } from '../../messages/hide.ts';
import { append, isContainer, type JsonNode, type Member, membersOf, remove, typeOfNode } from './json-tree.ts';
import { type FieldRule, isJsonText, nameIn, type Path, placeOf, type RenameRule, type SetRule } from './rules.ts';
import { isMasked } from './uncovered.ts';

/** A value that a rule has added, replaced or removed. */
export interface Change {
  path: Path;
  before?: JsonNode;
  after?: JsonNode;
}

/** An object or array on the way to a field. */
interface Holder {
  node: JsonNode;
  path: Path;
  /** Its name as a field, which has no array positions. */
  field: string;
  parent?: Holder;
}

interface Found {
  holder: Holder;
  member: Member;
  path: Path;
}

/** The field is not in `holder`. `rest` is the part of its name that would have to be added there. */
interface Missing {
  holder: Holder;
  rest: string[];
}

type Place = Found | Missing;

const isFound = (place: Place): place is Found => 'member' in place;

function inside(parent: Holder, node: JsonNode, step: string | number): Holder {
  const field = typeof step === 'number' ? parent.field : `${parent.field}.${step}`;
  return { node, path: [...parent.path, step], field, parent };
}

/** Any answer about the parts of a hidden value would reveal something about it. */
function visibleMembersOf({ node, field }: Holder): Member[] {
  if (node.shown === HIDDEN) throw new BodyError(`${field} is hidden, so it can only be set or unset as a whole`);
  return membersOf(node);
}

function refuseDuplicates(holder: Holder, members: readonly Member[]): void {
  const twice = members.find(({ name }, n) => members.findIndex((other) => other.name === name) < n);
  if (twice) throw new BodyError(`the body has the key ${holder.field}.${twice.name} twice`);
}

/** Finds a field as conditions do: in each item of an array, and also under keys that contain dots. */
function placesOf(holder: Holder, rest: string): Place[] {
  const members = visibleMembersOf(holder);
  if (typeOfNode(holder.node) === 'array')
    return members.flatMap(({ value }, n) => placesOf(inside(holder, value, n), rest));
  const named = members.filter(({ name }) => rest.startsWith(name) && (rest[name.length] ?? '.') === '.');
  if (named.length === 0) return [{ holder, rest: rest.split('.') }];
  refuseDuplicates(holder, named);
  const ways = named.map((member): Place[] =>
    member.name === rest
      ? [{ holder, member, path: [...holder.path, rest] }]
      : placesOf(inside(holder, member.value, member.name), rest.slice(member.name.length + 1)),
  );
  const taken = ways.filter((places) => places.some(isFound));
  return (taken.length > 0 ? taken : ways.slice(0, 1)).flat();
}

function placeAt(holder: Holder, [step = '', ...rest]: Path): Place {
  const members = visibleMembersOf(holder);
  const named = typeof step === 'number' ? members.slice(step, step + 1) : members.filter(({ name }) => name === step);
  refuseDuplicates(holder, named);
  const [member] = named;
  const fits = typeOfNode(holder.node) === (typeof step === 'number' ? 'array' : 'object');
  if (!fits || (!member && rest.length > 0)) throw new BodyError('the body differs from its export');
  if (!member) return { holder, rest: [String(step)] };
  if (rest.length > 0) return placeAt(inside(holder, member.value, step), rest);
  return { holder, member, path: [...holder.path, step] };
}

/** Also adds the missing parents. A parent that is null counts as missing. */
function add({ holder, rest }: Missing, value: JsonNode): Path {
  const { node, path, field } = holder;
  if (typeOfNode(node) === 'null' && typeof path.at(-1) === 'string') node.text = '{}';
  if (!isContainer(node)) throw new BodyError(`${field} is not an object`);
  const steps = typeOfNode(node) === 'array' ? [membersOf(node).length] : rest;
  let parent = node;
  for (const [n, name] of rest.entries()) {
    const child = n === rest.length - 1 ? value : { text: '{}' };
    append(parent, name, child);
    parent = child;
  }
  return [...path, ...steps];
}

/** Returns the JSON of the new value. It has the type of the old one, unless the rule gives a type. */
function jsonFor({ field, value, isJson }: SetRule, old?: JsonNode): string {
  const type = old && !isJson ? typeOfNode(old) : 'null';
  if (type === 'string') return JSON.stringify(value);
  // Valid JSON only has line breaks between its tokens, where they would split a line of NDJSON.
  const text = isJsonText(value) ? value.trim().replace(/[\r\n]+/g, ' ') : JSON.stringify(value);
  if (type === 'null' || type === typeOfNode({ text }) || old?.shown === HIDDEN) return text;
  throw new BodyError(
    `${field} has the type ${type}, and the new value does not. To change the type, write ${field}:=JSON`,
  );
}

function set(place: Place, rule: SetRule, isBlank: boolean): Change[] {
  const before = isFound(place) ? place.member.value : undefined;
  const text = jsonFor(rule, before);
  const after = { text: isBlank ? blanked(text) : text };
  if (!isFound(place)) return [{ path: add(place, after), after }];
  const { member, path } = place;
  // A hidden value always counts as changed, because the answer would otherwise confirm a guess.
  if (isSame(member.value, text) && !isMasked(member.value.shown)) return [];
  const change = { path, before: member.value, after };
  member.value = after;
  return [change];
}

const blanked = (json: string): string =>
  JSON.stringify(JSON.parse(json), (_, part: unknown) => (typeof part === 'object' ? part : null));

/** A string may be written with other escapes. */
const isSame = (node: JsonNode, json: string): boolean =>
  !node.members && (typeOfNode(node) === 'string' ? JSON.stringify(JSON.parse(node.text)) : node.text) === json;

function unset({ holder, member, path }: Found): Change {
  remove(holder.node, member);
  return { path, before: member.value };
}

const parentOf = (field: string): string => field.slice(0, field.lastIndexOf('.') + 1);

/** Returns the innermost object that contains both the field and its target. */
function sharedHolder(holder: Holder, rule: RenameRule): Holder {
  if (rule.to.startsWith(`${holder.field}.`) || !holder.parent) return holder;
  if (typeof holder.path.at(-1) === 'number')
    throw new BodyError(`${rule.field} is in an array, and ${rule.to} is outside of it`);
  return sharedHolder(holder.parent, rule);
}

function rename(found: Found, rule: RenameRule): Change[] {
  const { holder, member, path } = found;
  const { value } = member;
  if (value.shown === HIDDEN) throw new BodyError(`${rule.field} is hidden, so it cannot be renamed`);
  const shared = sharedHolder(holder, rule);
  const name = rule.to.slice(shared.field.length + 1);
  const targets = rule.at ? [placeAt(holder, [name])] : placesOf(shared, name);
  const missing = targets.filter((place): place is Missing => !isFound(place));
  if (missing.length < targets.length) throw new BodyError(`${rule.to} already exists`);
  if (shared === holder && (rule.at || !name.includes('.') || parentOf(rule.field) === parentOf(rule.to))) {
    Object.assign(member, { name, key: JSON.stringify(name) });
    return [
      { path, before: value },
      { path: [...holder.path, name], after: value },
    ];
  }
  if (missing.length === 0) throw new BodyError(`${rule.to} is in an empty array`);
  return [unset(found), ...missing.map((place) => ({ path: add(place, copyOf(value)), after: value }))];
}

/** A value can move into each item of an array, where later rules change it once for each. */
const copyOf = (node: JsonNode): JsonNode =>
  node.members
    ? { ...node, members: node.members.map((member) => ({ ...member, value: copyOf(member.value) })) }
    : { ...node };

/** `isBlank` writes null in place of each new value. */
export function applyToBody(root: JsonNode, rule: FieldRule, isBlank: boolean): Change[] {
  const holder = { node: root, path: [], field: 'body' };
  const places = rule.at ? [placeAt(holder, rule.at)] : placesOf(holder, nameIn(rule.field));
  if (rule.action === 'set') return places.flatMap((place) => set(place, rule, isBlank));
  const found = places.filter(isFound);
  if (rule.action === 'unset') return found.map(unset);
  if (found.length === 0) throw new BodyError(`${rule.at ? placeOf(rule.at) : rule.field} is missing`);
  return found.flatMap((place) => rename(place, rule));
}
