// During a rolling deploy, a consumer may receive message kinds that only other consumers support. It can't validate or group those
// messages, so it parks them in the destination without using up an attempt, and sends a ticket to their lane.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ConsumeMessage } from 'amqplib';
import {
  CONFIRM_INTERVAL,
  findOtherFirstNames,
  hasEarlySenders,
  hasUnclaimed,
  readKinds,
  type RegisteredKind,
  registerKinds,
} from '../db/destination/kinds.ts';
import { insertAllWaiting } from '../db/destination/messages/accept.ts';
import { postponeMessages, withLargeBody } from '../db/destination/messages/messages.ts';
import { fieldsOf, parsedOf } from '../messages/body.ts';
import { contentOf, mayNeedOtherKind } from '../messages/content.ts';
import { timeIn } from '../messages/later.ts';
import type { Message, Placement } from '../messages/message.ts';
import { NO_GROUP, NO_LANE } from '../messages/placement.ts';
import { firstNameOf } from '../messages/message-kind.ts';
import { COMMAND_TYPE } from '../rabbitmq/commands.ts';
import { TICKET_TYPE } from '../rabbitmq/tickets.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import type { Task } from '../runtime/tasks.ts';
import type { Needs } from './context.ts';
import type { PublishContext } from './pipeline/after-settling.ts';
import type { Extension } from './pipeline/extension.ts';
import { createWarningLimit } from './observers/warnings.ts';
import type { Schedules } from './tasks/schedules.ts';

/** How long to delay a message whose kind we don't know, in ms. The shorter delay applies if another running consumer knows the kind. */
const DELAYS = { served: 500, unserved: 15_000 };

type Context = Pick<PublishContext, 'kinds' | 'lanes' | 'announce'> & Needs<'pool' | 'hold' | 'logger'>;

/** Forwards messages whose kind only other consumers support. `ownLane` is the lane that the messages came from, if any. */
export function createOtherKinds(context: Context, ownLane?: string) {
  const { kinds, pool, hold, logger } = context;
  let registered = new Map<unknown, RegisteredKind>();
  const mayWarn = createWarningLimit();
  const isUnknown = (name: unknown) =>
    typeof name === 'string' && name !== TICKET_TYPE && name !== COMMAND_TYPE && !kinds.get(name);
  const get = (name: unknown) => (registered.size > 0 && isUnknown(name) ? registered.get(name) : undefined);
  const delayOf = ({ kind }: Message) => (get(kind)?.isServed ? DELAYS.served : DELAYS.unserved);

  async function refresh(): Promise<void> {
    registered = new Map((await hold(() => readKinds(pool))).map((kind) => [kind.name, kind]));
  }

  /** Sends tickets for messages that already have rows. */
  async function sendTickets(
    messages: readonly Message[],
    isRedelivered?: (message: Message) => boolean,
  ): Promise<void> {
    const due = messages.map((message) => {
      const { messageId: id, cycle, attempt, kind } = message;
      const { lane = context.lanes.of(kind), isServed } = get(kind) ?? {};
      if (!isServed && mayWarn(kind))
        logger.warn(
          { kind, lane },
          'messages wait for a consumer that has their kind. Start one, or add the kind to this config',
        );
      const dueIn = lane === ownLane ? delayOf(message) : 0;
      return { id, cycle, attempt, lane, dueIn, redelivered: isRedelivered?.(message) === true };
    });
    // The target lane's queue may not exist yet, so allow the ticket to be dropped. That lane's sweeper will recover the messages.
    await context.announce(due, { mayBeLost: true });
  }

  return {
    /** Looks up a kind that only other consumers support, as of the last refresh. */
    get,
    has: (name: string): boolean => get(name) !== undefined,
    refresh,
    /** Reloads the registered kinds if any of these messages has a kind that isn't in this config. */
    async refreshFor(arrived: readonly (ConsumeMessage | Message)[]): Promise<void> {
      if (arrived.some((one) => isUnknown('kind' in one ? one.kind : one.properties.type))) await refresh();
    },
    sendTickets,
    /** Hands messages over to consumers that know their kind. Resolves with those that another process inserted first, to be judged again. */
    async passOn(messages: readonly Message[], isRedelivered: (message: Message) => boolean): Promise<Message[]> {
      const fresh = messages.flatMap((one) => (one.state === 'new' ? { ...one, placement: placeUnread(one) } : []));
      const inserted = new Set(fresh.length > 0 ? await hold(() => insertAllWaiting(pool, fresh)) : []);
      const isMissed = ({ state, messageId }: Message) => state === 'new' && !inserted.has(messageId);
      // Reset the due time, so that the sweeper doesn't send a second ticket. Messages in the scheduler are postponed by twice the ticket's
      // delay, so that the ticket can wake another consumer before we lease them again.
      const dueIn = (message: Message) => (message.placement ? 2 * delayOf(message) : 0);
      const kept = messages.filter(({ state }) => state !== 'new');
      for (const delay of new Set(kept.map(dueIn))) {
        const some = kept.filter((message) => dueIn(message) === delay);
        await hold(() => postponeMessages(pool, some, delay));
      }
      const sent = messages.filter((message) => !isMissed(message));
      await sendTickets(sent, isRedelivered);
      return messages.filter(isMissed);
    },
  };
}
export type OtherKinds = ReturnType<typeof createOtherKinds>;

