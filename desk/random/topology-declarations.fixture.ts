// Declares the queues, exchanges and policies of a plan, as their teams would.
import type { Channel } from 'amqplib';
import {
  deadLetterExchangeOf,
  delayQueueOf,
  hasDelayQueue,
  type QueuePlan,
  type ServicePlan,
  type TeamPlan,
  usesBrokerToFail,
} from './topology-plan.fixture.ts';

export interface Declaring {
  channel: Channel;
  /** Sends a PUT request for something in the virtual host to the management API. */
  put: (collection: string, name: string, body: object) => Promise<unknown>;
}

/** How long a message waits for its retry, in milliseconds. */
const DELAY = 20;

const exchangeOf = ({ name, exchange }: ServicePlan): string => (exchange === 'default' ? '' : `${name}.events`);
export const derivedFrom = (exchange: string): string => `${exchange}.failed`;
export const bystanderOf = ({ name }: ServicePlan): string => `${name}.bystander`;
const timerQueueOf = ({ name }: ServicePlan): string => `${name}.timer`;

export const queuesOf = ({ deadLetterQueue, services }: TeamPlan): string[] => [
  deadLetterQueue.name,
  ...services.flatMap((one) => [one.name, bystanderOf(one), ...(hasDelayQueue(one) ? [delayQueueOf(one)] : [])]),
];

/** How the producers of a service publish their `n`th message. */
export function addressOf(service: ServicePlan, n: number) {
  const { name, exchange, bystander } = service;
  if (service.hasTimerQueue) return { exchange: '', routingKey: timerQueueOf(service), options: { expiration: DELAY } };
  return {
    exchange: exchangeOf(service),
    routingKey: exchange === 'default' ? name : exchange === 'topic' ? `order.${n}.placed` : 'placed',
    options: { headers: { event: 'placed' }, ...(bystander === 'CC' && { CC: bystanderOf(service) }) },
  };
}

const bindingOf = ({ exchange }: ServicePlan): [key: string, wanted: object] => [
  exchange === 'topic' ? 'order.*.placed' : 'placed',
  exchange === 'headers' ? { 'x-match': 'all', event: 'placed' } : {},
];

/** The binding key of a dead-letter queue. A letter that has lost its routing key is dropped when it fails again. */
export function deathKeyOf(service: ServicePlan): string {
  if ('dead-letter-routing-key' in service.queue.settings) return 'dead';
  return service.exchange === 'default' ? service.name : bindingOf(service)[0];
}

export async function declareQueue(
  { channel, put }: Declaring,
  { name, type, isAutoDelete, flags, settings, setBy }: QueuePlan,
) {
  const isInPolicy = ([, value]: [string, unknown]) =>
    setBy === 'policy' || (setBy === 'operator policy' && typeof value === 'number');
  const inPolicy = Object.entries(settings).filter(isInPolicy);
  const own = Object.entries(settings).filter((setting) => !isInPolicy(setting));
  const policy = {
    pattern: `^${name.replaceAll('.', '\\.')}$`,
    'apply-to': 'queues',
    definition: Object.fromEntries(inPolicy),
  };
  // The policy comes first, so that it applies from the first message on.
  if (inPolicy.length > 0) await put(setBy === 'policy' ? 'policies' : 'operator-policies', name, policy);
  await channel.assertQueue(name, {
    autoDelete: isAutoDelete,
    arguments: {
      'x-queue-type': type,
      ...flags,
      ...Object.fromEntries(own.map(([key, value]) => [`x-${key}`, value])),
    },
  });
}

async function declareRoutes(channel: Channel, service: ServicePlan): Promise<void> {
  const { name, bystander } = service;
  const [exchange, other] = [exchangeOf(service), bystanderOf(service)];
  await channel.assertQueue(other);
  if (exchange === '') return;
  await channel.assertExchange(other, 'fanout', { internal: true });
  await channel.bindQueue(other, other, '');
  await channel.assertExchange(
    exchange,
    service.exchange,
    bystander === 'alternate exchange' ? { alternateExchange: other } : {},
  );
  await channel.bindQueue(name, exchange, ...bindingOf(service));
  if (bystander === 'same binding') await channel.bindQueue(other, exchange, ...bindingOf(service));
  if (bystander === 'through an exchange') await channel.bindExchange(other, exchange, ...bindingOf(service));
  if (bystander === 'CC') await channel.bindQueue(other, exchange, other);
}

export async function declareDeadLetterQueue(declaring: Declaring, { deadLetterQueue, services }: TeamPlan) {
  const { channel } = declaring;
  await declareQueue(declaring, deadLetterQueue);
  for (const service of services) {
    if (usesBrokerToFail(service)) {
      await channel.assertExchange(deadLetterExchangeOf(service), 'topic');
      await channel.bindQueue(deadLetterQueue.name, deadLetterExchangeOf(service), deathKeyOf(service));
    }
    if (service.derivesExchange) {
      await channel.assertExchange(derivedFrom(exchangeOf(service)), 'fanout');
      await channel.bindQueue(deadLetterQueue.name, derivedFrom(exchangeOf(service)), '');
    }
  }
}

export async function declareTeam(declaring: Declaring, team: TeamPlan): Promise<void> {
  const { channel } = declaring;
  await declareDeadLetterQueue(declaring, team);
  for (const service of team.services) {
    const { name, queue } = service;
    await declareQueue(declaring, queue);
    await declareRoutes(channel, service);
    if (service.hasTimerQueue)
      await channel.assertQueue(timerQueueOf(service), { deadLetterExchange: '', deadLetterRoutingKey: name });
    if (hasDelayQueue(service)) {
      await channel.assertExchange('delays', 'direct');
      await channel.assertQueue(delayQueueOf(service), {
        messageTtl: DELAY,
        deadLetterExchange: '',
        deadLetterRoutingKey: name,
      });
      await channel.bindQueue(delayQueueOf(service), 'delays', name);
    }
  }
}

export async function bindLaterBystander(channel: Channel, service: ServicePlan): Promise<void> {
  if (service.bystander === 'later')
    await channel.bindQueue(bystanderOf(service), exchangeOf(service), ...bindingOf(service));
}
