// Public types for `deadLettersOf` and queue imports.
import type { ReturnTo } from '../../../messages/from.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';

export interface DeadLettersOptions {
  /** The name of the kind and its lane. Defaults to the queue name. */
  name?: string;
  aliases?: readonly string[];
  /** The broker and virtual host for both the dead-letter queue and the original queues. Defaults to `RABBITMQ_URL`. */
  url?: string | undefined;
  /** The source name shown in the balance. Defaults to the queue name. */
  source?: string;
  /** The header that contains the other program's error message. */
  errorHeader?: string;
  /**
   * The fallback queue for dead letters whose original queue is uncertain. If this is a function, it is called for every dead letter and
   * receives `diedIn`, the queue named in the headers. Return undefined to use `diedIn`.
   */
  returnTo?: ReturnTo;
  /** How long to watch a redriven dead letter. If it does not fail again in that time, it counts as stored. Defaults to `10s`. */
  watch?: string;
  /** How long to keep dead letters after they are sent back or discarded. `keep.stored` also sets how long they can be resent (default: 7 days). */
  keep?: AnyKind['keep'];
  /** The fields and headers to redact, by name. A redrive still sends the real values. */
  hide?: readonly string[];
}

export interface ImportOptions {
  queue: string;
  /** The name of the kind to import the messages into. */
  kind: string;
  as: 'dead' | 'waiting';
  /** Defaults to the kind's own broker if it has one, and to `RABBITMQ_URL` otherwise. */
  url?: string | undefined;
  source?: string | undefined;
  errorHeader?: string | undefined;
  /** Allows a preview to read a quorum queue, even though each read counts toward the queue's delivery limit. */
  readQuorum?: boolean | undefined;
  /** Aborts the import. Prefetched deliveries are still processed. */
  signal?: AbortSignal;
  onProgress?: (report: ImportReport) => void;
}

export interface ImportReport {
  source: string;
  /** The number of ready messages when the import started. */
  found: number;
  /** The number of messages removed from the queue. This is the sum of the four fields below. */
  taken: number;
  received: number;
  duplicates: number;
  ignored: number;
  deadAgain: number;
}

export interface ImportPreview {
  found: number;
  /** The number of messages read. `undecodable` and `causes` cover only these messages. */
  read: number;
  /** True if reading was skipped because a quorum queue might drop messages that reach its delivery limit. */
  hasDeliveryLimit: boolean;
  undecodable: number;
  /** Sorted by count, descending. */
  causes: { cause: string; queue: string | undefined; count: number }[];
}
