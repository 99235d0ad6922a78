// Events without a handler are dropped. Their types are counted and logged, so that a misspelled name in `on` can be found.
import distance from 'leven';
import type { Logger } from '../runtime/logger.ts';
import { escapeUnicode } from './failure.ts';
import { maskOf } from './hide.ts';
import type { AnyKind } from './message-kind.ts';
import { fullTypeOf, type Metadata } from './received.ts';

/** How many types of ignored events we track per source. Senders could produce any number of types, for example with an ID in the routing key. */
export const MAX_IGNORED_TYPES = 100;
const MAX_TYPE_LENGTH = 100;

/** Returns the event type as a short ASCII string that is safe for any database or terminal. */
export function ignoredTypeOf({ hide }: AnyKind, body: { data: unknown; received: Metadata }): string {
  const type = fullTypeOf(body.received) ?? '';
  const shown = (hide ? maskOf(hide, body)(type) : type).slice(0, MAX_TYPE_LENGTH);
  return escapeUnicode(JSON.stringify(shown).slice(1, -1));
}

/** Returns a function that logs the first ignored event of each type. */
export function createIgnoredLog({ name, handledTypes = [] }: AnyKind, logger: Logger): (type: string) => void {
  const logged = new Set<string>();
  return (type) => {
    if (logged.has(type) || logged.size >= MAX_IGNORED_TYPES) return;
    logged.add(type);
    const distanceTo = (handled: string) => distance(type.toLowerCase(), handled.toLowerCase());
    const [nearest] = handledTypes.toSorted((a, b) => distanceTo(a) - distanceTo(b));
    const hint = nearest === undefined ? '' : `. The nearest name in "on" is ${nearest}`;
    logger.warn({ kind: name, type }, `events of type ${type} are ignored, because they have no handler${hint}`);
  };
}
