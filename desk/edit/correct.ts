// Applies the rules of a correction to one letter. Everything that they don't name keeps its bytes.
import { BodyError, fieldsOf, isBodyError } from '../../messages/body.ts';
import { isCredentialName } from '../../messages/credentials.ts';
import { isHiddenBy } from '../../messages/fields/fields.ts';
import type { View } from '../../messages/fields/view.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { isStructured, looksLikeEvent } from '../../rabbitmq/foreign/cloud-events.ts';
import { hasLetterCredentials } from '../fields/mask.ts';
import { viewOfLetter } from '../fields/view.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { isDeliveryCount, LETTER_HEADER } from '../read/identity.ts';
import { OF_BROKER } from '../send/properties.ts';
import { isShortText } from '../send/target.ts';
import { editedBytes } from './body.ts';
import { applyToBody, type Change } from './body-rules.ts';
import { type Difference, differenceOfBodies, differenceOfField, differenceOfHeader } from './differences.ts';
import { withContent } from './edit.ts';
import { applyToHeaders, type HeaderChange } from './header-rules.ts';
import { jsonBodyOf } from './json-body.ts';
import { type FieldRule, isOfHeader, nameIn, type Rule } from './rules.ts';
import { isMasked, type Kept, uncoveredPart } from './uncovered.ts';

export type { Difference };

/** A refusal fits after "it was not corrected, because", and has no value of the letter. */
export type Corrected = { letter: StoredLetter; differences: () => Difference[] } | { refusal: string };

interface Applied {
  letter: StoredLetter;
  inBody: Change[];
  inHeaders: HeaderChange[];
  kept: Kept;
}

function faultOfHeader({ sendsBack }: AnyKind, field: string): string | undefined {
  const name = nameIn(field);
  if (!isShortText(name)) return 'the name of a header has at most 255 bytes';
  const isOurs = name === LETTER_HEADER || name === sendsBack?.errorHeader;
  return isOurs || isDeliveryCount(name) || OF_BROKER.test(name)
    ? `a redrive sets or removes ${field} by itself`
    : undefined;
}

function faultOfRule(kind: AnyKind, rule: Rule): string | undefined {
  const { hide = [] } = kind;
  const { field } = rule;
  const isHeader = isOfHeader(rule);
  if (rule.action === 'rename' && (isHiddenBy(hide, field) || (isHeader && isCredentialName(nameIn(field)))))
    return `${field} is hidden, so it cannot be renamed`;
  const fields = rule.action === 'rename' ? [field, rule.to] : [field];
  if (isHeader) return fields.map((one) => faultOfHeader(kind, one)).find(Boolean);
  const inner = fields.find((one) => hide.length > 0 && isHiddenBy(hide, one.replace(/\.[^.]*$/, '')));
  return inner && `${inner} is part of a hidden field, which can only be set or unset as a whole`;
}

/** Returns why these rules would be refused for every letter of the kind. The text fits after "because". */
export const faultOfRules = (kind: AnyKind, rules: readonly Rule[]): string | undefined =>
  rules.map((rule) => faultOfRule(kind, rule)).find(Boolean);

/** `view` is undefined if the letter hides nothing. `isBlank` writes null in place of each new value. */
function apply(
  kind: AnyKind,
  letter: StoredLetter,
  rules: readonly FieldRule[],
  { view, isBlank }: { view: View | undefined; isBlank: boolean },
): Applied {
  const ofBody = rules.filter((rule) => !isOfHeader(rule));
  const json = ofBody.length > 0 ? jsonBodyOf(kind, letter) : undefined;
  if (json && view?.body.format === 'json') json.node.shown = view.body.json.data;
  const inBody = json ? ofBody.flatMap((rule) => applyToBody(json.node, rule, isBlank)) : [];
  const headers = applyToHeaders(kind, letter, rules.filter(isOfHeader), { view, isBlank });
  const body = json && inBody.length > 0 ? json.toBytes() : letter.body;
  const { rawProperties, changes: inHeaders } = headers;
  const isChanged = inBody.length + inHeaders.length > 0;
  return {
    letter: isChanged ? withContent(letter, { body, rawProperties }) : letter,
    inBody,
    inHeaders,
    kept: { body: json?.node, headers: headers.kept },
  };
}

