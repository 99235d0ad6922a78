/** Builds and parses links such as `#message=08d0382e-...`. @param {string} kind */
const createHashLink = (kind) => ({
  /** Returns the ID in a fragment, or undefined. @param {string} hash */
  named: (hash) => new URLSearchParams(hash.slice(1)).get(kind) || undefined,
  /** @param {string} id */
  hashOf: (id) => `#${new URLSearchParams({ [kind]: id })}`,
});
export const messageLink = createHashLink('message');
export const letterLink = createHashLink('letter');

const MESSAGE_ID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

/** @param {string} words */
export const isMessageId = (words) => MESSAGE_ID.test(words);

/** Many IDs begin with a timestamp, so only their ends tell them apart. @param {string} id */
export const shortId = (id) => id.slice(-8);

/** The ID of the message that the URL opens. */
export const openedMessage = () => messageLink.named(location.hash) ?? letterLink.named(location.hash);

/**
 * The URL of a kind's page. Without a name, the page lists all kinds.
 * @param {Partial<Record<'name' | 'state' | 'q' | 'period' | 'after', string | undefined>>} place
 */
export function kindLink(place) {
  const query = new URLSearchParams(Object.entries(place).flatMap(([key, value]) => (value ? [[key, value]] : [])));
  return query.size > 0 ? `kind?${query}` : 'kind';
}

/** The page of a queue is the desk with that filter. @param {string} queue */
export const queueLink = (queue) => `desk?${new URLSearchParams({ queue })}`;
