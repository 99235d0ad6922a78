import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { warningsOfKind } from '../config/warnings.ts';
import { createWrap } from '../consumer/pipeline/around.ts';
import { readConsumerConfiguration } from '../consumer/configuration.ts';
import { attemptOf, createHandlers, type Refusal } from '../consumer/pipeline/handlers.ts';
import { createDecide } from '../consumer/pipeline/outcome.ts';
import { afterFailedStore, needsStore, refusalOfStore } from '../consumer/pipeline/stores.ts';
import { type Around, hasBuiltInHandler, markHandlerAsBuiltIn } from '../messages/around.ts';
import { receivedMessageOf } from '../messages/incoming.ts';
import { BodyError, fieldsOf, parseBody } from '../messages/body.ts';
import { maskAlso, writeBody } from '../messages/content.ts';
import { ANY_DATA } from '../messages/data.ts';
import { type DataMessage, defineKind } from '../messages/define-kind.ts';
import { type Failure, failureOf } from '../messages/failure.ts';
import { followUpsOf, type Sending, sendingOf } from '../messages/follow-ups.ts';
import { JOB_STATES } from '../messages/job-state.ts';
import { laneNameOf } from '../messages/lanes.ts';
import { type AnyKind, KIND, type Kind, kindsOf } from '../messages/message-kind.ts';
import {
  type Attempt,
  type DeadLetterReason,
  type Message,
  messageAfter,
  newMessage,
  type Outcome,
  type FollowUp,
} from '../messages/message.ts';
import { faultOfJobOptions } from '../messages/job-options.ts';
import { envelopeOf, SCHEDULE_SOURCE } from '../messages/outgoing.ts';
import { type Metadata, metadataOf } from '../messages/received.ts';
import { policiesOf } from '../messages/retries.ts';
import { SERVICES, type Services } from '../messages/services.ts';
import type { Query, Row } from '../messages/steps.ts';
import { SLEEP, type WaitResult, waitResultOf } from '../messages/wait.ts';
import { refuseHeld } from '../messages/waiting.ts';
import { serializers } from '../runtime/logger.ts';
import { faultOfOptions, refuseMistakes, withoutUndefined } from '../runtime/options.ts';
import type { TestServices } from './doubles.ts';
import { type TestClient, tryStore } from './try-store.ts';
import { endWait, type TestWait, type TestWaitEnd, testWaitOf } from './try-wait.ts';
import {
  checkArguments,
  DATE,
  FLAG,
  FUNCTION,
  hasMethods,
  OBJECT,
  objectWith,
  optional,
  rule,
  STRING,
} from '../runtime/arguments.ts';

/** The options of {@link tryKind}. Fields such as `type` and `headers` reach the handler as if they had arrived with the job. */
export interface TryOptions extends Metadata {
  /**
   * The number of the attempt. If the last attempt fails, the state is `dead`.
   * @defaultValue `1`
   */
  attempt?: number;
  /**
   * Simulates the deletion of a source's row: runs `onDelete`, and then `storeDeletion`. Pass the row's key as the data.
   * @defaultValue `false`
   */
  deleted?: boolean;
  /**
   * The job's ID.
   * @defaultValue a random UUID
   */
  messageId?: string;
  /**
   * The scheduled time of a cron job. Pass undefined to try a job that was sent instead.
   * @defaultValue now, if the kind has a `schedule`
   */
  scheduledAt?: Date | undefined;
  /** The results of steps that count as finished, by the name of the step. */
  results?: Readonly<Record<string, unknown>>;
  /** Says how the waits of these steps end. Sleeps pass at once. At any other wait, the attempt stops with the state `postponed`. */
  waits?: Readonly<Record<string, TestWaitEnd>>;
  /**
   * Answers each of the handler's queries with rows.
   * @defaultValue the queries go to `client`
   */
  query?: (text: string, values: readonly unknown[]) => Promise<object[]> | object[];
  /**
   * A node-postgres client or pool. `store`, `storeMany` and `storeDead` only run if you pass one, and `storeMany` gets a batch of one. The
   * writes are committed, unless the client is inside a transaction.
   */
  client?: TestClient;
  /** The services that the kind uses, or test doubles. */
  services?: TestServices | undefined;
  /** A wrapper such as `config.around`. */
  around?: Around | undefined;
}

/** A line that the kind has logged. It also has the fields that were passed to `log`. */
export interface LogLine extends Record<string, unknown> {
  /** The method of `log` that was called. */
  level: 'debug' | 'info' | 'warn' | 'error';
  /** The text of the line. */
  msg?: string;
}

