// A service that replays a recording. It declares the framework's topology, and fails as the framework does.
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Message } from 'amqplib';
import { expect } from 'vitest';
import { fieldsOf } from '../../messages/body.ts';
import { jsonIn } from '../../messages/hide.ts';
import { bodyOf, propertiesOf, type RecordedMessage, type Recording, type Topology, toRecorded } from './recording.ts';
import type { Run, Service, World } from './world.ts';

type Story = Recording['messages'][number];

/** How long a service that polls waits after it has found its queue empty, in milliseconds. */
const POLL_INTERVAL = 100;
const BROKER_HEADER = /^x-(death|(first|last)-death-\w+|delivery-count|acquired-count)$/;

export async function startStandIn(world: World, recording: Recording): Promise<Service> {
  const { channel } = world;
  const { queue, errorQueue, messages, attempts = 1 } = recording;
  const runs: Run[] = [];
  const faults: unknown[] = [];
  const inbox = new Set<unknown>();
  let isFixed = false;

  const publish = (message: RecordedMessage, headers?: object) => {
    const properties = propertiesOf(message);
    const options = { ...properties, headers: { ...properties.headers, ...headers } };
    channel.publish(message.exchange, message.routingKey, bodyOf(message), options);
  };
  const logRun = (outcome: Run['outcome'], story: Story) =>
    runs.push({ outcome, message: String(messages.indexOf(story)) });

  function handle(delivery: Message): void {
    const received = toRecorded(delivery);
    const story = storyOf(received, messages);
    const { messageId } = received.properties;
    if (recording.hasInbox) {
      expect([...inbox], 'the IDs that the service would drop').not.toContain(messageId);
      inbox.add(messageId);
      const original = received.properties.headers?.['x-original-message-id'];
      if (typeof original === 'string') received.properties.messageId = original;
    }
    expectPublishedMessage(received, story);
    if (isFixed) {
      logRun('succeeded', story);
      channel.ack(delivery);
      return;
    }
    const foreign = recording.keepsHeaders ? foreignHeadersOf(delivery, story) : {};
    if (recording.failsBy === 'parking') {
      for (let attempt = 0; attempt < attempts; attempt += 1) logRun('failed', story);
      publish(story.letter, foreign);
      channel.ack(delivery);
      return;
    }
    // The framework counts its attempts in the message, so a message whose counter has not been reset gets only one more.
    const letters = [...(story.copies ?? []), story.letter];
    const position = letters.findLastIndex((letter) => hasStateOf(received, letter));
    const retry = attempts > 1 ? letters[story.copies ? Math.max(position, 0) + 1 : position + 1] : undefined;
    const skipped = retry && !story.copies ? attempts - 2 : 0;
    for (let attempt = 0; attempt <= skipped; attempt += 1) logRun('failed', story);
    if (retry) publish(beforeRejection(retry), foreign);
    if (retry && !story.copies) channel.ack(delivery);
    else channel.reject(delivery, false);
  }
  function receive(delivery: Message | null): void {
    try {
      if (delivery) handle(delivery);
    } catch (error) {
      faults.push(error);
    }
  }
  function receiveElsewhere(other: string, delivery: Message): void {
    runs.push({
      outcome: 'elsewhere',
      message: `${other} ${messages.indexOf(storyOf(toRecorded(delivery), messages))}`,
    });
  }
  async function poll(): Promise<never> {
    for (;;) {
      const delivery = await channel.get(queue);
      if (delivery) receive(delivery);
      else await sleep(POLL_INTERVAL);
    }
  }

  await declare(world, recording.topology);
  // Polling ends when the test closes the connection.
  if (recording.polls) poll().catch(() => undefined);
  else await channel.consume(queue, receive);
  for (const other of recording.alsoRead ?? [])
    await channel.consume(other, (delivery) => delivery && receiveElsewhere(other, delivery), { noAck: true });

  return {
    async send(...numbers) {
      for (const { published } of messages.filter((_, n) => numbers.includes(n))) publish(published);
      await channel.waitForConfirms();
    },
    runs: () => Promise.resolve([...runs]),
    faults,
    setFixed(value) {
      isFixed = value;
      return Promise.resolve();
    },
    // The framework's tools are not here, so it has to be enough that they would get the letter that they know.
    async recover() {
      const returned = toRecorded(await world.take(errorQueue));
      const story = storyOf(returned, messages);
      // A letter that was rejected has new entries of the broker, and one that we have retried has our header.
      const isNew = (name: string) =>
        recording.failsBy === 'rejecting'
          ? BROKER_HEADER.test(name) || name === 'x-ingestion-letter'
          : name === 'x-delivery-count';
      const comparable = (message: RecordedMessage) => ({
        body: bodyOf(message).toString('latin1'),
        properties: { ...message.properties, headers: headersOf(message, (name) => !isNew(name)) },
      });
      expect(comparable(returned), 'the letter that was given back').toEqual(comparable(story.letter));
      logRun('succeeded', story);
    },
  };
}

