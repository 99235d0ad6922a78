import type { AttemptLog } from '../../db/attempt-log/attempt-log.ts';
import type { UserSessions } from '../../db/destination/access/user-sessions.ts';
import type { Pool } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Lanes } from '../../messages/lanes.ts';
import type { RecordContext } from '../../messages/record.ts';
import type { ConfiguredSource } from '../../messages/source-table.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Tracing } from '../../runtime/tracing.ts';
import type { SourceApi } from './configuration.ts';
import type { Guard } from './access/guard.ts';
import type { WebMetrics } from './metrics.ts';
import type { QueueDepths } from './queue-depths.ts';
import type { SchedulerCounts } from './scheduler/counts.ts';

/** The services that the routes and the worker of the web process use. */
export interface Services {
  kinds: Kinds;
  lanes: Lanes;
  pool: Pool;
  /** For slow statements: counting the dead letters that a command selects. */
  deskPool: Pool;
  /** For the statements of the functions in a kind's `http`. */
  userSessions: Pick<UserSessions, 'use'>;
  attemptLog: Pick<AttemptLog, 'attemptsOf'>;
  /** Milliseconds until the log deletes a record. */
  attemptLogTtl: number;
  maxAttempts: number;
  metrics: WebMetrics;
  logger: Logger;
  /** Undefined if tracing is off. */
  tracing?: Tracing | undefined;
  queues: Omit<QueueDepths, 'onConnection'>;
  /** Counts the messages in the scheduler. The result is cached, and may be a few seconds old if there are many. */
  readSchedulerCounts: () => Promise<SchedulerCounts>;
  /** Makes attempt records durable. */
  record: RecordContext['record'];
  /** Publishes tickets for new messages of a kind in the background. */
  tickets: { send(messageId: string, kind: string): void };
  /** How long a request counts as a repeat of an earlier one with the same key or, without a key, the same body. In milliseconds. */
  repeats: { keyTtl: number; bodyTtl: number };
  /** The sources of the config. */
  sources?: Readonly<Record<string, ConfiguredSource>> | undefined;
  sourceApis: readonly SourceApi[];
  /** The settings with which plugins reach their own servers. Without them, the balance reads no queues. */
  env?: NodeJS.ProcessEnv;
  guard: Guard;
}
