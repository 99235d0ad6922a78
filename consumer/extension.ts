import type { Attempt, KeptMessage, Message } from '../messages/message.ts';
import type { End } from './handlers.ts';
import type { Named } from './in-flight.ts';
import type { Verdicts } from './judge.ts';

export type RunHandler = (message: Message) => End | Promise<End>;

/** Lets a feature that only some messages need take part in the sequence of `attempt.ts`. The members are called in this order. */
export interface Extension {
  /** May change messages in the destination. `rows` is then outdated, as if another process had changed them. */
  beforeJudging?(messages: readonly Named[], rows: ReadonlyMap<string, KeptMessage>): Promise<void> | undefined;
  /** May move messages out of `verdicts.run`. */
  beforeRunning?(verdicts: Verdicts, messages: readonly Named[]): Promise<void>;
  /** Wraps the handler. The wrapper must add no promise for messages that it does not concern. */
  aroundHandler?(next: RunHandler): RunHandler;
  /** Called if the handler has ended without an attempt to settle. */
  afterInterruption?(message: Message, end: Exclude<End, Attempt>): void;
  /** Returns undefined if there is nothing to do, so that the commit starts without a delay. */
  beforeSettling?(attempts: readonly Attempt[]): Promise<void> | undefined;
  /** `unsettled` has the IDs of the messages whose attempts did not take effect. */
  afterSettling?(settled: readonly Attempt[], unsettled: readonly string[]): Promise<void> | undefined;
  close?(): void;
}