function refuseUncovering(kind: AnyKind, view: View, { letter, kept }: Applied): void {
  const part = uncoveredPart(view, viewOfLetter(kind, letter), kept);
  if (part !== undefined) throw new BodyError(`a hidden value would become visible in ${part}`);
}

/** Whether the values that no rule names may have other paths now. If not, we can spare the second view, which is slow. */
const mayBeReadDifferently = ({ sendsBack }: AnyKind, { letter, inHeaders }: Applied): boolean =>
  inHeaders.length > 0 ||
  sendsBack?.decode !== undefined ||
  messageOfLetter(letter).wrapper !== undefined ||
  looksLikeEvent(messageOfLetter(letter).data) ||
  isStructured(letter);

function withRules(kind: AnyKind, letter: StoredLetter, rules: readonly FieldRule[], view: View | undefined): Applied {
  const applied = apply(kind, letter, rules, { view, isBlank: false });
  if (!view || applied.letter === letter) return applied;
  const olds = [...applied.inBody.map(({ before }) => before), ...applied.inHeaders];
  const touchesHidden = olds.some((old) => isMasked(old?.shown));
  // A text that repeats a hidden value stays masked if a rule sets that same value. We check without the new values first, so that the
  // answer cannot confirm a guess.
  if (touchesHidden && rules.some(({ action }) => action === 'set'))
    refuseUncovering(kind, view, apply(kind, letter, rules, { view, isBlank: true }));
  if (touchesHidden || mayBeReadDifferently(kind, applied)) refuseUncovering(kind, view, applied);
  return applied;
}

function withText(kind: AnyKind, letter: StoredLetter, text: string): StoredLetter {
  try {
    return withContent(letter, { body: editedBytes(kind, letter, text), rawProperties: letter.rawProperties });
  } catch (error) {
    // The parser's message quotes the text.
    if (isBodyError(error) && error.message.startsWith('the body was JSON'))
      throw new BodyError('its body was JSON, and the new one is not');
    throw error;
  }
}

function correct(kind: AnyKind, letter: StoredLetter, rules: readonly Rule[]): Corrected {
  const view = kind.hide || hasLetterCredentials(letter) ? viewOfLetter(kind, letter) : undefined;
  const text = rules.find((rule) => rule.action === 'replace')?.value;
  const ofFields = rules.filter((rule) => rule.action !== 'replace');
  // Only rules are checked for what they uncover, and a new text may rely on the values that they remove.
  if (view && text !== undefined && (kind.hide || ofFields.length > 0))
    return { refusal: 'it has hidden values, so its body can only be changed field by field' };
  const replaced = text === undefined ? letter : withText(kind, letter, text);
  const { letter: corrected, inBody, inHeaders } = withRules(kind, replaced, ofFields, view);
  if (corrected === letter) return { refusal: 'nothing would change' };
  const differences = () => [
    ...(text === undefined ? [] : [differenceOfBodies(kind, letter, text)]),
    ...inBody.map((change) => differenceOfField(kind, change)),
    ...inHeaders.map((change) => differenceOfHeader(kind, change)),
  ];
  return { letter: corrected, differences };
}

/** Never throws, and stores nothing. */
export function correctLetter(kind: AnyKind, letter: StoredLetter, rules: readonly Rule[]): Corrected {
  try {
    const refusal = faultOfRules(kind, rules);
    return refusal === undefined ? correct(kind, letter, rules) : { refusal };
  } catch (error) {
    // The message of any other error could quote the letter.
    return {
      refusal: isBodyError(error) ? error.message : `we could not process it (${String(fieldsOf(error).name)})`,
    };
  }
}
