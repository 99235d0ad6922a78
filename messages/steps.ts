import { InvalidResultError } from './failure.ts';
import type { Send } from './send.ts';
import type { Log } from './log.ts';
import type { Metadata } from './received.ts';
import type { WithServices } from './services.ts';
import { recognizeAcrossCopies } from '../runtime/copies.ts';
import { type WaitUses, watchStep } from './lost-waits.ts';
import { nextStep } from './saved-steps.ts';
import { savedResultOf } from './step-result.ts';
import { Wait, type WaitResult } from './wait.ts';

/** A column value. Objects may be dates, buffers, arrays or the content of a JSON column. Pass money as a string to avoid rounding. */
type Value = string | number | bigint | boolean | object | null;
export type Row = Readonly<Record<string, Value>>;

export type Query = <Result extends object>(text: string, values: readonly unknown[]) => Promise<Result[]>;

/** The minimal context that a test needs to call a handler directly. Consumers pass a full `JobContext`. */
export interface AttemptContext extends Metadata {
  /** Stable across attempts. Use it as the idempotency key for side effects. */
  messageId: string;
  /** Starts at 1 and resets for each step. */
  attempt: number;
  /** True if no retry is left, so that a failure makes a dead letter. Consumers always set it, but a test double may omit it. */
  isLastAttempt?: boolean;
  results: Progress['results'];
  /** The time that a run of a `schedule` is for, even if it starts late or is retried. Undefined for messages that were sent. */
  scheduledAt?: Date;
  /**
   * The source row's version, if the source provides one. An attempt may still be running after a newer version has been stored. The
   * destination ignores the stale result, and other services can use this number to do the same.
   */
  version?: number;
  /**
   * Runs a statement in the destination and resolves with its rows. It autocommits unless the handler has sent `begin`. It always commits
   * separately from the handler's result, so it may run twice. If the destination becomes unavailable, the attempt does not count.
   * Transactions, settings and locks last only until the attempt ends.
   */
  query: Query;
  /** Aborted on timeout, at shutdown, and when an operator cancels the job. The handler's result is then ignored. */
  signal: AbortSignal;
  /** `log` and `send` are optional here. Type the context as `HandlerContext` if you need them. */
  log?: Log;
  send?: Send;
  progress?: JobContext['progress'];
}

/** A context with `log`, `send` and `services`. */
export interface HandlerContext extends AttemptContext, WithServices {
  log: Log;
  send: Send;
}

/** The context passed to handlers, steps and `onDelete`. */
export interface JobContext extends HandlerContext {
  /** Reports how much of this attempt is done, from 0 to 1. The kind's page shows it. Calls are cheap and never throw. */
  progress: (fraction: number) => void;
}

/** The context of the steps in `defineKind`. For exact types, write `results.split as WaitResult<ResultOfKind<typeof line>>`. */
export interface StepContext<Name extends string> extends JobContext {
  // oxlint-disable-next-line typescript/no-explicit-any -- TypeScript cannot type one function of an object by the result of another
  results: JobContext['results'] & Readonly<Partial<Record<Name, any>>>;
}

/** Identifies the last finished attempt. Each redrive starts a new `cycle` and resets `attempt` to 0. */
export interface Position {
  cycle: number;
  attempt: number;
}

/** A multi-step message's progress. It is saved before the next step begins, so a crash repeats at most one step. */
export interface Progress {
  /** The results of the finished steps, by name. */
  results: Readonly<Record<string, unknown>>;
  /** @internal The results of the steps that have waited, for which `results` has placeholders. Only set during an attempt. */
  waited?: Readonly<Record<string, WaitResult>>;
  /** @internal All steps of the kind that saved this. Releases up to 1.5.0 omit them. */
  steps?: readonly string[] | undefined;
  /** The step that ran last. */
  step: string;
  /** The cycle and attempt in which a step last finished or was postponed. The current step's attempts are counted from there. */
  cycle: number;
  attempt: number;
}

const STEP_DONE = Symbol.for('order-ingestion: step done');

/**
 * Returned by a handler instead of a row, to advance to the next step or to rerun the current step after `delay` ms. Use `isStepDone`
 * rather than `instanceof`, because a kind may come from another copy of this package.
 */
export class StepDone {
  readonly [STEP_DONE] = true;
  readonly step: string;
  /** Undefined if the step needs to run again. */
  readonly result: unknown;
  readonly delay: number;
  constructor(step: string, result: unknown, delay = 0) {
    this.step = step;
    this.result = result;
    this.delay = delay;
  }
}

export const isStepDone = (result: unknown): result is StepDone =>
  typeof result === 'object' && result !== null && STEP_DONE in result;

/** Milliseconds until a step that returned `notYet` runs again. */
export const NOT_YET_DELAY = 2_000;

/** Return this from a step that polls an external system. The attempt does not count. */
export const notYet = Symbol.for('order-ingestion: not yet');

/** A step returns this to complete the message early, with the row to store. */
export class Ended {
  readonly row: Row;
  constructor(row: Row) {
    this.row = row;
  }
}
recognizeAcrossCopies(Ended, 'Ended');

/** A step that ends a message early can give the reason in the `status` column of its result. Returns that reason for the attempt log. */
export const endingOf = ({ status }: Row): string | undefined => (typeof status === 'string' ? status : undefined);

/** One step. It may run more than once, so use `messageId` and the step's name as the idempotency key for side effects. */
export type Step<Data, Context extends AttemptContext = AttemptContext> = (data: Data, context: Context) => unknown;

/** Creates a handler that runs the next step of a message. The last step returns the row. */
export function runSteps<Data, Context extends AttemptContext>(steps: Readonly<Record<string, Step<Data, Context>>>) {
  const names = Object.keys(steps);
  return async (data: Data, context: Context): Promise<Row | StepDone> => {
    const name = nextStep({ steps: names }, context.results) ?? '';
    // The last step has a saved result if it has waited, or if the steps after it were removed.
    if (Object.hasOwn(context.results, name)) return context.results[name] as Row;
    const uses: WaitUses = [];
    const result = await watchStep(uses, () => steps[name]?.(data, context));
    if (uses.some((wait) => wait !== result))
      throw new InvalidResultError(
        `step ${name} did not return its waitFor or sleepFor, so it has not waited. The wait must be the whole result. Return it instead of awaiting it, and move what follows to the next step`,
      );
    if (result instanceof Wait) return new StepDone(name, result);
    if (result instanceof Ended) return result.row;
    if (result === notYet) return new StepDone(name, undefined, NOT_YET_DELAY);
    return name === names.at(-1) ? (result as Row) : new StepDone(name, savedResultOf(name, result));
  };
}

/** The number of the next attempt, which starts at 1 for each step. */
export const nextAttempt = (at: Position, progress: Progress | undefined): number =>
  at.attempt + 1 - (progress && progress.cycle === at.cycle ? progress.attempt : 0);
