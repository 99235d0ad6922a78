// The options of a kind that do not depend on the type of its data.

/** The options that `defineKind` passes on to the kind unchanged. */
export interface PassedOptions<Attempts = number> {
  /**
   * The earlier names of a renamed kind, oldest first. Keep a name for as long as a sender, an unfinished job, a dead letter or a key uses
   * it. Add each later name at the end, because keys are derived from the first.
   *
   * The default lane changes with the name, and a pause follows it. To rename an `ordered` kind, see that option. A publisher that sends by
   * name does not know the aliases, so pass it the kind itself.
   */
  aliases?: readonly string[];
  /**
   * Marks the kind that processes RabbitMQ messages without a `type`. Its default lane is `primary`. Only one kind can have this option,
   * and you do not need it without RabbitMQ. Set it before you reorder the kinds of a config.
   *
   * @defaultValue The first kind in the config is the primary kind.
   */
  primary?: true;
  /**
   * The queue in which the kind's jobs wait, and its limits, as in `{ concurrency: 10 }`. A string is short for `{ name }`. Slow jobs hold
   * up only their own lane.
   *
   * @defaultValue A lane with the name of the kind.
   */
  lane?: string | LaneOptions;
  /**
   * Runs the jobs of each `group` one at a time, in the order in which they were accepted, even across retries, steps and crashes. Other
   * groups continue meanwhile. By default, a dead letter blocks its group, which `onDead` can change.
   *
   * It requires `group`. To order all jobs, use `group: () => 'all'`. A single group is slow, because each job waits for several commits.
   * The option cannot be combined with `priority`, `debounce`, `unique` or `schedule`, or used for the rows of a source table.
   *
   * Send all jobs of a group in the same way, because one way can overtake another:
   *
   * | sent with | job A runs before job B if |
   * | --- | --- |
   * | `sendIn` or SQL | A was sent earlier in the same transaction, or had committed before B was sent. So lock the group's row first |
   * | a handler's `send` | A was sent earlier in the same attempt, or by an attempt that committed earlier |
   * | HTTP or a webhook | A had its response before B was sent. Stripe and GitHub do not promise to send in order |
   * | a publisher | `send` had resolved for A before it was called for B, or A is ahead of B in `sendMany` |
   * | another AMQP client | RabbitMQ had confirmed A before B was published, or A is ahead of B in a list |
   * | `from` | A is ahead of B in the queue |
   *
   * These cases are special:
   *
   * - A duplicate keeps the position of the first job.
   * - A handler that ignores its `signal` can overlap with the next attempt.
   * - A job from SQL, or another sender that does not validate, has no group if it fails the schema. To make it block its group, keep the
   *   schema loose and throw an `InvalidMessageError` in the handler.
   * - A delayed job runs after the jobs that were sent before it became due. With RabbitMQ, this includes jobs in our queues, which can
   *   delay it by about 10 seconds after a restart. It does not include unconfirmed sends, or messages in an existing queue or in the
   *   outbox of a stopped source.
   *
   * When you add the option, it covers the jobs that are accepted once all processes have it. When you remove it, the lane stays ordered
   * until the earlier jobs have finished, so redrive or discard the dead letters that block them.
   *
   * To change the `group` function, the lane or the name of an ordered kind, first stop all old processes, including those that call
   * `sendIn`. With RabbitMQ, stop the senders before that, and let the old lane drain.
   *
   * @defaultValue `false`
   */
  ordered?: boolean;
  /**
   * What a dead letter does to its ordered group. With `block`, the group waits until you redrive or discard the dead letter, and a
   * redriven job runs first. With `pass`, the group continues, and a redriven job joins its end. A job also joins the end if it was
   * unreadable, or died before its kind had groups. The option requires `ordered`.
   *
   * A change to `block` applies to jobs that die from then on. After a change to `pass`, blocked groups continue about 15 seconds after the
   * last old consumer has stopped.
   *
   * @defaultValue `'block'`
   */
  onDead?: 'block' | 'pass';
  /**
   * How often and when a failed job is tried again, as in `{ attempts: 10, backoff: { first: '1s', max: '1h' } }`.
   *
   * @defaultValue 5 attempts, 10 seconds apart, unless the settings `MAX_ATTEMPTS` and `RETRY_DELAYS` say otherwise.
   */
  retries?: RetryOptions<Attempts>;
  /**
   * How long each attempt or step may take, such as `'5m'`, up to `'48h'`. At the timeout, the context's `signal` aborts and the attempt
   * fails. `query` and `store` keep their own time limits.
   *
   * A handler that ignores the signal keeps running, but its result is dropped. For up to another `HANDLER_TIMEOUT`, it keeps its slot and
   * delays its retry, its ordered group and its schedule.
   *
   * A long job starts over in another consumer, without using an attempt, in the cases below. Use `steps` to keep the finished work.
   *
   * - Its consumer crashes, or is stopped and cannot finish the job within `STOP_TIMEOUT`.
   * - It blocks the event loop until its lease expires. Move work that takes over half of `LEASE_TIME` to a worker thread.
   * - Your database is down for too long. A job survives at least half of `LEASE_TIME`, or `OUTAGE_HOLD` if that is shorter.
   *
   * With RabbitMQ, jobs with a timeout wait in PostgreSQL, so a restart of the broker or its `consumer_timeout` does not affect them. If
   * their lane has a `concurrency`, its other kinds wait there, too. Messages that RabbitMQ delivers straight to a handler differ in one
   * way: their retry does not wait for a handler that has timed out.
   *
   * @defaultValue The setting `HANDLER_TIMEOUT`, which is 30 seconds.
   */
  timeout?: string;
  /**
   * How long finished jobs, their data and their results stay in your database, as in `{ stored: '30d', result: '7d' }`. `'forever'` is
   * short for `{ stored: 'forever', discarded: 'forever', dead: 'forever' }`.
   *
   * @defaultValue The config's `keep`, for each field that you omit.
   */
  keep?: KeepOptions | 'forever' | undefined;
  /**
   * A shell command that the dashboard suggests while there are no jobs. `{origin}` in it stands for the address of the dashboard.
   *
   * @defaultValue A `curl` command with the `examples` of the schema, if the kind has `http`.
   */
  sample?: string;
  /**
   * The table in which each job stores one row, exactly once, such as `readings` or `clinic.visits`. The handler returns a {@link Row} with
   * the `columns`. The table also needs a column `message_id` of type `uuid`, unless you set `hasNoMessageId`.
   *
   * If the row is incomplete or the database rejects it, the job becomes a dead letter at once, so that its side effects are not repeated.
   * A row that violates a foreign key is retried, and so is the row of a source table that conflicts with another row. If the table, a
   * column or a permission is missing, the kind's jobs wait without using attempts, and run again within about 30 seconds of the fix. A
   * database that is not in UTF-8 rejects a row with characters that it lacks.
   */
  table?: string;
  /** Set this if `table` has no column `message_id`. */
  hasNoMessageId?: true;
  /**
   * The URL of an SQL file that creates `table` if it is missing, as in `new URL('readings.sql', import.meta.url)`. It runs at startup and
   * with `order-ingestion migrate`. Omit it if your own migration tool creates the table. For the schema of a job's data, see `data`.
   */
  schema?: URL;
  /**
   * The URL of a folder with SQL files that change `table` or create the tables of a `store`. Each file runs once, in the order of the
   * names, at startup or with `order-ingestion migrate`. If the table is new, they run after `schema`. All kinds share one history, so give
   * each file a name that no other kind uses, such as `0002_readings.sql`.
   *
   * A migration runs in a transaction. The exception is a file whose only statement is `create index concurrently if not exists`, which may
   * be `unique`. That build waits for older transactions without a timeout, and processes that need it are not ready until it ends. After a
   * failure, the next run replaces the invalid index.
   */
  migrations?: URL;
}

