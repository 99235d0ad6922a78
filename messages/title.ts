// Message titles are stored in the destination, so that operators can search for messages in any state.
import { LONGEST_TITLE, titleOf } from './content.ts';
import { storableText } from './failure.ts';
import type { AnyKind } from './message-kind.ts';
import type { Message } from './message.ts';
import { fullTypeOf, type Metadata, receivedOf } from './received.ts';

/** Drops the default title (the kind name plus any event type), which is not worth storing. */
const unlessDefault = (title: unknown, { name }: AnyKind, metadata: Metadata | undefined): string | undefined =>
  typeof title !== 'string' || title === name || (metadata && title === `${name} ${fullTypeOf(metadata) ?? ''}`)
    ? undefined
    : storableText(title, LONGEST_TITLE);

/** Returns the title to store for an unvalidated body. Never throws. */
export const keptTitleOfBody = (kind: AnyKind, body: unknown): string | undefined =>
  unlessDefault(titleOf(kind.name, body, new Map([[kind.name, kind]])), kind, receivedOf(body));

/** Returns the title to store, without parsing the body. Copies get no title, because it would only repeat the key. Never throws. */
export function keptTitleOf(known: Partial<Pick<Message, 'keptTitle' | 'content'>>): string | undefined {
  const { keptTitle: title, content } = known;
  if (title !== undefined || !content || !('message' in content) || content.kind.verbatim) return title;
  const { kind, message, metadata, mask } = content;
  try {
    const own = unlessDefault(kind.record(message).title ?? kind.title(message), kind, metadata);
    return own && mask ? storableText(mask(own), LONGEST_TITLE) : own;
  } catch {
    return undefined;
  }
}
