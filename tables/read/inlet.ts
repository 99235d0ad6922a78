import type { Pool } from '../../db/pool.ts';
import type { Batch, Inlet } from '../../messages/inlet.ts';
import type { Lanes } from '../../messages/lanes.ts';
import type { Outgoing } from '../../messages/outgoing.ts';
import type { TableDescription } from '../../rabbitmq/descriptions.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { DroppedTable } from './matching.ts';
import type { Addition, TableState } from './table-state.ts';
import type { StoppedTable } from './problems.ts';

/** Supplies the messages that a source publishes. `publishInlet` calls each batch's `confirm()` once the broker has stored all its messages. */
export interface SourceInlet extends Inlet<Outgoing> {
  /**
   * Yields the currently pending messages, then ends even if more keep arriving. The next call yields unconfirmed batches again, with the same
   * message IDs. If a batch's `messages()` or `confirm()` fails permanently, the error is thrown into the generator for the inlet to handle.
   */
  read(reading: Reading): Batches;
  /** Cheap check for whether `read` has any work. */
  hasWork(): Promise<boolean>;
  counts(): Promise<SourceCounts>;
  /** Called before `read`. If it rejects, publishing does not start. */
  begin?(reading: Pick<Reading, 'isRequested'>): Promise<void>;
  /** Makes `read` yield everything again. Not available on inlets that delete messages after publishing. */
  resync?(): Promise<void>;
}

export type Batches = AsyncGenerator<SourceBatch, void, undefined>;

export interface SourceBatch extends Batch<Outgoing> {
  /** The version of the rows in the batch. Rows with a higher version were read later. */
  version?: number;
  /** The primary key of the last row. */
  lastKey?: readonly string[] | undefined;
  /** True if the rows were read for a snapshot, so they have not necessarily changed. */
  isSnapshot?: boolean;
  /** Forces the messages to be packed into lists even if the batch is small, e.g. because more are pending. */
  inLists?: boolean;
  /** True if the messages are in send order and may be of any kind. */
  isSequence?: boolean;
  /** Descriptions of the copied tables that these rows belong to. An empty batch publishes only the descriptions. */
  descriptions?: readonly TableDescription[];
}

export interface Reading {
  /** True if a client requested this run and depends on the result. If false, `read` will be called again soon. */
  isRequested: boolean;
  /** Retries a step while the server is unavailable. Rejects if progress stalls for too long or publishing is stopped. */
  retry: <T>(step: () => Promise<T>) => Promise<T>;
  /** Reports why the inlet is waiting. Pass undefined when the wait is over. Throws if progress stalls for too long. */
  waitFor: (reason: string | undefined) => void;
  signal: AbortSignal;
  logger: Logger;
}

/** The source's counts, which the balance checks against the destination's. */
interface SourceCounts {
  rows: number;
  unpublished: number;
  tables?: TableState[];
  stopped?: StoppedTable[];
  dropped?: DroppedTable[];
  added?: Addition[];
  outdated?: string | undefined;
}

/** A server that a plugin's source needs is unavailable. Publishing waits until it is back, and the API responds with 503 and this error's code. */
export abstract class ServerUnavailableError extends Error {
  abstract readonly code: string;
  /** The server's display name, phrased to work as the subject of a sentence. */
  abstract readonly server: string;
}

export interface SourceContext {
  system: string;
  pool: Pool;
  lanes: Lanes;
  /** The maximum number of rows in a page. */
  pageSize: number;
  /** Whether the source may migrate its own tables. */
  migrates: boolean;
  logger: Logger;
}
