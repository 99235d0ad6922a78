import type { Pool } from '../../db/pool.ts';
import type { Batch, Inlet } from '../../messages/inlet.ts';
import type { Lanes } from '../../messages/lanes.ts';
import type { Outgoing } from '../../messages/outgoing.ts';
import type { TableDescription } from '../../rabbitmq/descriptions.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { DroppedTable } from './matching.ts';
import type { Addition, TableState } from './table-state.ts';
import type { StoppedTable } from './problems.ts';

/** The inlet of a source. `publishInlet` publishes its batches, and confirms each one once the broker has confirmed its messages. */
export interface SourceInlet extends Inlet<Outgoing> {
  /**
   * Yields the messages that are waiting now, and ends even if more keep arriving. A batch that was not confirmed is yielded again by the
   * next call, with the same message IDs. If `messages` or `confirm` fails permanently, its error is thrown at the `yield`, where the inlet may handle it.
   */
  read(reading: Reading): Batches;
  /** A cheap check of whether `read` has something to do. */
  hasWork(): Promise<boolean>;
  counts(): Promise<SourceCounts>;
  /** Called before `read`. If it rejects, publishing does not start. */
  begin?(reading: Pick<Reading, 'isRequested'>): Promise<void>;
  /** Makes `read` yield everything again. An inlet that deletes what it has published cannot do that. */
  resync?(): Promise<void>;
}

export type Batches = AsyncGenerator<SourceBatch, void, undefined>;

export interface SourceBatch extends Batch<Outgoing> {
  /** The version of the rows in the batch. Rows with a higher version were read later. */
  version?: number;
  /** The primary key of the last row. */
  lastKey?: readonly string[] | undefined;
  /** The rows were read for a snapshot, and have not necessarily changed. */
  isSnapshot?: boolean;
  /** Forces the messages to be sent in lists even if there are few, for example because more are waiting. */
  inLists?: boolean;
  /** The messages are in the order in which they were sent, and may have any kind. */
  isSequence?: boolean;
  /** The descriptions of the copies that the rows belong to. A batch without rows only publishes these. */
  descriptions?: readonly TableDescription[];
}

export interface Reading {
  /** True if a client has requested publishing and relies on its result. Otherwise, `read` will soon be called again. */
  isRequested: boolean;
  /** Repeats a step while its server is unavailable. Rejects after too long without progress, or once publishing is stopped. */
  retry: <T>(step: () => Promise<T>) => Promise<T>;
  /** Reports why the inlet is waiting. Pass undefined when it continues. Throws after too long without progress. */
  waitFor: (reason: string | undefined) => void;
  signal: AbortSignal;
  logger: Logger;
}

/** The inlet's side of the balance. */
interface SourceCounts {
  rows: number;
  unpublished: number;
  tables?: TableState[];
  stopped?: StoppedTable[];
  dropped?: DroppedTable[];
  added?: Addition[];
  outdated?: string | undefined;
}

/** A server that a plugin's source needs is unavailable. Publishing waits for it, and the API answers 503 with the `code`. */
export abstract class ServerUnavailableError extends Error {
  abstract readonly code: string;
  /** The server's name, as the subject of a sentence. */
  abstract readonly server: string;
}

export interface SourceContext {
  system: string;
  pool: Pool;
  lanes: Lanes;
  /** The maximum number of rows in a page. */
  pageSize: number;
  /** Whether the source may change its own tables. */
  migrates: boolean;
  logger: Logger;
}
