/** A place from which we fetch messages. Its reader confirms a batch only after the messages are durable elsewhere. */
export interface Inlet<Message> {
  /** Yields batches, and ends at the latest after `signal` was aborted. A batch that was not confirmed is yielded again by the next call. */
  read(reading: { signal: AbortSignal }): AsyncGenerator<Batch<Message>, void, undefined>;
}

/** Messages that are passed on and confirmed together. There is at least one. */
export interface Batch<Message> {
  size: number;
  /** Creates the messages. If the batch kept them until it is confirmed, collecting them would cost a quarter of a source's CPU. */
  messages: () => Message[];
  /** Removes the messages from the inlet. It is retried during an outage, so it must be idempotent. */
  confirm: () => Promise<void>;
  /** Returns an error once the batch can no longer be confirmed, which means that its messages will be redelivered. */
  failure?: () => Error | undefined;
}
