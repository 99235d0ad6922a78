// The public types of `importQueue` and `previewImport`.

/** The options of {@link importQueue} and {@link previewImport}. */
export interface ImportOptions {
  /** The name of the queue to empty. */
  queue: string;
  /** The name of the kind that gets the messages. They are decoded as the kind's `from` would decode them. */
  kind: string;
  /**
   * With `dead`, the messages become dead letters, which you can inspect and redrive. With `waiting`, the handler processes them. A kind from
   * `deadLettersOf` only accepts `dead`.
   *
   * Duplicates are only counted. With `dead`, a message with a known key but other data becomes a separate dead letter, unless the earlier
   * data has been deleted.
   */
  as: 'dead' | 'waiting';
  /**
   * The broker and virtual host of the queue.
   * @defaultValue the kind's own `url`, or else `RABBITMQ_URL`
   */
  url?: string | undefined;
  /**
   * The name under which the balance shows these messages, after `queue:`.
   * @defaultValue the kind's source if it reads this queue, or else the queue's name
   */
  source?: string | undefined;
  /** The header in which the other program has written its error. */
  errorHeader?: string | undefined;
  /**
   * Lets a preview read a quorum queue, although each read raises a message's delivery count, which has a limit.
   * @defaultValue `false`
   */
  readQuorum?: boolean | undefined;
  /** Ends the import early. Messages that were already delivered are still imported. */
  signal?: AbortSignal;
  /** Called with the counts so far, after each batch of an import. */
  onProgress?: (report: ImportReport) => void;
}

/** What {@link importQueue} has done. */
export interface ImportReport {
  /** The name under which the balance shows the messages. */
  source: string;
  /** The number of ready messages when the import started. */
  found: number;
  /** The number of messages removed from the queue. This is the sum of the four fields below. */
  taken: number;
  /** Messages that are new. */
  received: number;
  /** Messages that the kind already had. */
  duplicates: number;
  /** Messages whose type has no handler in the kind's `on`. */
  ignored: number;
  /** Dead letters that were sent back earlier, and have died again. */
  deadAgain: number;
}

/** What {@link previewImport} has found. */
export interface ImportPreview {
  /** The number of ready messages in the queue. */
  found: number;
  /** The number of messages read. `undecodable` and `causes` cover only these messages. */
  read: number;
  /** True if reading was skipped because a quorum queue might drop messages that reach its delivery limit. */
  hasDeliveryLimit: boolean;
  /** The number of messages whose body the kind cannot decode. */
  undecodable: number;
  /** The causes of the failures, each with the queue in which the messages died. The most frequent comes first. */
  causes: { cause: string; queue: string | undefined; count: number }[];
  /** The risks of reading the queue, the checks that could not run, and the reason if no messages were read. Each text has a remedy. */
  hazards?: string[];
}
