// Turns a line of an export that someone has changed into the rules for its letter.
import { BodyError, DEEPEST_NESTING, isBodyError, isDeeperThan } from '../../messages/body.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { documentOf, writeReceived } from '../fields/document.ts';
import { fromBase64 } from '../frameworks/values.ts';
import type { StoredLetter } from '../letter.ts';
import { openStoredBody } from './body.ts';
import { isFree } from './edit.ts';
import {
  fieldsIn,
  findRounded,
  hasNewDuplicate,
  hasPlaceholder,
  isSame,
  placeholderError,
  renamesIn,
  rulesBetween,
} from './json-diff.ts';
import { isContainer, type JsonNode, membersOf, stringIn, typeOfNode, valueIn } from './json-tree.ts';
import type { Rule } from './rules.ts';

const isObject = (node: JsonNode | undefined): node is JsonNode => node !== undefined && typeOfNode(node) === 'object';

/** Each level takes two brackets, so a short value does not have to be parsed. */
const isTooDeep = ({ text }: JsonNode): boolean =>
  text.length > 2 * DEEPEST_NESTING && isDeeperThan(JSON.parse(text), DEEPEST_NESTING);

/** Throws unless both are objects that only differ in the `editable` fields. */
function requireSame(old: JsonNode, now: JsonNode, editable: readonly string[], prefix = ''): void {
  if (hasNewDuplicate(old, now)) throw new BodyError('its line has a key twice');
  const [olds, nows] = [fieldsIn(old), fieldsIn(now)];
  const names = [...new Set([...olds.keys(), ...nows.keys()])];
  const changed = names.find((name) => !editable.includes(name) && !isSame(olds.get(name), nows.get(name)));
  if (changed !== undefined)
    throw new BodyError(
      `${prefix}${changed} differs from the letter, and only data, received.headers and received.bytes can be changed`,
    );
}

function rulesOfData(old: JsonNode | undefined, now: JsonNode | undefined): Rule[] {
  if (old && now) {
    const rules = rulesBetween(old, now);
    const rounded = findRounded(old, rules);
    if (rounded)
      throw new BodyError(
        `${rounded.field} has a long number that your tool has rounded. Use one that keeps all digits`,
      );
    return rules;
  }
  if (old) throw new BodyError('its line lacks the field data');
  if (now)
    throw new BodyError(
      'its export has no field data, because its body is not JSON or too large. Change received.bytes',
    );
  return [];
}

function ruleOfHeader(name: string, old: JsonNode | undefined, now: JsonNode): Rule {
  const field = `header.${name}`;
  if (hasPlaceholder(now)) throw placeholderError(field);
  const type = typeOfNode(now);
  const keepsType = old !== undefined && typeOfNode(old) === type;
  if (keepsType && isContainer(now))
    throw new BodyError(`${field} is a table or a list, and an export lacks the wire types of its values`);
  const value = keepsType && type === 'string' ? stringIn(now.text) : now.text;
  return { action: 'set', field, value, isJson: !keepsType };
}

function rulesOfHeaders(
  old: JsonNode | undefined,
  now: JsonNode | undefined,
  counts: (name: string) => boolean,
): Rule[] {
  if (isSame(old, now)) return [];
  if (!isObject(old) || !isObject(now)) throw new BodyError('received.headers must remain an object');
  if (hasNewDuplicate(old, now)) throw new BodyError('received.headers has a key twice');
  const headersIn = (node: JsonNode) => new Map([...fieldsIn(node)].filter(([name]) => counts(name)));
  const [olds, nows] = [headersIn(old), headersIn(now)];
  const renames = renamesIn(olds, nows);
  const targets = new Set(renames.values());
  const changed = [...nows].filter(([name, value]) => !targets.has(name) && !isSame(olds.get(name), value));
  const removed = [...olds.keys()].filter((name) => !nows.has(name) && !renames.has(name));
  return [
    ...[...renames].map(([from, to]): Rule => ({ action: 'rename', field: `header.${from}`, to: `header.${to}` })),
    ...changed.map(([name, value]) => ruleOfHeader(name, olds.get(name), value)),
    ...removed.map((name): Rule => ({ action: 'unset', field: `header.${name}` })),
  ];
}

function rulesOfBytes(letter: StoredLetter, old: JsonNode | undefined, now: JsonNode | undefined): Rule[] {
  if (isSame(old, now)) return [];
  if (!old) throw new BodyError('its kind hides fields, so received.bytes cannot be set. Change data');
  const bytes = now && typeOfNode(now) === 'string' ? fromBase64(stringIn(now.text)) : undefined;
  if (!bytes) throw new BodyError('received.bytes must remain a text in Base64');
  const current = openStoredBody(letter);
  if (typeof current === 'string') throw new BodyError(`its body cannot be edited: ${current}`);
  const body = openStoredBody(letter, bytes);
  if (typeof body === 'string') throw new BodyError(`received.bytes cannot replace its body: ${body}`);
  return body.text === current.text ? [] : [{ action: 'replace', field: 'body', value: body.text }];
}

interface Row {
  /** The one in the letter's row of `messages`. */
  source: string;
  /** A retry changes a letter's route and some of its headers, so we then leave those out of the comparison. */
  hasDiedSince?: boolean;
}

function rulesOf(kind: AnyKind, letter: StoredLetter, bodyText: string, { source, hasDiedSince }: Row): Rule[] {
  const now = { text: bodyText.trim() };
  if (!isObject(now)) throw new BodyError('the field body of its line is not a JSON object');
  if (membersOf(now).some(({ value }) => isTooDeep(value))) throw new BodyError('its line is nested too deeply');
  const document = documentOf(kind, letter, source);
  const old = { text: document.envelope };
  const [was, is] = [{ text: writeReceived(document) }, valueIn(now, 'received')];
  if (!isObject(is)) throw new BodyError('its line lacks the field received');
  requireSame(old, now, ['data', 'received']);
  const ofData = rulesOfData(valueIn(old, 'data'), valueIn(now, 'data'));
  if (was.text === is.text) return ofData;
  if (!hasDiedSince) requireSame(was, is, ['headers', 'bytes'], 'received.');
  const ofBytes = rulesOfBytes(letter, valueIn(was, 'bytes'), valueIn(is, 'bytes'));
  if (ofData.length > 0 && ofBytes.length > 0)
    throw new BodyError('both data and received.bytes differ from the letter. Export it again, and change only one');
  const counts = (name: string) => !hasDiedSince || isFree(kind, letter, name);
  return [...ofData, ...ofBytes, ...rulesOfHeaders(valueIn(was, 'headers'), valueIn(is, 'headers'), counts)];
}

/**
 * Compares `bodyText`, the field `body` of an exported line, with the export that the letter would have now. It must be valid JSON. Returns
 * no rules if nothing has changed. A refusal fits after "it was not corrected, because".
 */
export function rulesFromExport(
  kind: AnyKind,
  letter: StoredLetter,
  bodyText: string,
  row: Row,
): { rules: Rule[] } | { refusal: string } {
  try {
    return { rules: rulesOf(kind, letter, bodyText, row) };
  } catch (error) {
    if (isBodyError(error)) return { refusal: error.message };
    throw error;
  }
}
