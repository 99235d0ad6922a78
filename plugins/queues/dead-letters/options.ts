// The public types of `deadLettersOf` and of imports.
import type { ReturnTo } from '../../../messages/from.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';

export interface DeadLettersOptions {
  /** The name of the kind and of its lane. By default, the name of the queue. */
  name?: string;
  aliases?: readonly string[];
  /** The broker and virtual host of the queue, and of the queues to which its dead letters return. By default, `RABBITMQ_URL`. */
  url?: string | undefined;
  /** The source name in the balance. By default, the name of the queue. */
  source?: string;
  /** The header in which the other program writes its error. */
  errorHeader?: string;
  /**
   * The queue to which a dead letter returns if its original queue is uncertain. A function decides for every letter: `diedIn` is the queue that the
   * headers name, which is also used if it returns undefined.
   */
  returnTo?: ReturnTo;
  /** How long to watch a redriven dead letter. If it does not die again in that time, it counts as stored. By default `10s`. */
  watch?: string;
  /** How long dead letters stay after they were sent back or discarded. `stored` is also how long they can be sent again, by default 7 days. */
  keep?: AnyKind['keep'];
  /** Names of fields and headers whose values are not shown. A redrive still sends the real values. */
  hide?: readonly string[];
}

export interface ImportOptions {
  queue: string;
  /** The name of the kind that gets the messages. */
  kind: string;
  as: 'dead' | 'waiting';
  /** By default, the broker from which the kind reads, or else ours. */
  url?: string | undefined;
  source?: string | undefined;
  errorHeader?: string | undefined;
  /** Lets a preview read a quorum queue, although that counts toward its delivery limit. */
  readQuorum?: boolean | undefined;
  /** Ends the import after the deliveries that the broker has already sent. */
  signal?: AbortSignal;
  onProgress?: (report: ImportReport) => void;
}

export interface ImportReport {
  source: string;
  /** The messages that were ready at the start. */
  found: number;
  /** The messages that have left the queue. Each of them is also counted in one of the following fields. */
  taken: number;
  received: number;
  duplicates: number;
  ignored: number;
  deadAgain: number;
}

export interface ImportPreview {
  found: number;
  /** How many of them were read. The other fields describe only these. */
  read: number;
  /** True if no message was read, because that could drop messages at the delivery limit of a quorum queue. */
  hasDeliveryLimit: boolean;
  undecodable: number;
  /** Largest first. */
  causes: { cause: string; queue: string | undefined; count: number }[];
}
