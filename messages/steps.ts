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
/**
 * What the handler of a kind with a `table` returns: a value for each column. Pass money as a string to avoid rounding.
 *
 * - An object or an array is stored as JSON, an array or a composite value, depending on the column. `toPostgres` and `toJSON` are called.
 * - In a JSON column, a string with a JSON object or array is stored as that value. Any other string becomes a JSON string.
 * - A `Date` is stored as its instant. Columns of type `date` and `timestamp` get the local time of the consumer.
 * - Binary data is stored as bytes in a `bytea` column, and otherwise as UTF-8 text.
 */
export type Row = Readonly<Record<string, Value>>;

/** Runs an SQL statement in your database, and resolves with its rows. `text` has the placeholders `$1`, `$2` and so on. */
export type Query = <Result extends object>(text: string, values: readonly unknown[]) => Promise<Result[]>;

/** The smallest context with which a test can call a handler directly. Consumers pass a full {@link JobContext}. */
export interface AttemptContext extends Metadata {
  /**
   * The ID of the job, which is the same in every attempt. Use it as the idempotency key for other services, together with the step's name
   * if there are steps. All versions of a source table's row share one ID, so use the row's key and `version` there.
   */
  messageId: string;
  /** The number of this attempt. It starts at 1, and again for each step and after a redrive. */
  attempt: number;
  /** True if no retry is left, so that a failure makes the job a dead letter. Consumers always set it. */
  isLastAttempt?: boolean;
  /** The results of the finished steps, by name. They have passed through JSON, so a `Date` is a string. */
  results: Progress['results'];
  /** The time that a run of a `schedule` is for, even if the run starts late or is retried. It is undefined for jobs that were sent. */
  scheduledAt?: Date;
  /**
   * The version of a source table's row. An attempt for an older version can still be running after a newer one was stored. Its result is
   * ignored, and you can pass this number to other services so that they do the same.
   */
  version?: number;
  /**
   * Runs an SQL statement in your database, and resolves with its rows. Statements run one at a time, and commit separately from the job. A
   * retry runs them again, so use `query` to read and `store` to write. If the database becomes unavailable, the attempt does not count.
   *
   * `query('begin', [])` opens a transaction, which may be idle for 15 seconds. It is rolled back if the attempt fails, and returning while
   * it is open makes the job a dead letter.
   *
   * The handlers of a lane share up to five connections, and waiting for one does not count toward the timeout. An attempt keeps its
   * connection while it has a transaction or session state, such as settings, temporary tables or advisory locks. That state ends with the
   * attempt, and is refused behind a pooler in transaction mode. If an SQL function creates such state, call it inside a transaction.
   */
  query: Query;
  /**
   * Aborts when the attempt times out, when a stopping consumer cannot wait any longer, when the consumer loses the job, and when the job
   * is canceled. The handler's result is then ignored, so pass the signal to every slow call. After a cancel, `signal.reason.code` is
   * `'CANCELED'`.
   */
  signal: AbortSignal;
  /** Writes to the consumer's log. To rely on it, type the context as {@link HandlerContext}. */
  log?: Log;
  /** Sends a follow-up job. To rely on it, type the context as {@link HandlerContext}. */
  send?: Send;
  /** Reports how much of the attempt is done. To rely on it, type the context as {@link JobContext}. */
  progress?: JobContext['progress'];
}

/** A context that is sure to have `log`, `send` and your application's `services`. {@link JobContext} adds `progress`. */
export interface HandlerContext extends AttemptContext, WithServices {
  /** Writes to the consumer's log, as in `log.info({ to }, 'sent')`. Each line has the job's `kind` and `message_id`. */
  log: Log;
  /** Sends a follow-up job and returns its ID. The job exists if and only if this attempt's result commits. See {@link Send}. */
  send: Send;
}

