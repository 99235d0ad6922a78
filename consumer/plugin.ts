import type { Registry } from 'prom-client';
import type { Pool } from '../db/pool.ts';
import type { Logger } from '../runtime/logger.ts';
import type { ConsumerSetup } from './configuration.ts';

/** @internal */
declare module '../messages/plugin.ts' {
  interface Plugin {
    /** Loads the part that runs in each consumer, beside the lanes. */
    consumer?: () => Promise<ConsumerPart>;
  }
}

/** Runs beside the lanes until `stop` is aborted, also during outages. It never runs in the quarantine's process. If it rejects, the consumer stops. */
export type ConsumerPart = (context: PartContext) => Promise<void>;

export interface PartContext extends Pick<ConsumerSetup, 'configuration' | 'kinds' | 'lanes'> {
  pool: Pool;
  logger: Logger;
  registry: Registry;
  /** True while the destination is migrated and the lanes are being consumed. */
  isConsuming: () => boolean;
  /** Reports why the consumer is not ready, or undefined. The consumer counts as starting until the first call. */
  onState: (problem: string | undefined) => void;
  /** Aborted when the process has to stop. Work in flight may be finished until `cutOff` is aborted. */
  stop: AbortSignal;
  cutOff: AbortSignal;
}
