import type { Logger } from '../../runtime/logger.ts';
import type { BrokerSettings } from '../declare.ts';

/** The part of a consumer that the reader of another program's queue needs. */
export interface ReaderContext {
  configuration: { rabbitmq: BrokerSettings; batchSize: number; batchWait: number };
  logger: Logger;
  /** True if the destination has been migrated and the lanes are currently being consumed. */
  isConsuming: () => boolean;
  /** Reports a problem to `status` without failing the readiness check. It lasts until the next call with the same `owner`. */
  onProblem: (owner: object, problem: string | undefined) => void;
  /** Aborted at shutdown. In-flight work may continue until `cutOff` is aborted. */
  stop: AbortSignal;
  cutOff: AbortSignal;
}
