// Takes a sample of a queue's live traffic, from a temporary queue with the same bindings.
import { isDeepStrictEqual } from 'node:util';
import type { Channel } from 'amqplib';
import { fieldsOf } from '../../messages/body.ts';
import type { Fields } from '../../messages/fields/fields.ts';
import {
  type BrokerConnection,
  BrokerUnavailableError,
  openConnection,
  replyCodeOf,
  userOf,
} from '../../rabbitmq/connection.ts';
import { managementOfQueue } from '../../rabbitmq/foreign/inspect.ts';
import { brokerUrlOf } from '../../rabbitmq/foreign/queue.ts';
import { liveBindingsOf, whyNotBound, whyNotDeclared } from '../../rabbitmq/hazards/sampling.ts';
import { ignoreManagementError } from '../../rabbitmq/management.ts';
import { keepRawProperties } from '../../rabbitmq/raw-properties.ts';
import { REDRIVE_LABEL } from '../../rabbitmq/redrive-exchange.ts';
import { newSampleQueue, optionsOfSampleQueue } from '../../rabbitmq/sample-queue.ts';
import type { Binding } from '../../rabbitmq/survey.ts';
import { follow, pause, unlessAborted } from '../../runtime/abort.ts';
import { CodedError } from '../../runtime/errors.ts';
import { type Collector, createCollector } from './collect.ts';
import type { ServiceQueue } from './place.ts';

/** The message says why, and continues a sentence about the queue. */
export class SampleRefusedError extends CodedError {
  override readonly name = 'SampleRefusedError';
  constructor(reason: string) {
    super('SAMPLE_REFUSED', reason);
  }
}

/** A sample ends when its time is over, when it is full, or when we cannot confirm that the queue still has its bindings. */
export const SAMPLE_ENDS = ['time', 'limit', 'bindings'] as const;
type End = (typeof SAMPLE_ENDS)[number];

export interface LiveSample {
  /** In the order of their arrival. */
  messages: Fields[];
  /** In milliseconds. */
  took: number;
  endedBy: End;
}

interface Request {
  /** In milliseconds. */
  duration: number;
  /** Ends the sample, which then rejects. */
  signal: AbortSignal;
  /** Runs before we read the first message. If it rejects, we read none. */
  beforeReading: () => Promise<void>;
}

/** How often we check that the service's queue still has its bindings, in milliseconds. */
const CHECK_INTERVAL = 500;

/**
 * Resolves once the signal is aborted, or the service's queue may have lost a binding. The sample must then end, because our queue would
 * take messages that RabbitMQ should return to their publisher as unroutable.
 */
async function whileBound({ name, place, rabbitmq }: ServiceQueue, bindings: readonly Binding[], signal: AbortSignal) {
  const { get, vhost } = managementOfQueue(place, rabbitmq);
  const path = `/queues/${vhost}/${encodeURIComponent(name.toWellFormed())}/bindings`;
  while (!signal.aborted) {
    const answer = await get(path).catch(ignoreManagementError);
    const listed = Array.isArray(answer) ? answer.map(fieldsOf) : [];
    const isListed = ({ source, key, arguments: wanted }: Binding) =>
      listed.some(
        (one) => one.source === source && one.routing_key === key && isDeepStrictEqual(fieldsOf(one.arguments), wanted),
      );
    if (!bindings.every(isListed)) return;
    await pause(CHECK_INTERVAL, signal);
  }
}

async function declare(channel: Channel, name: string, bindings: readonly Binding[], user: string): Promise<void> {
  const lacks = (permission: string) => (error: unknown) => {
    if (replyCodeOf(error) !== 403) throw error;
    throw new SampleRefusedError(
      `the RabbitMQ user ${user} lacks the permission ${permission}. Add it with rabbitmqctl set_permissions. "order-ingestion desk" prints the patterns`,
    );
  };
  await channel
    .assertQueue(name, optionsOfSampleQueue(name))
    .catch(lacks(`to configure, write and read the names that contain ${REDRIVE_LABEL}`));
  for (const { source, key, arguments: wanted } of bindings)
    await channel.bindQueue(name, source, key, wanted).catch(lacks(`to read exchange ${source}`));
}

/** Passes deliveries to the collector until `end` is aborted. Resolves with `limit` once the collector is full. */
function collect(channel: Channel, name: string, collector: Collector, end: AbortSignal): Promise<End> {
  return new Promise((resolve, reject) => {
    const interrupted = () => reject(new BrokerUnavailableError('the broker has ended the sample'));
    channel.once('close', interrupted);
    // Without acknowledgments, the broker holds no message for us once it has sent it.
    const consuming = channel.consume(
      name,
      (delivery) => {
        if (!delivery) interrupted();
        if (!delivery || end.aborted || collector.isFull()) return;
        collector.add(delivery);
        if (collector.isFull()) resolve('limit');
      },
      { noAck: true, exclusive: true },
    );
    consuming.catch(reject);
  });
}

async function sampleOn(
  connection: BrokerConnection,
  queue: ServiceQueue,
  { name, bindings }: { name: string; bindings: readonly Binding[] },
  { duration, signal, beforeReading }: Request,
): Promise<LiveSample> {
  const channel = await connection.model.createChannel();
  // The request that has caused an error rejects with it, too.
  channel.on('error', () => undefined);
  await declare(channel, name, bindings, userOf(connection.url));
  const began = performance.now();
  const collector = createCollector(queue.kind, queue.name);
  const over = new AbortController();
  const { signal: end, release } = follow(signal, over.signal);
  try {
    const endedBy = await Promise.race([
      beforeReading().then(() => collect(channel, name, collector, end)),
      whileBound(queue, bindings, end).then((): End => 'bindings'),
      pause(duration, end).then((): End => 'time'),
    ]);
    return { messages: collector.messages, took: performance.now() - began, endedBy };
  } finally {
    over.abort();
    release();
  }
}

/** Rejects with a `SampleRefusedError` if a sample could do harm or lacks a permission, and with a `BrokerUnavailableError`. */
export async function takeSample(queue: ServiceQueue, request: Request): Promise<LiveSample> {
  const { signal } = request;
  const { survey, error } = await unlessAborted(queue.surveyor.read(performance.now()), signal);
  if (!survey || error !== undefined)
    throw new SampleRefusedError(`only the management API shows its bindings and policies, but ${error}`);
  const surveyed = survey.queues.get(queue.name);
  const obstacle = whyNotBound(survey, queue.name);
  if (!surveyed || obstacle !== undefined) throw new SampleRefusedError(String(obstacle));

  const { rabbitmq, place } = queue;
  const options = { ...rabbitmq, name: 'web: sample', isForeign: true };
  const connection = await openConnection(brokerUrlOf(place, rabbitmq), options);
  try {
    const name = newSampleQueue();
    const policy = whyNotDeclared(survey, name, connection.version);
    if (policy !== undefined) throw new SampleRefusedError(policy);
    keepRawProperties(connection);
    signal.throwIfAborted();
    const sampling = sampleOn(connection, queue, { name, bindings: liveBindingsOf(surveyed) }, request);
    return await unlessAborted(sampling, signal);
  } finally {
    // The broker deletes an exclusive queue with its connection, also if this process crashes.
    await connection.close();
  }
}
