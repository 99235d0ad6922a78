// Shows what a correction changes, as readers may see it.
import { fieldsOf } from '../../messages/body.ts';
import { hideCredentials } from '../../messages/credentials.ts';
import { isHiddenBy } from '../../messages/fields/fields.ts';
import { HIDDEN, type Hide, hideFields } from '../../messages/hide.ts';
import { parseAsWritten, writeJson } from '../../messages/json.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { wireNameOf } from '../../rabbitmq/field-tables.ts';
import { describeProperties } from '../../rabbitmq/foreign/headers.ts';
import { joinProperties } from '../../rabbitmq/raw-properties.ts';
import type { StoredLetter } from '../letter.ts';
import { draftOfBody } from './body.ts';
import type { Change } from './body-rules.ts';
import type { HeaderChange } from './header-rules.ts';
import { isContainer, type JsonNode, write } from './json-tree.ts';
import { nameIn, placeOf } from './rules.ts';
import { isMasked } from './uncovered.ts';

/** The values are JSON, shortened, and without hidden parts. Null means that the field is missing. */
export interface Difference {
  /** A field in an array has its position, as in `body.items[2].price`. */
  field: string;
  before: string | null;
  after: string | null;
}

/** In characters. */
const LONGEST_VALUE = 200;
/** How many equal characters precede the first difference of two bodies. */
const CONTEXT = 40;

const shortened = (text: string): string =>
  (text.length > LONGEST_VALUE ? `${text.slice(0, LONGEST_VALUE)}…` : text).toWellFormed();

/**
 * Hides a value by the names in it, but not by its content. If we also masked a new value because it equals a hidden one, a preview could
 * confirm a guess.
 */
function withoutHiddenNames(hide: Hide | undefined, field: string, json: string): string {
  if (!hide || json === 'null') return json;
  if (isHiddenBy(hide, field)) return JSON.stringify(HIDDEN);
  const name = nameIn(field);
  const shown = fieldsOf(hideFields(hide, parseAsWritten(`{${JSON.stringify(name)}:${json}}`)));
  return isMasked(shown[name]) ? writeJson(shown[name]) : json;
}

/** The text of an object can have duplicate keys with hidden values, so only the view is safe to show. */
const textOfNode = (node: JsonNode): string =>
  node.shown !== undefined && (isContainer(node) || isMasked(node.shown)) ? writeJson(node.shown) : write(node);

export function differenceOfField({ hide }: AnyKind, { path, before, after }: Change): Difference {
  const field = placeOf(path.filter((step) => typeof step === 'string'));
  const shown = (node?: JsonNode) => (node ? shortened(withoutHiddenNames(hide, field, textOfNode(node))) : null);
  return { field: placeOf(path), before: shown(before), after: shown(after) };
}

export function differenceOfHeader({ hide }: AnyKind, change: HeaderChange): Difference {
  const { name, before, after, shown, isMoved } = change;
  const field = `header.${name}`;
  function textOf(wire: Buffer, seen: unknown): string {
    const decoded = describeProperties(joinProperties({ headers: [[wireNameOf(name), wire]] })).headers[name];
    const envelope = hideCredentials({ received: { headers: { [name]: seen ?? decoded } } });
    const value = fieldsOf(fieldsOf(fieldsOf(envelope).received).headers)[name];
    return shortened(withoutHiddenNames(hide, field, JSON.stringify(value)));
  }
  return {
    field,
    before: before ? textOf(before, shown) : null,
    after: after ? textOf(after, isMoved && shown) : null,
  };
}

/** Shows both texts from just before their first difference. */
export function differenceOfBodies(kind: AnyKind, letter: StoredLetter, after: string): Difference {
  const before = draftOfBody(kind, letter).text ?? '';
  let same = 0;
  while (same < before.length && before[same] === after[same]) same += 1;
  const from = Math.max(0, same - CONTEXT);
  const shown = (text: string) => shortened(`${from > 0 ? '…' : ''}${text.slice(from)}`);
  return { field: 'body', before: shown(before), after: shown(after) };
}
