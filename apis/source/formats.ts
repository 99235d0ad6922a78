// Holds back a batch that a running consumer would misread, so that sources and consumers can be upgraded in any order.
import type { Lanes } from '../../messages/lanes.ts';
import type { Outgoing } from '../../messages/outgoing.ts';
import { CHUNK_TYPE } from '../../rabbitmq/chunks.ts';
import { isFormatReadable } from '../../rabbitmq/formats.ts';
import type { Publication, PublisherSession } from '../../rabbitmq/publisher.ts';
import { ServerUnavailableError, type SourceBatch } from '../../tables/read/inlet.ts';

export class OlderConsumersError extends ServerUnavailableError {
  readonly code = 'OLDER_CONSUMERS';
  readonly server = 'A current consumer';
}

/** Names what needs the current format in a batch, if anything does. */
export function findNewFormat(
  { descriptions = [] }: SourceBatch,
  messages: readonly Outgoing[],
  publications: readonly Publication[],
): string | undefined {
  if (publications.some(({ type }) => type === CHUNK_TYPE)) return 'a large row';
  if (messages.some(({ notice }) => notice && 'successor' in notice)) return 'a key that has changed its spelling';
  if (descriptions.some(({ description }) => description.hasRowSecurity)) return 'a table with row-level security';
  return descriptions.some(({ description }) => description.keySince) ? 'a table with a replaced key' : undefined;
}

/** How long a positive answer counts, in milliseconds. */
const VALID_FOR = 1_000;
const confirmedAt = new WeakMap<PublisherSession, number>();

/** Rejects with an `OlderConsumersError` or a `BrokerUnavailableError`. */
export async function requireFormat(
  what: string,
  session: PublisherSession,
  { lanes, outageLimit }: { lanes: Lanes; outageLimit: number },
): Promise<void> {
  if (performance.now() - (confirmedAt.get(session) ?? -Infinity) < VALID_FOR) return;
  if (!(await isFormatReadable((probes) => session.publisher.publishAll(probes, outageLimit), lanes.all.keys())))
    throw new OlderConsumersError(
      `${what} waits until all consumers can read it. Stop those of release 1.3.0, and start a current one for lane primary`,
    );
  confirmedAt.set(session, performance.now());
}
