import type { ConfirmChannel, ConsumeMessage } from 'amqplib';
import { onTestFinished } from 'vitest';
import { createReport, type Finding } from '../../doctor/finding.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { RunningBroker } from '../../test/harness/vhosts.ts';
import { deskChecks } from '../desk/checks.ts';
import { queueChecks } from './checks.ts';
import { startSystem } from '../../desk/system.fixture.ts';

/** Starts a system that stops when the test ends. */
export async function systemFor(broker: RunningBroker | undefined, setup: Parameters<typeof startSystem>[1]) {
  if (!broker) throw new Error('this broker is not available');
  const system = await startSystem(broker, setup);
  onTestFinished(system.stop);
  return system;
}

/** The management API has no such path, as if the plugin were off. */
export const withoutManagement = (broker: RunningBroker | undefined) => ({
  RABBITMQ_MANAGEMENT_URL: `${broker?.managementUrl}/off`,
});

export async function fill(channel: ConfirmChannel, queue: string, ids: readonly string[], options: object = {}) {
  for (const messageId of ids)
    channel.sendToQueue(queue, Buffer.from(JSON.stringify({ messageId })), { messageId, ...options });
  await channel.waitForConfirms();
}

export const idsOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}`);

export const readyIn = async (channel: ConfirmChannel, queue: string) => (await channel.checkQueue(queue)).messageCount;

/** A service that accepts every message. Resolves with the list to which it adds their IDs. */
export async function startAcceptingService(channel: ConfirmChannel, queue: string): Promise<string[]> {
  const ids: string[] = [];
  await channel.consume(queue, (message) => message && ids.push(String(message.properties.messageId)), { noAck: true });
  return ids;
}

/** A service that takes one message at a time. Until `hurry` is called, it finishes none. */
export async function startSlowService(channel: ConfirmChannel, queue: string) {
  const received: ConsumeMessage[] = [];
  let isFast = false;
  await channel.prefetch(1);
  const { consumerTag } = await channel.consume(queue, (message) => {
    if (!message) return;
    received.push(message);
    if (isFast) channel.ack(message);
  });
  return {
    received,
    stop: () => channel.cancel(consumerTag),
    ids: () => received.map(({ properties }) => String(properties.messageId)).sort(),
    hurry() {
      isFast = true;
      for (const message of received) channel.ack(message);
    },
  };
}

export const checksOfAllQueues = (env: NodeJS.ProcessEnv, kinds: Kinds) => [
  ...queueChecks(env, kinds),
  ...deskChecks(env, kinds),
];

/** Returns what `doctor` has to say about the queues, apart from what is fine. */
export async function diagnose({ env, config }: { env: NodeJS.ProcessEnv; config: { kinds: Kinds } }): Promise<string> {
  const findings: Finding[] = [];
  for (const { run } of checksOfAllQueues(env, config.kinds)) await run(createReport('', findings));
  return findings.flatMap(({ status, message }) => (status === 'ok' ? [] : `${status}: ${message}`)).join('\n');
}
