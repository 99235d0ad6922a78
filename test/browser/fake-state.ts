import type { ReceivedSource } from '../../apis/web/balance/received.ts';
import type { StoppedTable } from '../../apis/web/balance/source-apis.ts';
import type { TableResult } from '../../tables/verify/result.ts';
import type { Static } from 'typebox';
import type { ApiError } from '../../apis/http/errors.ts';
import type { LetterDetails } from '../../apis/web/dead-letters/letter.ts';
import type { OperationMessagePage } from '../../apis/web/dead-letters/operations.ts';
import type { LaneList } from '../../apis/web/lanes/lanes.ts';
import type { AuditPage } from '../../apis/web/access/audit.ts';
import type { Operation as KnownOperation } from '../../db/destination/dead-letters/operations.ts';
import type { BlockedGroupPage, BlockedMessagePage, HeldGroupPage } from '../../apis/web/scheduler/groups.ts';

/** The state of a fake desk, which tests can change. */
export interface MadeUpDesk {
  letters: MadeUpLetter[];
  operations: MadeUpOperation[];
  lanes: Static<typeof LaneList>['lanes'];
  /** Rows, orders stored and rows unaccounted for, by source. */
  books: Map<
    string,
    { rows: number; stored: number; missing: number; stopped?: StoppedTable[]; verified?: TableResult }
  >;
  /** The books of webhooks and queues. */
  received?: ReceivedSource[];
  /** Outdated messages in dlq_queue; undefined if the broker is unavailable. */
  copies: number | undefined;
  /** Messages that an operation processes between two requests. */
  atOnce: number;
  /** While true, redriven messages stay in flight. */
  holdsOutcomes: boolean;
  /**
   * Number of inconsistent responses about a letter: the history already has the latest change, but the other fields were read
   * before it.
   */
  tornReads: number;
  /** While true, every request fails because the destination database is unavailable. */
  isAway: boolean;
  /** Requests with this text in their URL time out in the destination database. */
  tooSlow: string | undefined;
  /** The error for the next command. */
  refusal: ApiError | undefined;
  needsLoginToRead: boolean;
  line: MadeUpLine;
  /** Newest first. */
  audited: Static<typeof AuditPage>['entries'];
  /** Adds an entry with the current time. */
  audit: (actor: string, action: string, detail?: Record<string, unknown>) => void;
}

/** A message that is or was a dead letter. `ifRedriven` is the outcome if it is redriven unchanged. */
export interface MadeUpLetter extends Static<typeof LetterDetails> {
  ifRedriven: 'stored' | 'dead';
}

/** An operation of a fake desk. It advances by one step with each request for it. */
export interface MadeUpOperation extends KnownOperation {
  /** Letters not processed yet, oldest first. */
  left: MadeUpLetter[];
  acted: { letter: MadeUpLetter; message: Static<typeof OperationMessagePage>['messages'][number] }[];
  /** Only set for an edit. */
  edited: { text: string; source: string; product: string } | undefined;
}

interface MadeUpLine {
  blocked: Static<typeof BlockedGroupPage>['groups'];
  held: Static<typeof HeldGroupPage>['groups'];
  behind: Static<typeof BlockedMessagePage>['messages'];
}
