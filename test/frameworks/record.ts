// Writes the recording of a real service.
import { writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import type { GetMessage } from 'amqplib';
import { format, resolveConfig } from 'prettier';
import { expect } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { prepareService } from './real-driver.ts';
import type { RealService } from './real-services.ts';
import { type Recording, RECORDINGS, type Topology, toRecorded } from './recording.ts';
import type { World } from './world.ts';

const PROBE = 'x-unknown-header';
/** Java keeps two frames of each exception. Symfony keeps none, with either of its serializers. */
const STACK_TRACES = [
  [/((?:\tat .*\n){2})(?:\tat .*\n)+/g, '$1'],
  [/(?<=\\0trace\\";)a:.*?(?=s:\d+:\\"\\0Symfony)/gs, 'a:0:{}'],
  [/(?<=\\0traceAsString\\";)s:.*?\{main\}/gs, 's:9:\\"#0 {main}'],
  [/(?<="trace":)\[.*?\](?=,"trace_as_string")/g, '[]'],
  [/(?<="trace_as_string":").*?\{main\}/g, '#0 {main}'],
] as const;

export async function record(world: World, real: RealService): Promise<void> {
  const { channel } = world;
  const { queue, errorQueue, attempts = 1 } = real.expected;
  const service = await prepareService(world, real);
  // We take the messages before the worker starts, and publish them again one at a time, so that we know which letter belongs to which.
  await service.send(0, 1, 2);
  const published = [await world.take(queue), await world.take(queue), await world.take(queue)] as const;
  for (const { name } of await world.list('queues')) await channel.purgeQueue(name);
  service.start();

  let runs = 0;
  async function lettersOf({ fields, content, properties }: GetMessage, more = {}) {
    const headers = { ...properties.headers, ...more };
    channel.publish(fields.exchange, fields.routingKey, content, { ...properties, headers });
    runs += attempts;
    await eventually(async () =>
      expect((await service.runs()).filter(({ outcome }) => outcome === 'failed')).toHaveLength(runs),
    );
    const copies = [];
    while (copies.length < (real.expected.rejectsEachAttempt ? attempts - 1 : 0))
      copies.push(toRecorded(await world.take(errorQueue)));
    return { ...(copies.length > 0 && { copies }), letter: toRecorded(await world.take(errorQueue)) };
  }
  const messages = [];
  for (const message of published) messages.push({ published: toRecorded(message), ...(await lettersOf(message)) });
  const probed = await lettersOf(published[0], { [PROBE]: 'kept' });

  const topology = await readTopology(world);
  const alsoRead = [];
  for (const { name } of topology.queues)
    if (name !== queue && (await channel.checkQueue(name)).consumerCount > 0) alsoRead.push(name);
  const recording: Recording = {
    ...real.expected,
    source: `recorded from ${real.version} on RabbitMQ ${world.broker.version}`,
    keepsHeaders: probed.letter.properties.headers?.[PROBE] !== undefined,
    ...(real.polls && { polls: true }),
    ...(alsoRead.length > 0 && { alsoRead }),
    topology,
    messages,
  };
  const filepath = join(RECORDINGS, `${real.file}.json`);
  const text = JSON.stringify(recording, (_, value: unknown) =>
    typeof value === 'string' ? tidy(value, service.folders) : value,
  );
  await writeFile(filepath, await format(text, { ...(await resolveConfig(filepath)), filepath }));
}

async function readTopology({ list }: World): Promise<Topology> {
  const [exchanges, queues, bindings] = await Promise.all([list('exchanges'), list('queues'), list('bindings')]);
  return {
    exchanges: exchanges
      .filter(({ name }) => name !== '' && !name.startsWith('amq.'))
      .map((one) => ({ name: one.name, type: one.type, arguments: one.arguments })),
    queues: queues.map((one) => ({ name: one.name, arguments: one.arguments })),
    bindings: bindings
      .filter(({ source }) => source !== '')
      .map(({ source, destination, destination_type, routing_key, arguments: table }) => ({
        ...{ source, destination, destination_type, routing_key },
        arguments: table,
      })),
  };
}

/** Shortens stack traces, and replaces the name and the folders of this machine. */
function tidy(text: string, folders: readonly string[]): string {
  let tidied = text.replaceAll(`@${hostname()}`, '@host');
  for (const folder of folders)
    tidied = tidied.replaceAll(folder, '/app').replaceAll(folder.replaceAll('/', '\\/'), '\\/app');
  for (const [pattern, replacement] of STACK_TRACES) tidied = tidied.replaceAll(pattern, replacement);
  // PHP's serializer writes the length of each string.
  return tidied.replaceAll(/s:\d+:\\"(\/app[^"\\]*)\\"/g, (_, path: string) => `s:${path.length}:\\"${path}\\"`);
}
