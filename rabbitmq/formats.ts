// Tells a source whether all consumers can read what it is about to publish. Consumers bind a routing key once they can (see
// consumer/broker/formats.ts), and a probe for that key needs only the permission to publish.
import { createBindingProbe } from './intake-keys.ts';
import type { Publish } from './publisher.ts';
import { INTAKE_KEY, listsKey } from './topology.ts';

/** Release 1.4.0 introduced format 2: chunks, successors of keys, and row-level security and replaced keys in descriptions. */
export const MESSAGE_FORMAT = 2;
export const FORMAT_KEY = `format_${MESSAGE_FORMAT}`;

/** Rejects with a `BrokerUnavailableError`. */
export async function isFormatReadable(publish: Publish, lanes: Iterable<string>): Promise<boolean> {
  const isBound = createBindingProbe(publish);
  // Consumers of release 1.4.0 read the format, but only bind the keys for lists.
  for (const key of [FORMAT_KEY, ...[...lanes].map(listsKey)]) if (await isBound(key)) return true;
  // Without this key, no consumer has started yet, or bindings cannot be made or probed here. Waiting might never end.
  return !(await isBound(INTAKE_KEY));
}

/** Adds the format that this consumer reads to the name of a database session. */
export const withFormat = (name: string): string => `${name} (format ${MESSAGE_FORMAT})`;
