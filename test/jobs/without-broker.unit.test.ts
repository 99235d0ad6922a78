import { expect, test } from 'vitest';
import { setUpConsumer } from '../../consumer/configuration.ts';
import * as api from '../../index.ts';

const { defineConfig, defineKind, Type } = api;
const job = { name: 'job', data: Type.Object({}), handle: () => undefined };
const kinds = [defineKind(job)];
const config = defineConfig({ broker: false, kinds });
const env = { DESTINATION_DATABASE_URL: 'postgres://127.0.0.1:1/app', RABBITMQ_URL: 'amqp://127.0.0.1:1' };

test.each(['false', 0, null, 'amqp://host'])('broker: %j is refused', (broker) => {
  expect(() => defineConfig({ kinds, broker: broker as never })).toThrow('broker must be true or false');
});

test.each([
  [
    /sources.shop: .*attached tables/,
    { sources: { shop: { url: '', tables: { items: { kind: api.copyOf(), deletes: 'keep' as const } } } } },
  ],
  [/sources.shop: .*outbox/, { sources: { shop: { url: '' } } }],
  [/kind "job": from needs RabbitMQ/, { kinds: [defineKind({ ...job, from: { queue: 'theirs' } })] }],
])('only a config without a broker is refused with %s', (error, more: api.ConfigDefinition) => {
  defineConfig({ kinds, ...more, broker: true });
  expect(() => defineConfig({ kinds, ...more, broker: false })).toThrow(error);
});

test.each([
  ['KAFKA_URL', 'kafka://127.0.0.1:1'],
  ['ATTEMPT_LOG_URL', 'mongodb://127.0.0.1:1/log'],
])('without a broker, %s=%s is refused', async (name, url) => {
  const [given, error] = [{ ...env, [name]: url }, new RegExp(`^${name} .* needs RabbitMQ`)];
  for (const start of [api.startConsumer, api.startWeb])
    await expect(start(config, { env: { ...env, [`INGESTION_${name}`]: url } })).rejects.toThrow(error);
  for (const run of [api.migrate, api.start]) await expect(run(given, config)).rejects.toThrow(error);
});

test('programs that need the broker say so', async () => {
  await expect(api.runKafkaRelay(env, config)).rejects.toThrow('Kafka relay needs RabbitMQ');
  await expect(api.republish(env, config, { table: 'items' })).rejects.toThrow('republish needs RabbitMQ');
  await expect(api.runSource(env, config)).rejects.toThrow('source needs RabbitMQ');
  for (const run of [api.importQueue, api.previewImport])
    await expect(run(env, config, { queue: 'theirs', kind: 'job', as: 'dead' })).rejects.toThrow(
      'import-queue needs RabbitMQ',
    );
  for (const url of ['', undefined]) expect(() => api.createPublisher(url as never)).toThrow('broker: false');
});

test('without a broker, the attempt log defaults to the destination', () => {
  const logOf = (more: object) => setUpConsumer({ ...env, ...more }, config.kinds).configuration.attemptLogUrl;
  expect(logOf({})).toBe(env.DESTINATION_DATABASE_URL);
  expect(logOf({ ATTEMPT_LOG_URL: 'postgres://host/log' })).toBe('postgres://host/log');
});
