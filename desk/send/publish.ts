// Publishes dead letters, and finds out what the broker has done with each.
import type { Message } from 'amqplib';
import pLimit from 'p-limit';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { publishRaw } from '../../rabbitmq/raw-properties.ts';
import { isError } from '../../runtime/errors.ts';
import { LETTER_HEADER } from '../read/identity.ts';

/**
 * `mark` is the value of `LETTER_HEADER`. Messages with the same `sort` need the same permissions, so the broker refuses all of them or
 * none.
 */
export type Publication = Parameters<typeof publishRaw>[1] & { mark?: string; sort?: string };

/** `rejected` is a negative confirmation, as from a full queue. `returned` means that the message reached no queue. */
export type Outcome = 'confirmed' | 'rejected' | 'returned' | { refusal: string };

export const refusalOf = ({ message }: Error): { refusal: string } => {
  const reason = /with message "(.*)"$/s.exec(message)?.[1] ?? message;
  const remedy = reason.includes('access to topic') ? '. Allow it with rabbitmqctl set_topic_permissions' : '';
  return { refusal: `the broker refused it: ${reason}${remedy}` };
};

/** How many messages may have a separate channel at a time. */
const MAX_ALONE = 50;

/**
 * The broker refuses a forbidden or oversized message by closing the channel, without saying which message it means. So each message gets a
 * separate channel, until the broker has confirmed one of the same sort that was at least as large. A message on a separate channel
 * (`isAlone`) can overtake others. `publish` rejects if the outcome is unknown.
 */
export function createPublisher(connection: BrokerConnection) {
  const idle = new Set<Line>();
  const inTurn = pLimit(MAX_ALONE);
  const largest = new Map<string | undefined, number>();
  let shared: Promise<Line> | undefined;
  let mayShare = true;

  async function alone(message: Publication): Promise<Outcome> {
    const line = [...idle].find((one) => idle.delete(one) && one.isOpen) ?? (await openLine(connection));
    const outcome = await line.send(message);
    idle.add(line);
    const { sort, body } = message;
    if (outcome === 'confirmed') largest.set(sort, Math.max(body.length, largest.get(sort) ?? 0));
    return outcome;
  }

  const isAlone = ({ body, sort }: Pick<Publication, 'body' | 'sort'>) =>
    !mayShare || body.length > (largest.get(sort) ?? -1);

  async function publish(message: Publication): Promise<Outcome> {
    if (isAlone(message)) return inTurn(() => alone(message));
    const line = await (shared ??= openLine(connection));
    const outcome = line.isOpen ? await line.send(message) : undefined;
    if (line.isOpen && outcome) return outcome;
    mayShare = false;
    if (outcome === undefined) return inTurn(() => alone(message));
    if (typeof outcome === 'string') return outcome;
    throw new Error(`it has closed a channel with several letters in flight, because ${outcome.refusal}`);
  }
  return { publish, isAlone };
}

export type Publisher = ReturnType<typeof createPublisher>;

export interface Publishing<Result> {
  /** Whether it would now get a separate channel. */
  mayOvertake: () => boolean;
  start: () => Promise<Result>;
}

/** Only the messages on one channel keep their order, so each other one goes while none is in flight. Resolves once all have ended. */
export async function publishInOrder<Result>(
  all: readonly Publishing<Result>[],
): Promise<PromiseSettledResult<Result>[]> {
  const ends: PromiseSettledResult<Result>[] = [];
  const inFlight: Promise<Result>[] = [];
  const drain = async () => ends.push(...(await Promise.allSettled(inFlight.splice(0))));
  for (const { mayOvertake, start } of all) {
    const isAlone = mayOvertake();
    if (isAlone) await drain();
    inFlight.push(start());
    if (isAlone) await drain();
  }
  await drain();
  return ends;
}

/**
 * Publishes a message with its `user_id`, or without it if the broker refuses that. `refusedUsers` collects the refused names, so that later
 * messages need only one try.
 */
export async function publishAsUser(
  publish: Publisher['publish'],
  user: string | undefined,
  refusedUsers: Set<string>,
  publicationOf: (keepsUser: boolean) => Publication,
): Promise<{ outcome: Outcome; keepsUser: boolean }> {
  const keepsUser = user === undefined || !refusedUsers.has(user);
  const outcome = await publish(publicationOf(keepsUser));
  if (user === undefined || typeof outcome !== 'object' || !outcome.refusal.includes('user_id property'))
    return { outcome, keepsUser };
  refusedUsers.add(user);
  return { outcome: await publish(publicationOf(false)), keepsUser: false };
}

type Line = Awaited<ReturnType<typeof openLine>>;

/** Opens a channel. If the broker closes it, all messages in flight get that refusal. */
async function openLine(connection: BrokerConnection) {
  const channel = await connection.model.createConfirmChannel();
  const inFlight = new Set<{
    mark: string | undefined;
    isReturned: boolean;
    end: (outcome: Outcome | Error) => void;
  }>();
  const endAll = (outcome: Outcome | Error) => {
    line.isOpen = false;
    for (const one of inFlight) one.end(outcome);
  };
  channel.on('error', (error: Error) => endAll(refusalOf(error)));
  // Our close listener must run before amqplib's, which would make a closed channel look like a nack from the queue.
  channel.prependListener('close', () => endAll(connection.lastError() ?? new Error('the connection closed')));
  channel.on('return', ({ properties }: Message) => {
    const mark: unknown = properties.headers?.[LETTER_HEADER];
    const returned = [...inFlight].filter((one) => one.mark === mark || inFlight.size === 1);
    for (const one of returned) one.isReturned = true;
    if (returned.length === 0) endAll(new Error('it has returned a message that we cannot identify'));
  });
  const line = {
    isOpen: true,
    send: (message: Publication) =>
      new Promise<Outcome>((resolve, reject) => {
        const end = (outcome: Outcome | Error) => {
          inFlight.delete(one);
          if (isError(outcome)) reject(outcome);
          else resolve(outcome);
        };
        const one = { mark: message.mark, isReturned: false, end };
        inFlight.add(one);
        try {
          publishRaw(channel, message, (error) => end(error ? 'rejected' : one.isReturned ? 'returned' : 'confirmed'));
        } catch (error) {
          end(error instanceof RangeError ? { refusal: error.message } : (error as Error));
        }
      }),
  };
  return line;
}
