// A virtual host for one framework, and what the acceptance test needs from a service in it.
import { type ConfirmChannel, connect, type GetMessage } from 'amqplib';
import { expect, type TestContext } from 'vitest';
import { closeQuietly } from '../../rabbitmq/connection.ts';
import { eventually } from '../harness/eventually.ts';
import { callManagement } from '../harness/management.ts';
import { createVhost, type RunningBroker } from '../harness/vhosts.ts';
import type { Topology } from './recording.ts';

/** `elsewhere` is a run of another service's handler. */
export interface Run {
  outcome: 'failed' | 'succeeded' | 'elsewhere';
  message: string;
}

/** A running service, whose handler fails until it is fixed. */
export interface Service {
  /** Publishes these of its three different messages, which are numbered from 0. */
  send: (...numbers: number[]) => Promise<void>;
  runs: () => Promise<Run[]>;
  /** Collects the errors that the test should fail with, such as a delivery that the service cannot read. */
  faults: unknown[];
  setFixed: (isFixed: boolean) => Promise<void>;
  /** Has the only letter in the error queue handled again, without the desk. */
  recover: () => Promise<void>;
}

export type World = Awaited<ReturnType<typeof openWorld>>;

/** The tests run concurrently, so each one has to pass its own context. */
export async function openWorld({ onTestFinished }: TestContext, broker: RunningBroker | undefined) {
  if (!broker) throw new Error('this broker is not available');
  const vhost = await createVhost(broker);
  onTestFinished(async () => {
    await vhost.delete();
  });
  const connection = await connect(vhost.url, { noDelay: true });
  connection.on('error', () => undefined);
  onTestFinished(() => closeQuietly(connection));
  const channel: ConfirmChannel = await connection.createConfirmChannel();
  const list = async <Part extends keyof Topology>(part: Part) =>
    (await callManagement(broker.managementUrl, `/${part}/${vhost.name}`)) as Topology[Part];
  /** Waits for the next message of a queue, and removes it. */
  const take = (queue: string): Promise<GetMessage> =>
    eventually(async () => (await channel.get(queue, { noAck: true })) || expect.unreachable(`${queue} is empty`));
  return { broker, url: vhost.url, channel, list, take, onTestFinished };
}

/** Moves a message to a queue as it is, like a shovel or the button "Move messages" of the management UI. */
export async function shovel({ channel }: World, { content, properties }: GetMessage, queue: string): Promise<void> {
  channel.sendToQueue(queue, content, properties);
  await channel.waitForConfirms();
}