/** Forwards messages instead of running them if only other consumers support their kind. */
export const passOnOtherKinds = ({ pool, hold, kinds }: Context, otherKinds: OtherKinds): Extension => ({
  async beforeRunning(verdicts, messages) {
    await otherKinds.refreshFor(verdicts.run);
    const passed: Message[] = [];
    for (const message of verdicts.run) {
      if (!otherKinds.has(message.kind)) continue;
      // Parsing a row registers its kind if the table matches a pattern, so check the kind again afterward.
      const content = contentOf(await hold(() => withLargeBody(pool, message)), kinds);
      if (otherKinds.has(message.kind) && mayNeedOtherKind(content)) passed.push(message);
    }
    if (passed.length === 0) return;
    verdicts.run = verdicts.run.filter((message) => !passed.includes(message));
    const named = new Map(messages.map((one) => [one.messageId, one]));
    const missed = await otherKinds.passOn(passed, ({ messageId }) => named.get(messageId)?.redelivered === true);
    verdicts.claimed.push(...missed.flatMap(({ messageId }) => named.get(messageId) ?? []));
    verdicts.passedOn = passed.filter((message) => !missed.includes(message));
  },
});

/** Places a message of an unknown kind in no lane or group, keeping its send time. A consumer that knows the kind schedules or rejects it later. */
export function placeUnread({ body }: Message): Placement {
  const outside = { lane: NO_LANE, group: NO_GROUP };
  try {
    return { ...outside, at: timeIn('send_at', fieldsOf(parsedOf(body() ?? Buffer.alloc(0))).send_at) };
  } catch {
    return outside;
  }
}

/** How long a consumer waits at its start for commits that have not seen its kinds, in milliseconds. */
const EARLY_SENDERS_TIMEOUT = 10_000;

/** Registers this consumer's kinds and schedules. Resolves with a task that periodically renews the registration. */
export async function announceKinds(
  served: readonly string[],
  {
    kinds,
    lanes,
    pool,
    logger,
    schedules = [],
  }: Pick<Context, 'kinds' | 'lanes' | 'pool' | 'logger'> & { schedules?: Schedules },
): Promise<Task> {
  const kindsIn = (lane: string) =>
    lanes
      .namesIn(lane)
      .map((name) => ({
        name,
        firstName: firstNameOf(kinds.get(name) ?? name),
        lane,
        ordered: lanes.isOrdered(name) === true,
        isServed: served.includes(lane),
      }));
  const register = async () => {
    const wanted = schedules.map((schedule) => schedule.wanted);
    const upToDate = await registerKinds(pool, [...lanes.all.keys()].flatMap(kindsIn), wanted);
    for (const schedule of schedules) schedule.onConfirmed(upToDate);
  };
  for (const { kind, former } of await findOtherFirstNames(pool, served.flatMap(kindsIn)))
    logger.warn(
      { kind },
      `the kind's oldest name was "${former}", and keys that were sent under it now count as new. Unless you want that, list it first in aliases`,
    );
  for (const schedule of schedules) await schedule.register();
  await register();
  const names = served.flatMap((lane) => lanes.namesIn(lane));
  // Otherwise, the next messages of such a sender would run before those that it is committing now.
  const deadline = performance.now() + responseTimeout(EARLY_SENDERS_TIMEOUT);
  while ((await hasEarlySenders(pool, names)) && performance.now() < deadline) await sleep(50);
  const hasMore = () => hasUnclaimed(pool, names);
  const isBehind = await hasMore();
  if (isBehind) await register();
  return {
    name: 'kinds',
    interval: CONFIRM_INTERVAL,
    waitsFirst: !isBehind,
    async runOnce() {
      await register();
      return (await hasMore()) ? { nextIn: 0 } : undefined;
    },
  };
}
