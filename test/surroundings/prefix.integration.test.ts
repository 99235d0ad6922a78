import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { complaints, messagesOf } from '../../doctor/complaints.fixture.ts';
import { createPublisher, defineConfig, defineKind, startConsumer, startWeb, Type } from '../../index.ts';
import { createDestination, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { callManagement } from '../harness/management.ts';
import { OPEN_DESK, PASSWORD } from '../harness/secret.ts';
import { call } from '../harness/system.ts';
import { createVhost, installedBroker, messagesIn, withChannel } from '../harness/vhosts.ts';

const PREFIX = 'shop.';

/** Creates a virtual host in which another program has taken our names, and a user who may only use those with the prefix. */
async function setUp() {
  const broker = installedBroker();
  const manage = (path: string, method?: string, body?: object) =>
    callManagement(broker.managementUrl, path, method, body);
  const [vhost, database] = await Promise.all([createVhost(broker), createDestination()]);
  const url = new URL(vhost.url);
  url.username = `prefix-${randomUUID()}`;
  await manage(`/users/${url.username}`, 'PUT', { password: PASSWORD, tags: 'monitoring' });
  onTestFinished(async () => {
    await Promise.all([manage(`/users/${url.username}`, 'DELETE'), vhost.delete(), database.drop()]);
  });
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('primary_queue');
    for (const [name, type] of Object.entries({ orders: 'fanout', dlq: 'topic', retries: 'fanout' })) {
      await channel.assertExchange(name, type);
      await channel.bindQueue('primary_queue', name, '#');
    }
  });
  const allow = (write: string) =>
    manage(`/permissions/${vhost.name}/${url.username}`, 'PUT', { configure: '^shop[.]', write, read: '^shop[.]' });
  const env = {
    ...{ RABBITMQ_URL: url.toString(), RABBITMQ_MANAGEMENT_URL: new URL(broker.managementUrl).origin },
    ...{ DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url },
    ...OPEN_DESK,
    ...{ WEB_HTTP_PORT: '0', RABBITMQ_PREFIX: PREFIX },
  };
  return { vhost, env, allow };
}

test('with a prefix, the system shares a virtual host in which its names are taken, and refuses processes with another one', async () => {
  const { vhost, env, allow } = await setUp();
  let isBroken = true;
  const kind = {
    data: Type.Object({}),
    retries: { attempts: 2, delays: ['50ms'] },
    handle: () => (isBroken ? Promise.reject(new Error('broken')) : Promise.resolve()),
  };
  const kinds = [defineKind({ ...kind, name: 'first' }), defineKind({ ...kind, name: 'second' })];
  const config = defineConfig({ kinds });
  const doctor = async (more: Record<string, string>, subject = 'RabbitMQ') =>
    messagesOf(await complaints({ ...env, ...more }, subject, config.kinds));

  expect(await doctor({ RABBITMQ_URL: vhost.url, RABBITMQ_PREFIX: '' })).toMatch(
    /exchange orders exists with other arguments.*set RABBITMQ_PREFIX/,
  );
  await allow('^shop[.]');
  expect(await doctor({})).toContain(`'^shop[.]' '^(shop[.]|amq[.]default$)' '^shop[.]'`);
  await allow('^(shop[.]|amq[.]default$)');

  const options = { env, logger: pino({ level: 'silent' }) };
  const consumer = await startConsumer(config, options);
  onTestFinished(() => consumer.stop());
  const web = await startWeb(config, options);
  onTestFinished(() => web.stop());
  const publisher = createPublisher(env.RABBITMQ_URL, { prefix: PREFIX });
  onTestFinished(() => publisher.close());
  const haveBecome = (row: object) =>
    eventually(async () => {
      const rows = await queryOnce(env.DESTINATION_DATABASE_URL, 'select state, attempt from ingestion.messages');
      expect(rows).toEqual([row, row]);
    });

  for (const { name } of kinds) await publisher.send(name, {}, { key: '1' });
  await haveBecome({ state: 'dead', attempt: 2 });
  await eventually(async () => {
    expect((await call(web, 'GET', '/v0/balance')).body).toMatchObject({
      queues: { primary_queue: 0, in_hand: 0, dlq_queue: 2 },
    });
  });
  isBroken = false;
  const { token } = await logIn(web);
  await call(web, 'POST', '/v0/dead-letters/redrive', { selection: { filter: {} } }, token);
  await haveBecome({ state: 'stored', attempt: 1 });
  expect(await messagesIn(vhost.url, 'shop.dlq_queue')).toBe(2);
  expect(await messagesIn(vhost.url, 'primary_queue')).toBe(0);
  expect(await doctor({})).toBe('');
  await Promise.all([consumer.stop(), web.stop()]);

  const other = { RABBITMQ_URL: vhost.url, RABBITMQ_PREFIX: 'new.' };
  const refusal = /has RABBITMQ_PREFIX=new\., but .* RABBITMQ_PREVIOUS_PREFIX=shop\./;
  await expect(startConsumer(config, { ...options, env: { ...env, ...other } })).rejects.toThrow(refusal);
  await expect(startWeb(config, { ...options, env: { ...env, ...other } })).rejects.toThrow(refusal);
  expect(await doctor(other, 'destination database')).toMatch(refusal);
  const moved = await startWeb(config, { ...options, env: { ...env, ...other, RABBITMQ_PREVIOUS_PREFIX: PREFIX } });
  await moved.stop();
  await expect(startConsumer(config, options)).rejects.toThrow('is used with RABBITMQ_PREFIX=new.');
});