/** What `group`, `unique` and `debounce.key` return: a string that is not empty, an integer, or null for none. `42` and `'42'` are the same key. */
export type GroupKey = string | number | bigint | null;

/** The times at which a kind runs by itself. */
export interface Schedule<Data = unknown> {
  /** A cron expression with five fields, such as `0 3 * * *`, or six with the seconds first. */
  cron: string;
  /**
   * The time zone of `cron`, such as `Europe/Lisbon`. If the clocks skip the time of a daily job, it runs when they change. If they repeat
   * that time, it runs the first time.
   *
   * @defaultValue `'UTC'`
   */
  timeZone?: string | undefined;
  /**
   * The data of each run. It must match the kind's schema.
   *
   * @defaultValue `{}`
   */
  data?: Data;
}

/** How long a debounced job waits. */
export interface DebounceTimes {
  /**
   * How long a job waits for a newer one, such as `'5s'`, up to a year. With `'0s'`, a job is only replaced while it waits for a free slot
   * or for an earlier job with its key.
   */
  wait: string;
  /**
   * The longest time for which newer jobs can postpone the run, counted from the first job of a burst. It must be at least `wait`, and at
   * most a year.
   *
   * @defaultValue No limit, so a key that never rests never runs.
   */
  maxWait?: string | undefined;
}