/** The second argument of handlers, steps and `onDelete`. */
export interface JobContext extends HandlerContext {
  /**
   * Reports how much of this attempt is done, from 0 to 1. The dashboard and `outcome` show it within about 200 ms. You can call it as
   * often as you like, and it never throws.
   *
   * For a message that RabbitMQ delivers straight to its handler, it only logs a warning, so give that kind a `timeout`.
   */
  progress: (fraction: number) => void;
}

/** The second argument of the steps in `defineKind`. */
export interface StepContext<Name extends string> extends JobContext {
  /**
   * The results of the finished steps, by name, after they have passed through JSON. TypeScript cannot infer their types, so cast them, as
   * in `results.split as WaitResult<ResultOfKind<typeof child>>`.
   */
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
  /** @internal All steps of the kind that saved this. */
  steps: readonly string[];
  /** The step that ran last. */
  step: string;
  /** The cycle and attempt in which a step last finished or was postponed. The current step's attempts are counted from there. */
  cycle: number;
  attempt: number;
}

const STEP_DONE = Symbol.for('order-ingestion: step done');

/** What a kind's `handle` method returns after a step other than the last. You never create one yourself. */
export class StepDone {
  readonly [STEP_DONE] = true;
  /** The name of the step. */
  readonly step: string;
  /** The result of the step, or undefined if it has to run again. */
  readonly result: unknown;
  /** The time until the job continues, in milliseconds. */
  readonly delay: number;
  constructor(step: string, result: unknown, delay = 0) {
    this.step = step;
    this.result = result;
    this.delay = delay;
  }
}

/** Use this instead of `instanceof`, because a kind may come from another copy of this package. */
export const isStepDone = (result: unknown): result is StepDone =>
  typeof result === 'object' && result !== null && STEP_DONE in result;

/** Milliseconds until a step that returned `notYet` runs again. */
export const NOT_YET_DELAY = 2_000;

/**
 * Return this from a step that polls a service. The step runs again after 2 seconds without using up an attempt, so it has to decide when
 * to give up. Follow-ups that this run of the step has sent are dropped. If the service can notify you, use {@link waitFor} instead.
 *
 * @example
 * ```ts
 * import { defineKind, notYet, Type } from 'order-ingestion/client';
 *
 * export const download = defineKind({
 *   name: 'download',
 *   data: Type.Object({ url: Type.String() }),
 *   steps: {
 *     poll: async ({ url }, { signal }) => {
 *       const { status } = await fetch(url, { method: 'HEAD', signal });
 *       return status === 202 ? notYet : { status };
 *     },
 *   },
 * });
 * ```
 */
export const notYet = Symbol.for('order-ingestion: not yet');

/**
 * Return this from a step to skip the remaining steps. The job succeeds with the given result. If that has a string `status`, the attempt
 * log shows it. Earlier steps are not undone, so release what they have reserved first.
 *
 * @example
 * ```ts
 * import { defineKind, Ended, Type } from 'order-ingestion/client';
 *
 * export const remind = defineKind({
 *   name: 'remind',
 *   data: Type.Object({ to: Type.String() }),
 *   steps: {
 *     look: async ({ to }, { query }) => {
 *       const users = await query('select 1 from users where email = $1', [to]);
 *       return users.length === 0 ? new Ended({ status: 'no such user' }) : null;
 *     },
 *     mail: ({ to }) => mailer.send({ to, subject: 'Reminder' }),
 *   },
 * });
 * ```
 */
export class Ended {
  /** The result of the job. For a kind with a `table`, it is the row to store. */
  readonly row: Row;
  constructor(row: Row) {
    this.row = row;
  }
}
recognizeAcrossCopies(Ended, 'Ended');

/** A step that ends a message early can give the reason in the `status` column of its result. Returns that reason for the attempt log. */
export const endingOf = ({ status }: Row): string | undefined => (typeof status === 'string' ? status : undefined);

/**
 * The type of a step that you write apart from its kind. A step may run twice, so use `messageId` and the step's name as the idempotency
 * key. To use `log`, `send` or `services`, write `Step<Data, HandlerContext>`.
 */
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
