import type { Registry } from 'prom-client';
import type { Pool } from '../db/pool.ts';
import type { Lanes } from '../messages/lanes.ts';
import type { Kinds } from '../messages/message-kind.ts';
import type { Attempt } from '../messages/message.ts';
import type { RetryPolicy } from '../messages/retries.ts';
import type { ReaderContext } from '../rabbitmq/foreign/context.ts';

/** The part of a consumer that the desk's reader, sender and watcher need. The consumer's `PartContext` satisfies this type. */
export interface DeskContext extends ReaderContext {
  configuration: ReaderContext['configuration'] & {
    destinationUrl: string;
    /** In milliseconds. */
    handlerTimeout: number;
    /** The lanes to consume. An empty list means all of them. */
    lanes: string[];
    /** The default retry policy, which a kind can override. */
    policy: RetryPolicy;
  };
  kinds: Kinds;
  lanes: Lanes;
  pool: Pool;
  registry: Registry;
  /** Notifies the consumer's listeners of outcomes that the desk has committed. */
  onSettled: (attempts: readonly Attempt[]) => void;
}
