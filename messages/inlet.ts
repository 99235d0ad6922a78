/** A pull-based source of messages. The reader confirms a batch only after its messages are durably stored elsewhere. */
export interface Inlet<Message> {
  /** Yields batches until done or until `signal` is aborted. The next call yields any unconfirmed batch again. */
  read(reading: { signal: AbortSignal }): AsyncGenerator<Batch<Message>, void, undefined>;
}

/** A non-empty set of messages that are forwarded and confirmed together. */
export interface Batch<Message> {
  size: number;
  /** Builds the messages on demand. Retaining them until confirmation would cost a quarter of the source's CPU in garbage collection. */
  messages: () => Message[];
  /** Removes the messages from the inlet. It is retried during an outage, so it must be idempotent. */
  confirm: () => Promise<void>;
  /** Returns an error once the batch can no longer be confirmed, which means that its messages will be redelivered. */
  failure?: () => Error | undefined;
}
