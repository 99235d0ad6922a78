import type { Pool } from '../db/pool.ts';
import type { Logger } from '../runtime/logger.ts';
import type { ConsumerSetup } from './configuration.ts';
import type { ConsumerMetrics } from './observers/metrics.ts';
import type { OutageHold } from './outage/hold.ts';
import type { LeaseKeeper } from './scheduler/keeper.ts';
import type { WakeUps } from './scheduler/wake-ups.ts';

interface Common extends ConsumerSetup {
  pool: Pool;
  hold: OutageHold;
  wakeUps: WakeUps;
  keeper: LeaseKeeper;
  metrics: ConsumerMetrics;
  logger: Logger;
  /** Aborted on shutdown. No more work is fetched, but the work in flight continues. */
  stop: AbortSignal;
  /** Aborts handlers and any pending server calls. Aborted attempts are not counted. */
  cutOff: AbortSignal;
}

/** Selects the dependencies that a part of the consumer uses. */
export type Needs<Name extends keyof Common> = Pick<Common, Name>;