async function declare({ channel }: World, { exchanges, queues, bindings }: Topology): Promise<void> {
  for (const one of exchanges) await channel.assertExchange(one.name, one.type, { arguments: one.arguments });
  for (const one of queues) await channel.assertQueue(one.name, { arguments: one.arguments });
  for (const { source, destination, destination_type: type, routing_key: key, arguments: table } of bindings)
    await channel[type === 'queue' ? 'bindQueue' : 'bindExchange'](destination, source, key, table);
}

const headersOf = ({ properties }: RecordedMessage, isWanted: (name: string) => boolean) =>
  Object.fromEntries(Object.entries(properties.headers ?? {}).filter(([name]) => isWanted(name)));

/** The headers of a delivery that are neither the framework's nor the broker's. */
function foreignHeadersOf({ properties }: Message, { published, letter }: Story): object {
  const known = { ...published.properties.headers, ...letter.properties.headers };
  const entries = Object.entries<unknown>(properties.headers ?? {});
  return Object.fromEntries(entries.filter(([name]) => !(name in known) && !BROKER_HEADER.test(name)));
}

const wordsOf = (message: RecordedMessage) =>
  new Set(`${bodyOf(message).toString()} ${JSON.stringify(message.properties)}`.split(/[^\w-]+/));

/** A body can change on its way, so this looks for IDs and other words that only one of the messages has. */
function storyOf(received: RecordedMessage, stories: readonly Story[]): Story {
  const words = [...wordsOf(received)];
  const known = stories.map(({ published, letter }) => new Set([...wordsOf(published), ...wordsOf(letter)]));
  const unique = words.filter((word) => known.filter((ofStory) => ofStory.has(word)).length === 1);
  const scores = known.map((ofStory) => unique.filter((word) => ofStory.has(word)).length);
  const best = Math.max(...scores);
  return (
    (best > 0 && stories[scores.indexOf(best)]) ||
    expect.unreachable(`the service got a message that it does not know: ${JSON.stringify(received)}`)
  );
}

function hasStateOf(received: RecordedMessage, letter: RecordedMessage): boolean {
  const headers = Object.entries(headersOf(letter, (name) => !BROKER_HEADER.test(name)));
  return (
    bodyOf(received).equals(bodyOf(letter)) &&
    headers.every(([name, value]) => isDeepStrictEqual(received.properties.headers?.[name], value))
  );
}

/** Turns a letter into the message that the service has rejected. */
function beforeRejection(letter: RecordedMessage): RecordedMessage {
  type Death = { exchange: string; 'routing-keys': [string] };
  const [last, ...earlier] = letter.properties.headers?.['x-death'] as [Death, ...Death[]];
  const headers = earlier.length
    ? { ...letter.properties.headers, 'x-death': earlier }
    : headersOf(letter, (name) => !BROKER_HEADER.test(name));
  const route = { exchange: last.exchange, routingKey: last['routing-keys'][0] };
  return { ...letter, ...route, properties: { ...letter.properties, headers } };
}

/** A wrapper has other fields than its message, or begins with other bytes. */
function shapeOf(message: RecordedMessage): string {
  const text = bodyOf(message).toString('latin1');
  return Object.keys(fieldsOf(jsonIn(text))).join() || text.slice(0, 32);
}

/** Only what the framework itself changes when a message fails may differ from the published message. */
function expectPublishedMessage(received: RecordedMessage, { published, letter }: Story): void {
  const writesIntoBody = shapeOf(letter) === shapeOf(published) && !bodyOf(letter).equals(bodyOf(published));
  const contentOf = writesIntoBody ? shapeOf : (message: RecordedMessage) => bodyOf(message).toString('latin1');
  expect(contentOf(received), 'the body that the service got').toBe(contentOf(published));

  const isStable = (name: string) => {
    const [before, after] = [published, letter].map(({ properties }) => properties.headers?.[name]);
    return after === undefined || isDeepStrictEqual(before, after);
  };
  const properties = { ...published.properties, headers: headersOf(published, isStable) };
  expect({ headers: {}, ...received.properties }, 'the properties that the service got').toMatchObject(properties);
}
