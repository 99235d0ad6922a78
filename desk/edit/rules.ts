// Reads the rules that correct many letters at once, such as `--set body.currency=CHF`. Their fields are those of conditions.
import { isWithin, LONGEST_FIELD } from '../../messages/fields/fields.ts';
import { HIDDEN } from '../../runtime/added-values.ts';

export interface RuleTexts {
  /** Such as `body.qty=body.quantity`. */
  rename?: string[];
  /** Such as `body.currency=CHF`, or `body.quantity:=2` for a value in JSON. */
  set?: string[];
  /** Such as `header.x-test`. */
  unset?: string[];
}

/** The keys and array positions that lead to one value of a body. */
export type Path = (string | number)[];

interface Named {
  /** Such as `body.items.price` or `header.x-test`, without escapes. */
  field: string;
  /** Limits the rule to one place. Only the rules of a changed export have this. */
  at?: Path;
}

export interface RenameRule extends Named {
  action: 'rename';
  to: string;
}

export interface SetRule extends Named {
  action: 'set';
  value: string;
  /** If true, `value` is JSON and decides the type. Otherwise, the field keeps its type. */
  isJson: boolean;
}

export interface UnsetRule extends Named {
  action: 'unset';
}

export type FieldRule = RenameRule | SetRule | UnsetRule;

/** A rule is plain JSON. The action `replace` gives the whole body a new text, as the edit of a single letter does. */
export type Rule = FieldRule | { action: 'replace'; field: 'body'; value: string };

/** Parses the rules that an operation has stored as JSON. */
export const parseStoredRules = (json: Buffer): Rule[] => JSON.parse(json.toString()) as Rule[];

export class RuleError extends Error {}

const FIELD = String.raw`((?:[^\\=!<>~]|\\.)+?)`;
const RENAME = new RegExp(`^${FIELD}=${FIELD}$`, 's');
const SET = new RegExp(`^${FIELD}(:?=)(.*)$`, 's');
const UNSET = new RegExp(`^${FIELD}$`, 's');
const ESCAPING = 'In a name, put a backslash before =, !, <, >, ~ and \\';

export const isOfHeader = ({ field }: Pick<Rule, 'field'>): boolean => field.startsWith('header.');

/** Removes `body.` or `header.` from the start of a field. */
export const nameIn = (field: string): string => field.slice(field.indexOf('.') + 1);

export function isJsonText(text: string): boolean {
  if (!/^\s*([-\d"[{]|true|false|null)/.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function readField(escaped: string): string {
  const field = escaped.replace(/\\(.)/gs, '$1');
  const refuse = (why: string) => new RuleError(`The field ${JSON.stringify(field)} ${why}.`);
  if (!/^(body|header)\../s.test(field))
    throw refuse('cannot be corrected. Name a part of the body or a header, as in body.currency or header.x-test');
  if (field.length > LONGEST_FIELD || !field.isWellFormed())
    throw refuse(`must be valid Unicode of at most ${LONGEST_FIELD} characters`);
  // A rule would otherwise add a key with such a name to every letter.
  if (/\[\d*\]|\.\.|\.$|\s$/.test(escaped.replace(/\\./gs, '_')))
    throw refuse(
      'has an array position, an empty part or a space at its end. A path through an array means each item, as in body.items.price. If a key has such a character, put a backslash before it',
    );
  return field;
}

function readRename(text: string): RenameRule {
  const [, from, target] = RENAME.exec(text) ?? [];
  if (from === undefined || target === undefined)
    throw new RuleError(`To rename a field, write OLD=NEW, as in body.qty=body.quantity. ${ESCAPING}.`);
  const [field, to] = [readField(from), readField(target)];
  const refuse = (why: string) => new RuleError(`${field} cannot be renamed to ${to}, because ${why}.`);
  if (isOfHeader({ field }) !== isOfHeader({ field: to }))
    throw refuse('a value cannot move between the body and the headers');
  if (field === to) throw refuse('that is the same name');
  if (contains(field, to) || contains(to, field)) throw refuse('one contains the other. Rename it in two steps');
  return { action: 'rename', field, to };
}

function readSet(text: string): SetRule {
  const [, escaped, operator, value = ''] = SET.exec(text) ?? [];
  if (escaped === undefined)
    throw new RuleError(`To set a field, write FIELD=VALUE, as in body.currency=CHF, or FIELD:=JSON. ${ESCAPING}.`);
  const field = readField(escaped);
  const refuse = (why: string) => new RuleError(`The value of ${field} ${why}.`);
  const isJson = operator === ':=';
  if (!value.isWellFormed()) throw refuse('is not valid Unicode');
  if (isJson && !isJsonText(value)) throw refuse('must be JSON after :=, such as 2, true, null or "text" in quotes');
  if (value.includes(HIDDEN)) throw refuse(`has ${HIDDEN}, which is only a placeholder. Give the real value`);
  return { action: 'set', field, value, isJson };
}

function readUnset(text: string): UnsetRule {
  if (!UNSET.test(text))
    throw new RuleError(`To remove a field, give only its name, as in header.x-test. ${ESCAPING}.`);
  return { action: 'unset', field: readField(text) };
}

/** The name of a header can have dots, but no header contains another. */
const contains = (parent: string, field: string): boolean =>
  isOfHeader({ field }) ? field === parent : isWithin(field, parent);

function contradicts(earlier: FieldRule, later: FieldRule): boolean {
  if (earlier.action === 'unset') return false;
  if (earlier.action === 'set') return contains(later.field, earlier.field);
  if (later.action === 'rename') return later.field === earlier.field || later.to === earlier.to;
  return later.action === 'unset' && contains(later.field, earlier.to);
}

/** Returns the rules in the order in which they apply: rename, set, unset. Throws a `RuleError`. */
export function readRules({ rename = [], set = [], unset = [] }: RuleTexts): Rule[] {
  const rules = [...rename.map(readRename), ...set.map(readSet), ...unset.map(readUnset)];
  if (rules.length === 0) throw new RuleError('There is nothing to correct. Name a field to rename, set or unset.');
  for (const [n, later] of rules.entries()) {
    const earlier = rules.slice(0, n).find((one) => contradicts(one, later));
    if (earlier)
      throw new RuleError(
        `The rules "${describeRule(earlier)}" and "${describeRule(later)}" contradict each other. Remove one of them.`,
      );
  }
  return rules;
}

/** Leaves out the value, so that the audit log holds no content of a letter. */
export const describeRule = (rule: Rule): string =>
  rule.action === 'rename' ? `rename ${rule.field} to ${rule.to}` : `${rule.action} ${rule.field}`;

/** Names one place of a body, such as `body.items[2].price`. */
export const placeOf = (path: Readonly<Path>): string =>
  `body${path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('')}`;
