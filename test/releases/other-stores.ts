import type { Message } from 'amqplib';
import { Redis } from 'ioredis';
import { BSON, type IndexDescriptionInfo } from 'mongodb';
import { expect } from 'vitest';
import { onMongo } from '../../db/attempt-log/stores.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { callManagement } from '../harness/management.ts';
import { drain, messagesIn, withChannel } from '../harness/vhosts.ts';

/** A message in a queue. Its body is text if it is valid UTF-8, else bytes in base64. */
export interface QueuedMessage {
  queue: string;
  properties: Record<string, unknown>;
  body: string | { base64: string };
}

interface VirtualHost {
  url: string;
  /** The broker's management API. */
  management: string;
  name: string;
}

interface Definitions {
  queues: { name: string }[];
}

/** Takes every message out of every queue. Messages that are about to expire come first. */
export async function takeMessages({ url, management, name }: VirtualHost): Promise<QueuedMessage[]> {
  const { queues } = (await callManagement(management, `/definitions/${name}`)) as Definitions;
  const names = queues.map((queue) => queue.name).sort((a, b) => (/^(wait|retry)_/.test(a) ? -1 : a < b ? -1 : 1));
  const taken: QueuedMessage[] = [];
  for (const queue of names) {
    // A quarantine has a single active consumer, so it refuses `basic.get` even if it is empty.
    const count = await messagesIn(url, queue);
    if (count === 0) continue;
    const messages = await (queue.startsWith('intake_') ? consume(url, queue, count) : drain(url, queue));
    taken.push(...messages.map((message) => ({ queue, ...shown(message) })));
  }
  return taken;
}

/** Empties a queue that has a single active consumer, and therefore refuses `basic.get`. */
const consume = (url: string, queue: string, count: number): Promise<Message[]> =>
  withChannel(url, async (channel) => {
    const messages: Message[] = [];
    const collect = (message: Message | null) => {
      if (message) messages.push(message);
    };
    await channel.consume(queue, collect, { noAck: true });
    await eventually(() => expect(messages).toHaveLength(count));
    return messages;
  });

function shown({ properties, content }: Message): Omit<QueuedMessage, 'queue'> {
  const text = content.toString();
  const given = Object.entries(properties).filter(([, value]) => value !== undefined);
  return {
    properties: Object.fromEntries(given),
    body: Buffer.from(text).equals(content) ? text : { base64: content.toString('base64') },
  };
}

/** Exchanges, queues and bindings, as the management API exports them. */
export const readDefinitions = ({ management, name }: VirtualHost): Promise<unknown> =>
  callManagement(management, `/definitions/${name}`);

export async function restoreBroker(
  { url, management, name }: VirtualHost,
  { definitions, messages }: { definitions: object; messages: readonly QueuedMessage[] },
): Promise<void> {
  await callManagement(management, `/definitions/${name}`, 'POST', definitions);
  await withChannel(url, async (channel) => {
    for (const { queue, properties, body } of messages)
      channel.sendToQueue(
        queue,
        typeof body === 'string' ? Buffer.from(body) : Buffer.from(body.base64, 'base64'),
        properties,
      );
    await channel.waitForConfirms();
  });
}

/** The texts that a Redis server holds, by key. */
export async function readRedis(url: string): Promise<Record<string, string | null>> {
  const redis = new Redis(url);
  try {
    const keys = (await redis.keys('*')).sort();
    return Object.fromEntries(await Promise.all(keys.map(async (key) => [key, await redis.get(key)] as const)));
  } finally {
    redis.disconnect();
  }
}

export async function restoreRedis(url: string, texts: Record<string, string>): Promise<void> {
  const redis = new Redis(url);
  try {
    await redis.mset(texts);
  } finally {
    redis.disconnect();
  }
}

/** A MongoDB collection: its indexes, and each document on a line, all as Extended JSON. */
export const dumpCollection = (url: string, name: string): Promise<string> =>
  onMongo(url, async (db) => {
    const collection = db.collection(name);
    const documents = await collection.find().sort({ _id: 1 }).toArray();
    return [await collection.indexes(), ...documents].map((one) => `${BSON.EJSON.stringify(one)}\n`).join('');
  });

export const restoreCollection = (url: string, name: string, dump: string): Promise<void> =>
  onMongo(url, async (db) => {
    const [indexes, ...documents] = dump
      .trim()
      .split('\n')
      .map((line) => BSON.EJSON.parse(line) as object);
    await db.collection(name).insertMany(documents);
    await db.collection(name).createIndexes((indexes as IndexDescriptionInfo[]).filter(({ name }) => name !== '_id_'));
  });
