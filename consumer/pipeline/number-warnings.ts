// Warns when a number reaches a handler as a string (to avoid rounding) and the schema doesn't declare that field's type.
import { fieldsOf } from '../../messages/body.ts';
import { HIDDEN, hideFields } from '../../messages/hide.ts';
import { type LongNumber, longNumbersIn, type Path } from '../../messages/json.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { replaceNumbers } from '../../messages/numbers.ts';
import type { Logger } from '../../runtime/logger.ts';

/** Caps the fields checked per kind, because senders can use arbitrary field names. */
const MAX_FIELDS = 100;
/** Caps the checks per message, because each check revalidates the whole message. */
const MAX_PER_MESSAGE = 20;
/** Matches keys that look like field names. Other keys are probably data, such as IDs or addresses, and must not be logged. */
const NAME = /^(?!.*\d{4})[\p{L}_$][\p{L}\d_$ -]{0,62}$/u;

/** Returns a function that checks an already validated body. Warns only once per field. */
export function createNumberWarnings(logger: Logger) {
  const checkedByKind = new Map<string, Set<string>>();
  return (kind: AnyKind, body: unknown): void => {
    const checked = checkedByKind.get(kind.name) ?? new Set();
    checkedByKind.set(kind.name, checked);
    const limit = Math.min(MAX_FIELDS, checked.size + MAX_PER_MESSAGE);
    const shown = kind.hide && hideFields(kind.hide, fieldsOf(body).data);
    for (const number of longNumbersIn(body, 'data')) {
      if (checked.size >= limit) return;
      const field = nameOf(number.path, shown);
      if (checked.has(field)) continue;
      checked.add(field);
      if (isUndeclared(kind, body, number))
        logger.warn(
          { kind: kind.name, field },
          `${field} has a number that JavaScript would round, so the handler gets a string. ` +
            'Declare the field in the schema: as a number to round long fractions, or as a number or a string to keep all digits',
        );
    }
  };
}

/** Formats a field path. Stops at a hidden field, because its nested keys are hidden too. */
function nameOf(path: Path, shown: unknown): string {
  let name = 'data';
  let value = shown;
  for (const key of path) {
    if (value === HIDDEN) break;
    name += typeof key === 'string' && NAME.test(key) ? `.${key}` : '.*';
    value = fieldsOf(value)[key];
  }
  return name.slice(0, 200);
}

/** Tests whether the schema leaves a field untyped, by checking whether it also accepts an array there. */
function isUndeclared(kind: AnyKind, body: unknown, number: LongNumber): boolean {
  try {
    const message = kind.read({ ...fieldsOf(body), data: replaceNumbers(fieldsOf(body).data, [number], () => []) });
    return Array.isArray(number.path.reduce((value, key) => fieldsOf(value)[key], fieldsOf(message).data));
  } catch {
    return false;
  }
}
