/** Everything that the stores contain about one message. The checker reads all stores sorted by message ID, to save memory. */
export interface Evidence {
  messageId: string;
  row: SourceRow | undefined;
  /** Its state in the destination. */
  message: Message | undefined;
  /** The order that was stored for it. */
  order: OrderContent | undefined;
  /** True if the table of another kind has a row for it. */
  hasOtherRow: boolean;
  redrives: Redrive[];
  /** Its copies in `dlq_queue`. Empty if the queue was not read. */
  letters: Letter[];
  /** Its recorded attempts, in any order. */
  records: AttemptRecord[];
}

export interface Position {
  cycle: number;
  attempt: number;
}

/** The content of an order. Long texts are condensed, see `content.ts`. */
export interface OrderContent {
  system: string;
  id: string;
  product: string;
  price: string;
  /** ISO 8601, UTC, with microseconds. */
  createdAt: string;
  securityCheck: boolean;
}

/** The content of a message body. */
export interface BodyContent extends OrderContent {
  messageId: string;
  database: string;
  schema: string;
  table: string;
  /** The attempt at which the message succeeds. Undefined if the handler is not the default one. */
  processingTimes: number | undefined;
}

export interface SourceRow {
  /** The expected content of its message. */
  content: BodyContent;
  /** True if the row is at or before the last position that the broker confirmed. */
  published: boolean;
  /** Undefined if the handler is not the default one. */
  expected: Expectation | undefined;
}

export type DeadLetterReason = 'attempts_exhausted' | 'invalid_message' | 'refused_by_endput' | 'consumer_crashed';

export interface Expectation {
  end: 'stored' | DeadLetterReason;
  /** The number of attempts until then. */
  attempts: number;
}

/** A row of `messages`. All times in this file are milliseconds since 1970. */
export interface Message extends Position {
  kind: string;
  /** True if the checker reads the table of this kind. */
  isTableRead: boolean;
  source: string;
  state: 'waiting' | 'stored' | 'deleted' | 'dead' | 'discarded';
  /** Whether newer versions of its row replace it. Each of them begins a new cycle. */
  isVersioned: boolean;
  /** If a message of the line is canceled and its key is used again, a new cycle begins. */
  isInLine?: boolean;
  /** Whether an operator has canceled it during an attempt, which is then recorded as its last one. */
  wasAborted?: boolean;
  reason: string | null;
  /** Set for a waiting message that is not due before its first attempt, or is behind a dead letter that blocks its group. */
  waitsFor?: 'its time' | 'a dead letter' | null;
  /** False for a waiting message whose last attempt finished a step. */
  hasFailed: boolean;
  deaths: number;
  firstSeenAt: number;
  /** The end of its last attempt. */
  settledAt: number;
  /** Undefined if the message is stored or its body is missing. A text with the reason if the body is unreadable. */
  body: BodyContent | string | undefined;
  /** SHA-256 of the body. */
  bodyHash: string | undefined;
}

/** A redrive of a dead letter by an operator. The position is that of its death. */
export interface Redrive extends Position {
  diedAt: number;
  at: number;
  /** True if the body was changed, so that it no longer matches the source row. */
  edited: boolean;
}

/** A message in `dlq_queue`. */
export interface Letter extends Position {
  reason: string;
  bodyHash: string;
}

export interface AttemptRecord extends Position {
  outcome: string;
  /** Only set for messages with steps. */
  step: string | undefined;
  /** True if the record contains an error. */
  hasFailed: boolean;
  processedAt: number;
  /** Undefined if the message was unreadable. */
  processingTimes: number | undefined;
  /** True if the record matches the key under which it is stored. */
  isConsistent: boolean;
}
