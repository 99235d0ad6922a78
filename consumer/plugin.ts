import type { Registry } from 'prom-client';
import type { Pool } from '../db/pool.ts';
import type { Attempt } from '../messages/message.ts';
import type { Logger } from '../runtime/logger.ts';
import type { ConsumerSetup } from './configuration.ts';

/** @internal */
declare module '../messages/plugin.ts' {
  interface Plugin {
    /** Loads the plugin code that runs alongside the lanes in each consumer. */
    consumer?: () => Promise<ConsumerPart>;
  }
}

/** Runs alongside the lanes until `stop` is aborted, even during outages. Never runs in the quarantine process. A rejection stops the consumer. */
export type ConsumerPart = (context: PartContext) => Promise<void>;

export interface PartContext extends Pick<ConsumerSetup, 'configuration' | 'kinds' | 'lanes'> {
  pool: Pool;
  logger: Logger;
  registry: Registry;
  /** True if the destination has been migrated and the lanes are currently being consumed. */
  isConsuming: () => boolean;
  /** Call with the reason the plugin isn't ready, or undefined once it is. The consumer reports "starting" until the first call. */
  onState: (problem: string | undefined) => void;
  /** Reports a problem to `status` without failing the readiness check. It lasts until the next call with the same `owner`. */
  onProblem: (owner: object, problem: string | undefined) => void;
  /** Notifies the listeners of outcomes that the plugin has committed without a handler. */
  onSettled: (attempts: readonly Attempt[]) => void;
  /** A consumer that runs until it is idle keeps running while `hasWork` resolves with true. */
  keepRunningWhile: (hasWork: () => Promise<boolean>) => void;
  /** Aborted at shutdown. In-flight work may continue until `cutOff` is aborted. */
  stop: AbortSignal;
  cutOff: AbortSignal;
}
