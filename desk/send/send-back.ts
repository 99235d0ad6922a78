// The handler of `deadLettersOf` kinds. The scheduler decides when a letter is due, and this handler passes all letters that start together
// to the sender. A letter then waits until the watcher ends its send, which needs no handler.
import { setImmediate } from 'node:timers/promises';
import type { ConsumerConfiguration } from '../../consumer/configuration.ts';
import { type LetterStanding, readStandings } from '../store/sends.ts';
import { InvalidMessageError, Unavailable } from '../../messages/failure.ts';
import type { AnyKind, Kinds } from '../../messages/message-kind.ts';
import { type HandlerContext, type Query, StepDone } from '../../messages/steps.ts';
import { inTime } from '../../runtime/abort.ts';
import { readQueueOf } from '../../rabbitmq/foreign/queue.ts';
import { type StoredLetter, keptLetterOf } from '../letter.ts';
import { sendersOf } from '../read/progress.ts';
import { createOverdueCheck, FALLBACK } from '../watch/overdue.ts';
import { type Due, NOT_DUE, type Result } from './due.ts';
import { createSender } from './sender.ts';

interface Call {
  body: unknown;
  letter: StoredLetter;
  context: HandlerContext;
  resolve: (result: Result) => void;
  /** A value of `performance.now()`. */
  startedAt: number;
  /** The queue for which the broker has confirmed the letter. */
  sentTo?: string;
}

/** A handler stops waiting for its batch after this fraction of `HANDLER_TIMEOUT`, because a timeout would cost the letter its attempt. */
const SHARE_OF_TIMEOUT = 0.9;

export function createSendBack(kind: AnyKind, configuration: ConsumerConfiguration, kinds: Kinds): AnyKind['handle'] {
  if (!kind.sendsBack) throw new TypeError(`kind "${kind.name}" must be created by deadLettersOf`);
  const read = readQueueOf(kinds, kind, configuration.rabbitmq);
  const { watch } = kind.sendsBack;
  const send = createSender(read, kind.sendsBack, configuration);
  const checkOverdue = createOverdueCheck(read, watch, configuration.rabbitmq);
  const sharesLane = (read.queue.virtualHosts ?? kind.virtualHost) !== undefined;
  let gathered: Call[] | undefined;
  /** The results that are still open, by message ID. */
  const inFlight = new Map<string, Promise<Result>>();

  async function runBatch(calls: readonly Call[], query: Query): Promise<void> {
    const standings = await readStandings(
      query,
      calls.map(({ context }) => context.messageId),
    );
    const [unsent, sent]: [Due[], Due[]] = [[], []];
    for (const call of calls) {
      const { body, letter, context, resolve } = call;
      const standing = standings.get(context.messageId);
      const origin = standing && originOf(standing, letter, context);
      if (!standing || !origin) resolve(NOT_DUE);
      else {
        const onConfirmed = (queue: string) => void (call.sentTo = queue);
        const { log, results } = context;
        const due = { body, letter, standing, origin, log, saved: results.send, onConfirmed, resolve };
        // The record of a send can be missing, but only a send is an attempt without an error.
        const isSent = standing.open !== null || (standing.attempt > 0 && !standing.error);
        (isSent ? sent : unsent).push(due);
      }
    }
    if (sent.length > 0) await checkOverdue(sent, query);
    if (unsent.length > 0) await send(unsent, query, Math.min(...calls.map(({ startedAt }) => startedAt)));
  }

  /** The kind has `sharesStatements`, so the `query` of any call outlives that call. */
  async function gather(call: Call): Promise<void> {
    if (gathered) return void gathered.push(call);
    const calls = (gathered = [call]);
    await setImmediate();
    gathered = undefined;
    await runBatch(calls, call.context.query).catch((cause: unknown) => {
      for (const one of calls) one.resolve(resultAfterFailure(one, cause));
    });
  }

  /** A letter whose lease has expired can start again while its first batch is still running, and must then wait for that outcome. */
  async function sendOnce(body: unknown, letter: StoredLetter, context: HandlerContext): Promise<Result> {
    const { messageId } = context;
    const call: Call = { body, letter, context, startedAt: performance.now(), resolve: () => undefined };
    const earlier = inFlight.get(messageId);
    const ofBatch = new Promise<Result>((resolve) => {
      call.resolve = resolve;
      void Promise.resolve(earlier).then(() => gather(call));
    });
    const late = () => resultAfterFailure(call, new Error('the database does not answer in time'));
    const result = inTime(ofBatch, configuration.handlerTimeout * SHARE_OF_TIMEOUT).then((found) => found ?? late());
    inFlight.set(messageId, result);
    return result.finally(() => inFlight.get(messageId) === result && inFlight.delete(messageId));
  }

  return async (body, context: HandlerContext) => {
    const letter = keptLetterOf(body);
    const result = letter ? await sendOnce(body, letter, context) : NOT_DUE;
    if (result === NOT_DUE) throw new InvalidMessageError('only a redrive sends a dead letter back');
    if ('error' in result) throw sharesLane ? holdingOnlyGroup(result.error) : result.error;
    sendersOf(configuration.rabbitmq).add(kind.name);
    // If the sender has returned the letter to the desk, this attempt has lost its position, and is dropped.
    return new StepDone('send', { queue: result.queue }, result.checkIn ?? watch + FALLBACK);
  };
}

/** How soon the handler of a confirmed letter runs again to complete the record of its send, in milliseconds. */
const RECORD_AGAIN = 1_000;

/**
 * A confirmed letter ends as sent, so its settled attempt keeps it from going out again. Any other letter waits, because a failed attempt
 * would replace the service's error with ours.
 */
function resultAfterFailure({ sentTo }: Call, cause: unknown): Result {
  if (sentTo !== undefined) return { queue: sentTo, checkIn: RECORD_AGAIN };
  return { error: cause instanceof Unavailable ? cause : new Unavailable('the record of sends', { cause }) };
}

/** All virtual hosts of a kind share its lane, so one that is deleted or closed must only hold its own queues. */
const holdingOnlyGroup = (error: unknown): unknown =>
  error instanceof Unavailable ? new Unavailable(error.service, { cause: error.cause, scope: 'group' }) : error;

/** The death before a retry is the first attempt of its cycle. A redrive has none, even if its letter was once meant to be retried. */
function originOf(
  standing: LetterStanding,
  { retry }: StoredLetter,
  context: HandlerContext,
): Due['origin'] | undefined {
  const { cycle, attempt, error, operation } = standing;
  if (cycle === 0) return undefined;
  if (!error) return operation === null && retry?.cycle === cycle ? 'retry' : 'redrive';
  return retry?.cycle === cycle && attempt + 1 === context.attempt ? 'retry' : undefined;
}
