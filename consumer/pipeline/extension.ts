import type { Attempt, KeptMessage, Message } from '../../messages/message.ts';
import type { End } from './handlers.ts';
import type { Named } from './in-flight.ts';
import type { Verdicts } from './judge.ts';

export type RunHandler = (message: Message) => End | Promise<End>;

/** Hooks into the steps in `attempt.ts`, for features that only some messages need. Hooks are called in the order listed. */
export interface Extension {
  /** This hook may update messages in the destination. The rows passed in are not refreshed, just as if another process had made the update. */
  beforeJudging?(messages: readonly Named[], rows: ReadonlyMap<string, KeptMessage>): Promise<void> | undefined;
  /** May move messages out of `verdicts.run`. */
  beforeRunning?(verdicts: Verdicts, messages: readonly Named[]): Promise<void> | undefined;
  /** Wraps the handler. For messages that the extension doesn't apply to, a synchronous handler must stay synchronous. */
  aroundHandler?(next: RunHandler): RunHandler;
  /** Called if the handler ends without producing an attempt to settle. */
  afterInterruption?(message: Message, end: Exclude<End, Attempt>): void;
  /** Return undefined if there is nothing to do, so that the commit can start immediately. */
  beforeSettling?(attempts: readonly Attempt[]): Promise<void> | undefined;
  /** `unsettled` lists the IDs of messages whose attempts did not take effect. */
  afterSettling?(settled: readonly Attempt[], unsettled: readonly string[]): Promise<void> | undefined;
  /** Gets the attempts that did not take effect, before their messages are judged again. */
  afterLosing?(attempts: readonly Attempt[]): Promise<void>;
  close?(): void;
}