/**
 * A job that the kind has sent. It is only recorded, and never runs. Its data is only validated if the handler has passed the kind itself
 * instead of its name.
 */
export interface TriedFollowUp {
  /** The name of its kind. */
  kind: string;
  /** The data after a JSON round trip, but before schema conversion. */
  data: unknown;
  /** Its ID. */
  messageId: string;
  /** The `key` with which it was sent. */
  key?: string;
  /** The `delay` with which it was sent. */
  delay?: string;
  /** The due time, if it was sent with `delay` or `at`. */
  at?: Date;
}

type Details<Result> = {
  /** The result of the handler or of the last step. */
  result: Result;
  /** The validated row, which is not actually inserted. Empty if the kind has no table. */
  row: Row;
  /** Undefined if the kind has no `store` or `storeMany` (or no `storeDeletion`, for a deletion). */
  store: 'ran' | 'did not run: pass the option client' | undefined;
  error: Failure;
  /** Milliseconds until the next attempt. */
  delay: number;
  reason: DeadLetterReason;
  service: string;
  step: string;
};

/** Fields that do not apply to a state are typed as undefined, so tests can read them without narrowing. */
type In<State, Result, Known extends keyof Details<Result>> = { state: State } & Pick<Details<Result>, Known> &
  Partial<Record<Exclude<keyof Details<Result>, Known>, undefined>>;

type Ending<Result> =
  | In<'stored', Result, 'result' | 'row' | 'store'>
  | In<'deleted', Result, 'store'>
  | In<'retrying', Result, 'error' | 'delay'>
  | In<'dead', Result, 'error' | 'reason'>
  | In<'unavailable', Result, 'service'>
  | In<'ignored', Result, never>
  | In<'postponed', Result, 'step'>;

/**
 * The state in which a consumer would leave the job after this attempt. Each `state` has its own fields. The others are undefined, so a test
 * can read them without narrowing the type.
 *
 * | `state` | meaning | fields |
 * | --- | --- | --- |
 * | `stored` | The job has succeeded. | `result`, `row` for a `table`, and `store`, which says whether `store` or `storeMany` ran |
 * | `retrying` | The attempt has failed. | `error`, a {@link Failure}, and `delay` in milliseconds |
 * | `dead` | The job is a dead letter. | `error`, and `reason`, a {@link DeadLetterReason} |
 * | `unavailable` | `Unavailable` was thrown, so the attempt does not count. | `service` |
 * | `postponed` | A step has returned `notYet`, or waits for other jobs. | `step` |
 * | `ignored` | `on` has no handler for the type. | none |
 * | `deleted` | The deletion of a source's row was applied. | `store`, which says whether `storeDeletion` ran |
 */
export type Tried<Result = unknown> = Ending<Result> & {
  /** The lines that the kind has logged. */
  logs: LogLine[];
  /** The jobs that a consumer would create. */
  followUps: TriedFollowUp[];
  /** The fractions that the handler has passed to `progress`, if any. */
  progress?: number[];
  /** The waits and sleeps that steps have begun, if any. */
  waits?: TestWait[];
};

const SOURCE = 'test';

const STATES: unknown[] = [...JOB_STATES, 'unknown', undefined];
const isWaitEnd = (end: unknown) =>
  end === 'timeout' ||
  (Array.isArray(end) && end.every((one) => OBJECT.accepts(one) && STATES.includes(fieldsOf(one).state)));

const OPTIONS = objectWith<TryOptions>({
  attempt: rule('an integer of at least 1', (value = 1) => Number.isInteger(value) && Number(value) >= 1),
  deleted: FLAG,
  messageId: optional(STRING),
  scheduledAt: optional(DATE),
  results: optional(OBJECT),
  waits: optional(
    rule(
      "an object like { split: [{ state: 'stored', result }], review: 'timeout' }",
      (value) => OBJECT.accepts(value) && Object.values(fieldsOf(value)).every(isWaitEnd),
    ),
  ),
  query: optional(FUNCTION),
  client: optional(rule('a client of pg', (value) => hasMethods(value, 'query'))),
  services: SERVICES,
  around: optional(FUNCTION),
  type: optional(STRING),
  action: optional(STRING),
  headers: optional(OBJECT),
  exchange: optional(STRING),
  routingKey: optional(STRING),
  queue: optional(STRING),
  properties: optional(OBJECT),
});