/**
 * The name and the limits of a lane, which is the queue in which a kind's jobs wait.
 *
 * If you change `total` or `perGroup` in a deploy, the limits of the running consumer that started last apply to all. If a consumer
 * crashes, its jobs keep their slots in these limits for `LEASE_TIME`, which is 30 seconds by default.
 */
export interface LaneOptions {
  /**
   * The name of the lane, with 1 to 100 letters, digits, dots, hyphens and underscores. Kinds with the same lane name share the lane's
   * limits and groups. Set each limit on one of these kinds, or to the same value on all.
   *
   * @defaultValue The name of the kind. With RabbitMQ, the primary kind has the lane `primary`.
   */
  name?: string;
  /**
   * How many handlers may run at the same time. Directly in `lane`, the limit applies to each consumer. In `total` and `perGroup`, it
   * applies to all consumers together, and can be at most 1,000,000.
   *
   * @defaultValue 3,000 for each consumer, which is five times the setting `BATCH_SIZE`. `total` and `perGroup` have no limit.
   */
  concurrency?: number;
  /**
   * How many attempts may start in a period of up to a year, such as `'50/s'`, `'100/10s'` or `'1000/d'`. Retries and steps count, too.
   *
   * Directly in `lane`, the limit applies to each consumer, and starts over when the consumer restarts or reconnects. For a quota, put it
   * in `total` or `perGroup`. There, starts are spread over the period, so a restart or a pause causes no burst.
   *
   * @defaultValue No limit.
   */
  rate?: string;
  /** Limits for the whole lane across all consumers, as in `{ rate: '10/s' }`. */
  total?: LimitOptions;
  /**
   * Limits for each group across all consumers, as in `{ concurrency: 2 }`. They keep one tenant's slow jobs from filling the lane. They
   * require `group`, and do not apply to jobs without a group. An ordered group always has a concurrency of 1.
   */
  perGroup?: LimitOptions;
}

/** The limits in `lane.total` and `lane.perGroup`, which all consumers share: `concurrency` and `rate`, as in {@link LaneOptions}. */
export type LimitOptions = Pick<LaneOptions, 'concurrency' | 'rate'>;

