import { escapeUnicode, type Failure } from '../../../messages/failure.ts';
import type { ForeignDeath } from '../../../messages/foreign-death.ts';
import type { Arrived, Attempt, Dead } from '../../../messages/message.ts';
import { keptTitleOf } from '../../../messages/title.ts';
import { lacksCharacter } from '../../errors.ts';

/**
 * Encodings such as LATIN1 cannot represent most characters. Our own tables must accept every message regardless of the destination's
 * encoding, or one message could block its lane.
 */

/** Escapes an item's non-ASCII text. Kind and source names are escaped only if `withNames` is set, because the totals are keyed by them. */
type Escape<Item> = (item: Item, withNames: boolean) => Item;

/** Writes items. If the database cannot encode a character, bisects the batch and escapes only the offending item. */
export async function writeOrEscape<Item, Result>(
  items: readonly Item[],
  escape: Escape<Item>,
  write: (items: readonly Item[]) => Promise<Result[]>,
): Promise<Result[]> {
  const orElse = (next: () => Promise<Result[]>) => (error: unknown) => {
    if (!lacksCharacter(error)) throw error;
    return next();
  };
  const escaped = (withNames: boolean) => () => write(items.map((item) => escape(item, withNames)));
  if (items.length <= 1)
    return write(items)
      .catch(orElse(escaped(false)))
      .catch(orElse(escaped(true)));
  return write(items).catch(
    orElse(async () => {
      const middle = items.length >> 1;
      const first = await writeOrEscape(items.slice(0, middle), escape, write);
      return [...first, ...(await writeOrEscape(items.slice(middle), escape, write))];
    }),
  );
}

/** Escapes the strings of a message that the database may be unable to encode. The row key is JSON, so escaping does not change its value. */
export function escapeMessage<Some extends Omit<Arrived, 'messageId' | 'body'>>(
  message: Some,
  withNames: boolean,
): Some {
  const { kind, source, version, placement } = message;
  const title = keptTitleOf(message);
  return {
    ...message,
    keptTitle: title && escapeUnicode(title),
    ...(withNames && { kind: escapeUnicode(kind), source: escapeUnicode(source) }),
    version: version && { ...version, key: version.key && escapeUnicode(version.key) },
    placement: placement && { ...placement, group: escapeUnicode(placement.group) },
  };
}

export const escapeFailure = ({ kind, message, stack }: Failure): Failure => ({
  kind,
  message: escapeUnicode(message),
  ...(stack && { stack: escapeUnicode(stack) }),
});

export const escapeForeign = (foreign: ForeignDeath): ForeignDeath => ({
  ...foreign,
  queue: escapeUnicode(foreign.queue),
});

export const escapeDead = (dead: Dead): Dead => ({
  ...dead,
  error: escapeFailure(dead.error),
  title: dead.title && escapeUnicode(dead.title),
  ...(dead.foreign && { foreign: escapeForeign(dead.foreign) }),
});

/** The handler's row is not escaped, so the database still refuses it if it contains an unsupported character. */
export const escapeAttempt: Escape<Attempt> = (attempt, withNames) => {
  const outcome = { ...attempt.outcome };
  if (outcome.error) outcome.error = escapeFailure(outcome.error);
  if (outcome.state === 'dead') outcome.title &&= escapeUnicode(outcome.title);
  // An escape in JSON would make `result ->> 'name'` fail in users' queries.
  if (outcome.state === 'stored' && /\P{ASCII}/u.test(outcome.keptResult?.json ?? ''))
    outcome.keptResult = { notKept: 'unwritable' };
  return { ...attempt, message: escapeMessage(attempt.message, withNames), outcome };
};