/**
 * Runs one attempt of a job with the consumer's own code and the default settings, but without servers. The data goes through JSON, the
 * schema, `upgrade` and `check`, so you can also try invalid or older data. Steps run until one fails or has to wait. The row of a kind with a
 * `table` is checked, but not inserted.
 *
 * If the handler throws, the call still resolves, with a state such as `retrying` or `dead`.
 *
 * @example
 * ```ts
 * import { expect } from 'vitest';
 * import { tryKind } from 'order-ingestion/testing';
 *
 * const tried = await tryKind(welcome, { to: 'ada@example.com' });
 * expect(tried.state).toBe('stored');
 * ```
 */
export async function tryKind<Input, Result>(
  kind: Kind<DataMessage<unknown, Input>, Result>,
  data: NoInfer<Input> | object,
  options: TryOptions = {},
): Promise<Tried<Result>> {
  checkArguments('tryKind', { kind: [kind, KIND], options: [options, OPTIONS] });
  refuseMistakes(warningsOfKind(kind));
  const fault = faultOfOptions('options.waits', options.waits ?? {}, kind.steps ?? []);
  if (fault !== undefined) throw new TypeError(`tryKind: ${fault}`);
  const logs: LogLine[] = [];
  const sent: FollowUp[] = [];
  const progress: number[] = [];
  const waits: TestWait[] = [];
  const ending = (await attempt(kind, data, options, { logs, sent, progress, waits })) as Ending<Result>;
  const created = sent.filter((one) => one === sent.find(({ messageId }) => messageId === one.messageId));
  return {
    ...ending,
    logs,
    followUps: created.map(triedFollowUpOf),
    ...(progress.length > 0 && { progress }),
    ...(waits.length > 0 && { waits }),
  };
}

const triedFollowUpOf = ({ kind, body, messageId, options, placement }: FollowUp): TriedFollowUp => ({
  kind,
  data: fieldsOf(parseBody(body)).data,
  messageId,
  ...withoutUndefined({ key: options.key, delay: options.delay, at: placement.at }),
});

/** `tryKind` has no config to check against, so it accepts any kind. If another kind is given by name, its data is not validated. */
function sendingFor(own: AnyKind): Sending {
  const lanes = new Map([[own.name, laneNameOf(own)]]);
  return {
    ...sendingOf(kindsOf(own), (name) => lanes.get(name) ?? name),
    kindOf(given) {
      if (given === own.name) return own;
      if (typeof given === 'string') return defineKind({ name: given, data: ANY_DATA, handle: () => undefined });
      lanes.set(given.name, laneNameOf(given as AnyKind));
      return given as AnyKind;
    },
  };
}

async function attempt(
  given: AnyKind,
  data: unknown,
  options: TryOptions,
  { logs, sent, progress, waits }: { logs: LogLine[]; sent: FollowUp[]; progress: number[]; waits: TestWait[] },
): Promise<Ending<unknown>> {
  if (options.type !== undefined && given.handles?.(options) === false) return { state: 'ignored' };
  let result: unknown;
  const kind: AnyKind = {
    ...given,
    async handle(message, context) {
      given.check?.(message);
      return (result = await given.handle(message, context));
    },
  };
  if (hasBuiltInHandler(given)) markHandlerAsBuiltIn(kind);
  const fault = faultOfJobOptions(kind);
  if (fault !== undefined) throw new TypeError(`kind "${kind.name}": ${fault}`);
  const kinds = kindsOf(kind);
  const { policy, handlerTimeout, storeTimeout } = readConsumerConfiguration({});
  const decide = createDecide(kinds, policiesOf(kinds, policy));
  const logger = pino(
    { level: 'debug', base: null, timestamp: false, serializers, formatters: { level: (level) => ({ level }) } },
    { write: (line) => void logs.push(JSON.parse(line) as LogLine) },
  );
  const cutOff = new AbortController().signal;
  const sending = sendingFor(kind);
  const services = options.services as Services | undefined;
  const wrap = createWrap(options.around);
  const runHandler = createHandlers({
    ...{ kinds, decide, sending, services, wrap, logger, cutOff, timeout: handlerTimeout },
    openSession: () => ({ query: queryOf(options), finish: () => Promise.resolve(), end: () => undefined }),
    jobOf: () => ({ onProgress: (fraction) => progress.push(fraction) }),
    isAnswering: () => Promise.resolve(true),
  });

  const waited: Record<string, WaitResult> = {};
  for (let message = messageOf(kind, data, options); ;) {
    const end = await runHandler(message);
    if (end === undefined) throw new Error('the handler was interrupted');
    if ('unavailable' in end) return unavailable(end);
    const { outcome } = end;
    if (outcome.state === 'waiting' && outcome.progress && (outcome.wait || outcome.delay === 0)) {
      sent.push(...followUpsOf(end));
      message = { ...messageAfter(end), progress: { ...outcome.progress, waited } };
      maskAlso(message, [outcome.progress.results[outcome.progress.step]]);
      if (!outcome.wait) continue;
      const wait = testWaitOf(outcome.progress.step, outcome.delay, outcome.wait, sent);
      waits.push(wait);
      try {
        // In production, the destination finds these: children with a key, and those of earlier steps.
        for (const child of sent)
          if (wait.messages.some(({ id }) => id === child.messageId)) refuseHeld(message, child, sending);
      } catch (error) {
        const failed = await store(attemptOf(message, decide(message, failureOf(error))));
        return 'unavailable' in failed ? unavailable(failed) : endingOf(failed.outcome);
      }
      const supplied = wait.messages.length > 0 ? options.waits?.[wait.step] : [];
      if (!supplied) return endingOf(outcome);
      waited[wait.step] = outcome.wait.id === SLEEP ? waitResultOf(true) : endWait(wait, supplied, sent);
      continue;
    }
    const last = await store(end);
    if ('unavailable' in last) return unavailable(last);
    if (!('kind' in last.outcome)) return endingOf(last.outcome);
    const ran = !needsStore(end) ? undefined : options.client ? 'ran' : 'did not run: pass the option client';
    return outcome.state === 'stored'
      ? { state: 'stored', result, row: outcome.row, store: ran }
      : { state: 'deleted', store: ran };
  }

  /** Runs `store` or `storeDead`, if there is a client, and resolves with the attempt that would be settled. */
  async function store(end: Attempt): Promise<Attempt | Refusal> {
    const { isLastAttempt } = decide;
    const forStore = { timeout: storeTimeout, cutOff, sending, isLastAttempt, services, wrap, logger };
    const run = needsStore(end) && options.client ? await tryStore(options.client, end, forStore) : undefined;
    if (run?.failure)
      return refusalOfStore(end, run.failure.error) ?? store(afterFailedStore(end, run.failure.error, decide));
    sent.push(...(run?.completed ?? [end]).flatMap(followUpsOf));
    return end;
  }
}

