// The argument of `defineKind`.
import type { InputOf, OutputOf } from './data.ts';
import type { From } from './from.ts';
import type { DebounceTimes, GroupKey, PassedOptions, Schedule } from './kind-options.ts';
import type { When } from './later.ts';
import type { HttpRoute } from './message-kind.ts';
import type { Metadata } from './received.ts';
import type { JobContext, Row, Step, StepContext } from './steps.ts';
import type { Store, StoreContext, StoreDeadContext, StoreMany } from './store.ts';

type RowWith<Column extends string> = Pick<Row, NoInfer<Column>>;

// Declared as a method, whose parameters are bivariant, so that a handler may narrow `data` to its event type.
type TypeHandler<Data, Result> = { handle(data: Data, context: JobContext): Result }['handle'];

/** The awaited result type of a kind's handler. For kinds that use the `on` option, `Results` maps each event type to its handler's result. */
type ResultOf<Result, Results> = Awaited<[keyof Results] extends [never] ? Result : Results[keyof Results]>;

/**
 * The options of {@link defineKind}. A kind needs a `name`, usually `data`, and one of `handle`, `steps`, `on`, `store` and `storeMany`.
 *
 * | to | use |
 * | --- | --- |
 * | do the work | `handle`, `steps`, `on` |
 * | write to your database exactly once | `store`, `storeMany`, `storeDead`, `table` |
 * | retry and limit jobs | `retries`, `timeout`, `lane` |
 * | decide which job runs next | `group`, `ordered`, `priority` |
 * | avoid duplicate work | `unique`, `debounce` |
 * | get jobs from cron, HTTP or a queue | `schedule`, `http`, `from` |
 * | decide what is kept and shown | `keep`, `hide`, `title` |
 * | change a kind that is in production | `upgrade`, `aliases`, `formerSteps` |
 *
 * A duration is a string such as `'250ms'`, `'30s'`, `'1h30m'` or `'2 days'`. The units are `ms`, `s`, `m`, `h`, `d`, `w` and `y`.
 *
 * A misspelled option is an error in tests, `start` and `doctor`. In production, it is only reported by `status`, unless it is nested in
 * another option such as `lane` or `retries`.
 */
export interface KindDefinition<
  Schema,
  Column extends string,
  Result,
  StepName extends string,
  Results = unknown,
  Steps = unknown,
  Hidden extends string = never,
  Attempts = number,