/** How often and when the failed jobs of a kind are tried again. */
export interface RetryOptions<Attempts = number> {
  /**
   * How many attempts a job gets before it becomes a dead letter, from 1 to 100. The first attempt counts, so 1 means no retries. Each step
   * gets this many, and a redrive starts the count again.
   *
   * In `defineKind`, it can be a synchronous function with the arguments of `priority`, as in `(data) => data.retries + 1`. If that throws or
   * returns anything else, the job is invalid. The deletion of a source table's row has no data, and gets the default.
   *
   * @defaultValue The setting `MAX_ATTEMPTS`, which is 5.
   */
  attempts?: Attempts;
  /**
   * The delay before each retry, such as `['1s', '10s', '5m']`. The last one repeats. Each can be at most 49 days.
   *
   * @defaultValue The setting `RETRY_DELAYS`, which is 10 seconds.
   */
  delays?: readonly string[];
  /** Doubles the delay with each retry, as in `{ first: '1s', max: '1h' }`. Use either this or `delays`. */
  backoff?: {
    /** The delay before the first retry, at least `'1ms'`. */
    first: string;
    /** The longest delay, at most 49 days. */
    max: string;
  };
  /**
   * Varies each delay at random, so that jobs that failed together do not retry together. It is a fraction from 0 to 1, and 0.2 means up to
   * 20 percent more or less.
   *
   * @defaultValue `0`
   */
  jitter?: number;
}

/**
 * How long finished jobs stay in your database. Each time is `'forever'`, or a duration from `'1s'` to `'3650d'`. Unfinished jobs
 * and the rows of your own tables are never deleted, and neither is a job for which another one still waits.
 *
 * Consumers follow their current config, so a shorter time also deletes what was kept before. A kind takes each field that it omits from
 * the config. The defaults apply if neither sets the field.
 */
export interface KeepOptions {
  /**
   * How long a job stays after it has succeeded or was replaced. Once it is deleted, its key is free, and a duplicate runs again. So choose
   * a time that outlasts the repetitions of your senders. The job of a source table's row stays for as long as that row exists.
   *
   * The time must cover `HANDLER_TIMEOUT` plus `OUTAGE_HOLD`, which is 90 seconds by default. For a kind that takes HTTP requests other
   * than webhooks, it must also cover `IDEMPOTENCY_KEY_TTL` and `REPEATED_BODY_TTL`, which is 24 hours by default.
   *
   * @defaultValue `'forever'`
   */
  stored?: string | undefined;
  /**
   * How long a job stays after it was discarded or canceled. It has the same lower limits as `stored`.
   *
   * @defaultValue `'forever'`
   */
  discarded?: string | undefined;
  /**
   * How long a dead letter stays after it has died or was restored. It is then deleted with its data, its key is free, and totals count it
   * as discarded. It has the same lower limits as `stored`. For `deadLettersOf`, the time starts when we read a letter.
   *
   * A dead letter stays while it blocks its ordered group, while a job waits for it, and while an operation such as a redrive of its kind
   * is unfinished. The dead letters of a source table's rows never expire.
   *
   * @defaultValue `'forever'`
   */
  dead?: string | undefined;
  /**
   * How long the data of a job stays after it has succeeded, for the dashboard and `withData`. It cannot be longer than `stored`.
   * Unfinished jobs and dead letters always have their data.
   *
   * @defaultValue `false`, so the data is not kept.
   */
  data?: string | false | undefined;
  /**
   * How long the result of the handler or the last step stays, for `outcome`, `waitFor`, the dashboard and the view `ingestion.jobs`. It
   * cannot be longer than `stored`. A kind with `store` and no handler has its data as its result.
   *
   * The result is kept as JSON of up to 256 KiB, with the fields in `hide` masked. If that is impossible, the job still succeeds, and its
   * `resultNotKept` says why. A result is `unwritable` if it has a cycle, more than 100 levels, a getter that throws, a value that JSON
   * lacks, a NUL, half of a surrogate pair, or a character that the encoding of your database lacks.
   *
   * @defaultValue `false`, so the result is not kept.
   */
  result?: string | false | undefined;
}

/** The `keep` option of a config, which applies to all kinds. Copies of tables ignore its `data` and `result`. */
export interface ProjectKeepOptions extends KeepOptions {
  /**
   * How long the audit log and finished operations, such as redrives, stay. Rejected requests stay for at most 30 days, and the records of
   * erasures stay forever.
   *
   * @defaultValue The longer of `stored` and `discarded`.
   */
  audit?: string | undefined;
}