function messageOf(kind: AnyKind, data: unknown, options: TryOptions): Message {
  const { messageId = randomUUID(), attempt = 1, results } = options;
  const arrived = { messageId, kind: kind.name, source: SOURCE, traceparent: undefined };
  try {
    if (options.deleted) {
      const body = writeBody({ read: (parsed) => parsed }, { data });
      const deletion = { isFollowed: true, key: {}, keyData: fieldsOf(fieldsOf(parseBody(body)).data) };
      return { ...newMessage({ ...arrived, body: () => undefined }, { kind, deletion }), attempt: attempt - 1 };
    }
    const body = bodyOf(kind, messageId, data, options);
    const progress = results && { results, steps: kind.steps ?? [], step: '', cycle: 0, attempt: 0 };
    return { ...newMessage({ ...arrived, body: () => body }), attempt: attempt - 1, progress };
  } catch (error) {
    if (!(error instanceof BodyError)) throw error;
    return newMessage({ ...arrived, body: () => undefined }, { unreadable: error.message });
  }
}

/** A message with metadata is encoded like a webhook, in a format that allows larger bodies and arbitrary characters. */
function bodyOf(kind: AnyKind, id: string, data: unknown, options: TryOptions): Buffer | undefined {
  const metadata = metadataOf(options);
  const { scheduledAt } = { scheduledAt: kind.schedule && new Date(), ...options };
  const source = scheduledAt ? SCHEDULE_SOURCE : SOURCE;
  if (Object.keys(metadata).length === 0)
    return writeBody({ read: (parsed) => parsed }, envelopeOf({ id, source, data, scheduledAt }));
  return receivedMessageOf({ kind, id, source: SOURCE, payload: { data }, bytes: Buffer.alloc(0), metadata }).body();
}

const unavailable = (refusal: Refusal): Ending<never> => ({ state: 'unavailable', service: refusal.unavailable });

function endingOf(outcome: Outcome): Ending<never> {
  if (outcome.state === 'dead') return { state: 'dead', reason: outcome.reason, error: outcome.error };
  if (outcome.state !== 'waiting') throw new Error(`a failed attempt cannot leave its message ${outcome.state}`);
  return outcome.progress
    ? { state: 'postponed', step: outcome.progress.step }
    : { state: 'retrying', error: outcome.error, delay: outcome.delay };
}

const queryOf =
  ({ query, client }: TryOptions): Query =>
  async (text, values) => {
    if (query) return (await query(text, values)) as never[];
    if (client) return (await client.query(text, [...values])).rows as never[];
    throw new Error('the handler runs a query: pass the option query or client to tryKind');
  };