> extends PassedOptions<Attempts> {
  /**
   * The name of the kind in your database, the dashboard, logs and metrics. Each kind of a config needs its own. To rename a kind, see
   * `aliases`.
   */
  name: string;
  /**
   * Fields whose values appear as `[hidden]` in the dashboard, commands, notifications, logs and kept results, such as
   * `['email', 'card.number']`. Handlers and listeners still get the values, and your database still stores them in the job's data.
   *
   * A name matches at any depth and ignores case, also in arrays, headers and the results of steps. `card.number` matches `number` only
   * inside `card`. If the data is a string, or a body is not JSON, all of it is hidden.
   *
   * The values are also masked in titles, errors and the context's `log`. This works even if a value is truncated, differs in case, accents
   * or punctuation, or is escaped up to five times, including once as Base64 or hexadecimal. A text that names a hidden field, as in
   * `email=ann@example.com`, loses that value, too.
   *
   * These places still show a value:
   *
   * - other fields of the data that repeat it, and follow-ups whose kind does not hide it
   * - text in which your code has changed it, and the output of `console` or your own logger
   * - the copies in RabbitMQ's `dlq_queue`
   * - other fields of a kept result, if the value is part of a longer word or is a number below 100
   * - a dashboard whose config lacks the kind, from a week after the last process with that kind has stopped
   *
   * Hiding also limits operators. They cannot download the original payload, and can find a job by a hidden value only if that is its whole
   * key or group. An edit can change only one item of an array with hidden values. The lane shows no group keys.
   *
   * When you add a field, the dashboard masks it in the stored titles and errors before it shows any, and consumers mask it in the kept
   * results. That cannot be undone. Unless such a text names the field, we can only find the value while the job's data is still kept.
   */
  hide?: readonly Hidden[] | readonly string[];
  /**
   * The schema of a job's data, which also gives your functions their types. Use TypeBox through `Type`, or a synchronous Standard Schema
   * from a library such as Zod, Valibot or ArkType. It is required, except that a kind with `on`, `from` or `http.webhook` accepts any JSON
   * without it.
   *
   * You send the schema's input, and your functions get its output. The input must be JSON, so use `z.coerce.date()` for dates.
   *
   * - The schema runs again for each attempt, so a default such as the current time would change. Send such a value instead.
   * - A transformation should report an issue instead of throwing.
   * - TypeBox and `z.looseObject` keep unknown fields, while `z.object` removes them.
   * - To reuse a TypeScript type and a JSON Schema, write `Type.Unsafe<Invoice>(jsonSchema)`. Its `default` keywords have no effect.
   * - Do not nest another library's schema in a TypeBox schema, because it would validate nothing.
   *
   * A number with more digits than JavaScript can hold, such as a 64-bit ID, arrives as a string. The job is invalid unless the field
   * allows a string or has a fallback such as `z.number().catch(0)`. Long fractions, such as averages, are rounded instead if they are
   * below 10^13 and have more than six decimal places. PostgreSQL gives averages above a trillion fewer places than that, so cast them to
   * `float8` or allow a string.
   */
  data?: Schema;
  /**
   * Converts the data of jobs that were sent for an older schema. Return undefined if the data is not in an older format.
   *
   * The function must be synchronous. It only gets data that the schema refuses, so the old format must be invalid: make a renamed field
   * required, without a default. Its result is validated again, and the stored data stays as it was sent.
   */
  upgrade?(old: Record<string, unknown>): unknown;
  /**
   * Returns a short name for a job, by which you can search in the dashboard. It is cut at 256 characters. Everyone who can open the
   * dashboard sees it, so leave personal data out.
   *
   * @defaultValue The name of the kind, followed by the event type if there is one.
   */
  title?: (data: OutputOf<Schema>) => string;
  /**
   * Validates what the schema cannot express. Throw an {@link InvalidMessageError} to refuse the data when a job is sent or edited. The
   * function must be synchronous.
   *
   * Consumers call it only for jobs from the SQL function `ingestion.send_job`. It does not check incoming webhooks, messages of `from`, or
   * messages that are published to RabbitMQ without the kind's definition. For those, call it in the handler.
   */
  check?: (data: OutputOf<Schema>) => void;
  /**
   * Returns the group of a job, such as its tenant or account, or null for no group. Groups take turns, so one tenant's burst does not
   * delay the others. A group can also be `ordered`, or have limits in `lane.perGroup`.
   *
   * The function must be synchronous and depend only on its arguments. If it throws or returns anything but a {@link GroupKey}, even
   * undefined, the job is invalid. `metadata` is empty unless the job is a webhook or comes from an existing queue.
   *
   * - Each turn starts a job, however long that job runs. All jobs without a group share one turn.
   * - Kinds that share a lane also share its groups, so those with `group` need the same `ordered` and `onDead`. The others are never
   *   ordered.
   * - The deletion of a source table's row joins that row's group, or the group `(deleted rows)` if that is unknown.
   *
   * If you change the function, the first new consumer moves unfinished jobs to their new groups, which delays its start. It detects the
   * change by sampling a few hundred waiting jobs, and can miss one that affects only a few keys. In that case, let the lane drain first.
   * Jobs that old processes send afterward keep their old groups.
   */
  group?: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey;
  /**
   * Returns the priority of a job, as an integer from -10,000 to 10,000. When the lane has a free slot, the job with the highest number
   * starts. Jobs with equal numbers start in the order of their arrival. Any other result makes the job invalid.
   *
   * Running handlers are not interrupted, and a low priority waits for as long as there are higher ones. With `group`, the groups still
   * take turns, and the priority applies within each. The function must be synchronous. It is called when a job arrives or is redriven, and
   * the result also applies to retries. It cannot be combined with `ordered`.
   *
   * Messages from a publisher first pass through RabbitMQ in order. To overtake those that are still there, use `sendIn` or HTTP.
   *
   * @defaultValue `0`, also for the other kinds in the lane.
   */
  priority?: (data: OutputOf<Schema>, metadata: Metadata) => number;
  /**
   * Runs only the last job of a burst, as in `{ key: (page) => page.id, wait: '5s', maxWait: '1m' }`. A new job replaces those with the
   * same debounce key that have not started, and takes their place in the queue. They end in the state `replaced`.
   *
   * Jobs with one key never overlap. A job that arrives while another runs waits until that one has ended, including its retries. A job
   * with a `delay` joins the burst when its delay is over. A redriven dead letter neither replaces another job nor is replaced.
   *
   * It cannot be combined with `ordered` or `unique`, or used for the rows of a source table. Such a kind can send a follow-up that is
   * debounced.
   */
  debounce?: DebounceTimes & {
    /** Returns the debounce key of a job, or null for a job that always runs. It must be synchronous. Each kind has its own keys. */
    key: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey;
  };
  /**
   * Returns a key that only one unfinished job of this kind can hold, or null for a job that always runs. While a job is scheduled, waits,
   * runs or retries, a new job with the same key does not run. It ends in the state `replaced`, and its `replacedBy` names the job that
   * holds the key.
   *
   * The key is free again once its job has succeeded, died or been canceled, so a handler can send its own successor. Do not also pass the
   * value as the `key` of `sendIn`, which stays taken after the job has ended. A redriven dead letter runs after the job that holds its
   * key.
   *
   * The function must be synchronous. `sendIn` and `send` call it in the sending process, so it does not cover jobs that they send from a
   * version without `unique`. It cannot be combined with `ordered` or `debounce`.
   */
  unique?: (data: OutputOf<Schema>, metadata: Metadata) => GroupKey;
  /**
   * Runs the kind on a cron schedule, as in `{ cron: '0 3 * * *', timeZone: 'Europe/Lisbon' }`. Each scheduled time creates one job, called
   * a run, however many consumers there are. The handler gets that time as `scheduledAt`. For a schedule per tenant, use
   * {@link scheduleIn}.
   *
   * - Runs never overlap, and a redriven run waits for the current one. Jobs that you send yourself can overlap with a run.
   * - If a slow run or an outage makes the schedule miss several times, only the latest one runs.
   * - The schedule continues after a run has died or been canceled.
   *
   * A new or changed schedule applies when its first consumer starts. A time that the old schedule has already missed still runs. While
   * consumers with different schedules run side by side, the one that started last decides. After a rollback, the remaining consumers
   * restore their schedule within two minutes.
   *
   * A removed schedule stops with the last consumer that has it. A renamed kind keeps its schedule through `aliases`. If you remove the
   * whole kind and add it again later, the latest missed time runs.
   *
   * It cannot be combined with `group`, `ordered`, `priority`, `debounce` or `unique`.
   */
  schedule?:
    | NoInfer<Schedule<InputOf<Schema>> & (Record<string, never> extends InputOf<Schema> ? unknown : { data: unknown })>
    | undefined;
  /**
   * Returns when a webhook or a message from an existing queue is due, as in `(data) => ({ at: data.startsAt })`, or undefined for at once.
   * It must be synchronous, and an invalid time makes a dead letter. It requires `http.webhook` or `from`. For other jobs, pass `delay` or
   * `at` when you send them.
   */
  later?: (data: OutputOf<Schema>, metadata: Metadata) => When | undefined;
  /**
   * Does the work of a job. The job succeeds when the function returns. If it throws, the job is retried, and becomes a dead letter after
   * its last attempt. To skip or postpone the retry, throw {@link InvalidMessageError}, {@link RetryLater} or {@link Unavailable}.
   *
   * A handler can run twice, for example after a crash. When you call another service, pass the context's `messageId` as an idempotency
   * key, and its `signal` to abort the call.
   *
   * The result goes to `store` or `storeMany`, and {@link outcome} returns it if `keep.result` is set. With a `table`, it must be a row
   * with exactly the `columns`. Returning an error instead of throwing it makes the job a dead letter.
   */
  handle?: (
    data: OutputOf<Schema>,
    context: JobContext,
  ) => [Column] extends [never] ? Result : Promise<RowWith<Column>> | RowWith<Column>;
  /**
   * Replaces `handle` with a handler for each event type of a webhook or a queue, as in `{ 'invoice.paid': handler }`. The most specific
   * name wins: the type with its action, such as `issues.opened`, then the type, and then `'*'`.
   *
   * An event whose type has no handler is counted, but neither validated nor stored. Unless you handle `'*'`, an event without a type
   * becomes a dead letter, and so does a waiting job whose handler you have removed.
   *
   * All types share the schema in `data`. Without a schema, each handler can declare its own TypeScript type, which nothing checks at run
   * time.
   */
  on?: {
    [Name in keyof Results]: TypeHandler<
      OutputOf<Schema>,
      [Column] extends [never] ? Results[Name] : Promise<RowWith<Column>> | RowWith<Column>
    >;
  };
  /**
   * Replaces `handle` with named functions that run one after another, each with its own attempts and timeout. Later steps find the results
   * of earlier ones in the context's `results`. The last step returns the result of the job. A step can also return {@link waitFor},
   * {@link sleepFor}, {@link notYet} or {@link Ended}.
   *
   * Results reach later steps as JSON, so a `Date` becomes a string. A value that JSON would lose, such as a `Set`, makes the job a dead
   * letter.
   *
   * A step may run twice until its result is saved, even concurrently. Finished steps are never undone, and a redrive continues at the step
   * that failed. A dead letter's data can only be edited if no step has finished.
   *
   * You can add steps in any deploy. A job continues with the first step that has no saved result, so a new step also runs for unfinished
   * jobs, even if later steps have already run. To rename or remove a step, use `formerSteps`.
   */
  steps?: Readonly<Record<StepName, Step<OutputOf<Schema>, StepContext<NoInfer<StepName>>>>> & Steps;
  /**
   * Maps each renamed step to its current name, and each removed step to null, as in `{ charge: 'pay', survey: null }`. You also need it to
   * roll back a deploy that has added a step. Remove an entry once the earlier jobs have finished.
   *
   * Without an entry, a job that the other version has begun waits for a consumer that has all of that version's steps.
   *
   * Unfinished jobs skip a removed step. So if a step guards a later one, as an approval does, keep it until its jobs have finished. A wait
   * that has already begun stays in effect. If no step is left to run, the job succeeds with the saved result of the last step.
   */
  formerSteps?: Readonly<Record<string, string | null>>;
  /**
   * Writes to your database in the transaction that marks the job as succeeded, so the writes take effect exactly once. It gets the result
   * of the handler or the last step, or the job's data if there is no handler. See {@link Store} for the rules. A kind can have only one of
   * `store`, `storeMany` and `table`.
   */
  store?: Store<ResultOf<Result, Results>>;
  /** A faster alternative to `store` that writes the results of up to 1,000 jobs in one call. See {@link StoreMany} for the rules. */
  storeMany?: StoreMany<ResultOf<Result, Results>>;
  /**
   * Runs instead of `handle` when a row of a source table is deleted or truncated, when its key changes, or when it no longer matches
   * `where`. It may get a key that your handler has never seen. `key` has only the key columns, and reading any other field throws.
   * Transformations of the schema apply to single columns, but not to the whole object.
   *
   * With this option, a row's current version is processed again if an attempt for an older version may have finished after it. That
   * repeats all steps, `store`, and follow-ups without a key. To make this possible, the destination keeps the current data of each row.
   *
   * A service can still end up with an older version in these cases, so await every call and pass `signal` to it:
   *
   * - It applies a request after the handler has ended, or more than another `HANDLER_TIMEOUT` after the handler's timeout.
   * - A handler ignores its `signal` and never ends, or its process ends first.
   * - A handler continues while its consumer is frozen or disconnected for longer than `keep`, or for 30 minutes before the row is erased.
   *
   * Restart the source when you add the option. Until then, keys arrive as text unless the kind's JSON Schema asks for numbers or booleans.
   * Earlier deletions are not reported, and neither is a retired table.
   */
  onDelete?: (key: Readonly<OutputOf<Schema>>, context: JobContext) => unknown;
  /**
   * Runs instead of `store` or `storeMany` when a row of a source table is deleted, one row at a time, and after `onDelete` has succeeded.
   * It gets the same `key` as `onDelete`, and the rules of {@link Store} apply. It requires `store` or `storeMany`.
   */
  storeDeletion?: (key: Readonly<OutputOf<Schema>>, context: StoreContext) => unknown;
  /**
   * Writes to your database in the transaction that makes the job a dead letter, for example to mark a row as failed. It gets the job's
   * data, and the rules of {@link Store} apply. It runs again if a redriven job dies again.
   *
   * If the function throws, its writes are rolled back, and the job still dies with both errors. If it throws {@link Unavailable}, the last
   * attempt runs again. It is not called for a job that is canceled or erased, or for one without valid data, such as the deletion of a
   * row.
   */
  storeDead?: (data: OutputOf<Schema>, context: StoreDeadContext) => unknown;
  /**
   * The columns of `table` that the handler returns, without `message_id`. A name such as `pageUrl` needs no quotes. Other columns get
   * their defaults.
   */
  columns?: readonly Column[];
  /**
   * The `columns` that identify a row in `table`. A job replaces the row that has the same key, and the job that is stored last wins. So a
   * slow or retried job can overwrite the row of a later one, unless the kind is `ordered` with the key as its `group`.
   *
   * Rows are replaced with `MERGE`, which cannot write to a table with rules, or to a view before PostgreSQL 17.
   *
   * @defaultValue Each job gets its own row.
   */
  key?: readonly NoInfer<Column>[];
  /** Reads the kind's messages from another program's RabbitMQ queue or exchange. */
  from?: From<InputOf<Schema>>;
  /** Lets clients send jobs of this kind with a `POST` request, or receives a webhook. The dashboard's server serves the route. */
  http?: Omit<HttpRoute, 'data' | 'isValidatedByKind'>;
}
