import type { AttemptLog } from '../../db/attempt-log/attempt-log.ts';
import type { UserSessions } from '../../db/destination/access/user-sessions.ts';
import type { Standstill } from '../../db/destination/status/waiting-work.ts';
import type { Pool } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { KnownConfig } from '../../messages/config-summary.ts';
import type { Lanes } from '../../messages/lanes.ts';
import type { RecordContext } from '../../messages/record.ts';
import type { ConfiguredSource } from '../../messages/source-table.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Tracing } from '../../runtime/tracing.ts';
import type { ProcessReport } from '../../runtime/reports.ts';
import type { SourceApi } from './configuration.ts';
import type { Guard } from './access/guard.ts';
import type { Masking } from './masking.ts';
import type { WebMetrics } from './metrics.ts';
import type { QueueDepths } from './queue-depths.ts';
import type { SchedulerCounts } from './scheduler/counts.ts';
import type { Crash } from '../../db/destination/status/crashes.ts';
import type { OldSnapshot } from './status/old-snapshots.ts';

/** The findings of `status/monitor.ts`. */
export interface Monitored {
  /** Why the destination takes no writes. */
  unwritable?: string | undefined;
  /** Why the broker blocks publishing. */
  alarm?: string | undefined;
  /** Names the processes that lack the broker that the destination uses. */
  disagreement?: string | undefined;
  /** The policies that let our queues lose messages. Undefined without the management API. */
  policyLosses?: readonly string[] | undefined;
  configs?: readonly KnownConfig[];
  oldSnapshots?: readonly OldSnapshot[];
  crashes?: readonly Crash[];
  reports: readonly ProcessReport[];
  /** Undefined if the search for them keeps failing. */
  standstills: readonly Standstill[] | undefined;
}

/** Dependencies shared by the web process's routes and worker. */
export interface Services {
  kinds: Kinds;
  lanes: Lanes;
  pool: Pool;
  /** Used for slow queries, such as counting the dead letters that match a command. */
  deskPool: Pool;
  /** Database sessions for the callbacks in a kind's `http` option. */
  userSessions: Pick<UserSessions, 'use'>;
  attemptLog: Pick<AttemptLog, 'attemptsOf'>;
  /** How long attempt records are retained, in milliseconds. */
  attemptLogTtl: number;
  maxAttempts: number;
  metrics: WebMetrics;
  logger: Logger;
  /** Undefined if tracing is off. */
  tracing?: Tracing | undefined;
  /** Responses include `note` beside their depths. */
  queues: Omit<QueueDepths, 'onConnection'> & { note?: { broker: false } };
  /** Counts the messages in the scheduler. With a large backlog, the result is cached for up to 30 seconds. */
  readSchedulerCounts: () => Promise<SchedulerCounts>;
  /** `probeWrites` resolves with the reason why the destination takes no writes, if any. */
  monitor: { read: () => Promise<Monitored>; probeWrites: () => Promise<string | undefined> };
  /** If omitted, stored titles and errors are shown as they are. */
  masking?: Pick<Masking, 'isDone' | 'requireDone'> | undefined;
  /** Persists attempt records. */
  record: RecordContext['record'];
  /** Announces new messages in the background. */
  tickets: { send(messageId: string, kind: string): void };
  /** Request deduplication windows, in milliseconds. Requests are matched by idempotency key (`keyTtl`), or by body if there is no key (`bodyTtl`). */
  repeats: { keyTtl: number; bodyTtl: number };
  sources?: Readonly<Record<string, ConfiguredSource>> | undefined;
  sourceApis: readonly SourceApi[];
  /** Plugins read their connection settings from here. If omitted, the balance skips the plugins' queues. */
  env?: NodeJS.ProcessEnv;
  guard: Guard;
}
