// Another team's service and its producer. It keeps its own record of what it has published and received.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelModel, Message } from 'amqplib';
import { eventually } from '../../test/harness/eventually.ts';
import { addressOf, bindLaterBystander, derivedFrom } from './topology-declarations.fixture.ts';
import {
  attemptsAt,
  BODY_SIZE,
  isRetried,
  type ServicePlan,
  type TeamPlan,
  usesBrokerToFail,
} from './topology-plan.fixture.ts';

/** A service names itself in this header when it parks a message. */
export const PARKED_BY = 'x-parked-by';
export const ERROR_HEADER = 'x-error';
/** How long a slow service takes for a message once it works again, in milliseconds. */
const SLOW_PACE = 5;

export type Service = Awaited<ReturnType<typeof startService>>;

/** These letters fail in the last phase. A stalled service holds one of them, and the other usually waits in its queue. */
export const lateLettersOf = ({ plan }: Service) => [`${plan.name}:late-0`, `${plan.name}:late-1`];

export async function startService(connection: ChannelModel, team: TeamPlan, plan: ServicePlan) {
  const { name, failure, health } = plan;
  const channel = await connection.createConfirmChannel();
  // These would otherwise only show as a timeout.
  const mishaps: string[] = [];
  channel.on('error', (error: Error) => mishaps.push(`its channel was closed: ${error.message}`));
  await channel.prefetch(1);

  const letters = Array.from({ length: plan.letters }, (_, n) => `${name}:letter-${n}`);
  /** These succeed at their last attempt. */
  const flaky = isRetried(team, plan) ? letters.slice(plan.relapses).slice(-3) : [];
  const published: string[] = [];
  /** Each time that a message has come to an end here, without the service's own retries in between. */
  const ended: { id: string; hasFailed: boolean }[] = [];
  const timesEnded = (id: string) => ended.filter((one) => one.id === id).length;
  const hasEnded = (id: string) => timesEnded(id) > 0;
  const failing = new Set(letters);
  /** The producer alone never fills more than 40% of the queue. */
  const window = Math.floor((plan.capacity ?? 10) * 0.4);
  let unpublished: string[] = [];
  let held: Message[] | undefined;
  let pace = 0;
  let consumerTag = '';

  function publish(id: string): void {
    const { exchange, routingKey, options } = addressOf(plan, published.push(id));
    channel.publish(
      exchange,
      routingKey,
      Buffer.alloc(BODY_SIZE, id),
      { ...options, messageId: id, persistent: true },
      (error) => {
        if (error) mishaps.push(`its queue has rejected ${id}`);
      },
    );
  }

  function produce(more: readonly string[] = []): void {
    unpublished.push(...more);
    const room = Math.max(0, window - published.filter((id) => !hasEnded(id)).length);
    for (const id of unpublished.splice(0, room)) publish(id);
  }

  /** Returns false if the message comes back for a retry. */
  function fail(message: Message): boolean {
    const { content, fields, properties } = message;
    const { CC: _, ...headers } = properties.headers ?? {};
    const republish = (exchange: string, key: string, more: object) => {
      channel.publish(exchange, key, content, {
        messageId: String(properties.messageId),
        headers: { ...headers, ...more },
      });
      channel.ack(message);
    };
    if (usesBrokerToFail(plan)) {
      channel.reject(message, failure === 'requeues');
      return failure === 'rejects' || fields.redelivered;
    }
    if (failure === 'rejects into a delay' && !headers['x-death']) channel.reject(message, false);
    else if (failure === 'publishes into a delay' && !headers['x-retry-count'])
      republish('delays', name, { 'x-retry-count': 1 });
    else {
      const route = { 'x-original-exchange': fields.exchange, 'x-original-routing-key': fields.routingKey };
      const added = { [ERROR_HEADER]: 'the bank is down', [PARKED_BY]: name, ...(plan.recordsRoute && route) };
      if (plan.derivesExchange) republish(derivedFrom(fields.exchange), fields.routingKey, added);
      else republish('', team.deadLetterQueue.name, added);
      return true;
    }
    return false;
  }

  async function handle(message: Message): Promise<void> {
    if (pace > 0) await sleep(pace);
    const id = String(message.properties.messageId);
    if (flaky.includes(id) && timesEnded(id) === attemptsAt(team, plan) - 1) failing.delete(id);
    const hasFailed = failing.has(id);
    if (!hasFailed) channel.ack(message);
    else if (!fail(message)) return;
    ended.push({ id, hasFailed });
    produce();
  }

  function receive(message: Message | null): void {
    if (!message) mishaps.push('its consumer was canceled');
    else if (held) held.push(message);
    else handle(message).catch((error: unknown) => mishaps.push(String(error)));
  }
  const subscribe = async () => ({ consumerTag } = await channel.consume(name, receive));
  await subscribe();

  let count = 0;
  const newMessages = (amount: number) => Array.from({ length: amount }, () => `${name}:new-${(count += 1)}`);
  const untilEnded = (ids: readonly string[]) =>
    eventually(() => {
      const open = ids.filter((id) => !hasEnded(id));
      if (open.length > 0) throw new Error(`${name} has not finished ${open.join(', ')}. ${mishaps.join('. ')}`);
    });
  let firstOfRedrive = Infinity;
  function release(): void {
    const waiting = held ?? [];
    held = undefined;
    for (const message of waiting) receive(message);
  }

  return {
    ...{ plan, team, letters, flaky, published, mishaps, timesEnded, release },
    relapsing: letters.slice(0, plan.relapses),
    /** The IDs of the messages that it has finished or given up since its bug was fixed. */
    received: () => ended.slice(firstOfRedrive).map(({ id }) => id),
    /** The IDs of the messages that it has finished. */
    finished: () => ended.filter(({ hasFailed }) => !hasFailed).map(({ id }) => id),
    /** The number of messages that wait in its queue, or that it holds unacknowledged. */
    backlog: async () => (await channel.checkQueue(name)).messageCount + (held?.length ?? 0),
    /** The IDs of the messages that it holds unacknowledged. */
    holding: () => (held ?? []).map(({ properties }) => String(properties.messageId)),
    /** Makes no progress until `release` is called. */
    stall(): void {
      held = [];
    },
    /** Publishes these letters, and resolves once it has given up on them. */
    async failAt(ids: readonly string[]): Promise<void> {
      for (const id of ids) failing.add(id);
      produce(ids);
      await untilEnded(ids);
    },
    /** Fixes the bug for all letters except those that relapse, and falls ill. */
    async prepareForRedrive(): Promise<void> {
      for (const id of letters.slice(plan.relapses)) failing.delete(id);
      firstOfRedrive = ended.length;
      await this.fallIll();
    },
    /** Takes on the health of the plan. Call it after all letters have failed once. */
    async fallIll(): Promise<void> {
      await bindLaterBystander(channel, plan);
      if (health === 'down') await channel.cancel(consumerTag);
      // A slow service makes no progress for as long as the test needs, however busy the machine is.
      if (health === 'slow') this.stall();
      if (plan.hasBacklog) await this.keepProducing();
    },
    /** Publishes new messages as far as its share of the queue allows, and more whenever one is finished. */
    async keepProducing(): Promise<void> {
      produce(newMessages(window + 2));
      await channel.waitForConfirms().catch(() => undefined);
    },
    async recover(): Promise<void> {
      if (health === 'slow') pace = SLOW_PACE;
      release();
      if (health === 'down') await subscribe();
    },
    stopRelapsing: () => failing.clear(),
    /** Stops the producer, and resolves once the service has worked off everything that is in its queue now. */
    async catchUp(): Promise<void> {
      unpublished = [];
      await eventually(async () => {
        if ((await this.backlog()) > 0) throw new Error(`queue ${name} is not empty`);
      });
      const last = newMessages(1);
      last.forEach(publish);
      await untilEnded(last);
    },
  };
}
