import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { freePort } from '../local/services/ports.ts';
import { openConnection } from '../rabbitmq/connection.ts';
import { declareTopology, offersDelayedExchange } from '../rabbitmq/declare.ts';
import { consumerTopology } from '../rabbitmq/topology.ts';
import { callManagement } from '../test/harness/management.ts';
import { recordingLogger } from '../test/harness/recording-logger.ts';
import { createSourceUser, createVhost, eachBroker, publishByHand, withChannel } from '../test/harness/vhosts.ts';
import { complaints, messagesOf } from './complaints.fixture.ts';

const USER = 'doctor-test';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    let vhost: Awaited<ReturnType<typeof createVhost>>;
    let env: Record<string, string>;
    const manage = (path: string, method = 'GET', body?: object) =>
      callManagement(broker?.managementUrl ?? '', path, method, body);
    const explain = async (more: Record<string, string> = {}) =>
      messagesOf(await complaints({ ...env, ...more }, 'RabbitMQ'));
    const declare = async () => {
      const connection = await openConnection(vhost.url, { heartbeat: 10, prefix: '', name: 'test' });
      const delayedExchange = await offersDelayedExchange({ url: vhost.url, heartbeat: 10, prefix: '' });
      const topology = consumerTopology(connection, { ttlDelays: [10_000], delayedExchange });
      await declareTopology(connection, topology, recordingLogger().logger);
      await connection.close();
    };

    beforeEach(async () => {
      if (!broker) throw new Error('skipped above');
      vhost = await createVhost(broker);
      env = { RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl };
    });
    afterEach(() => vhost.delete());

    test('a new virtual host stays as it is', async () => {
      const namesOf = async (what: string) =>
        ((await manage(`/${what}/${vhost.name}`)) as { name: string }[]).map(({ name }) => name).sort();
      const before = await namesOf('exchanges');
      expect(await explain()).toBe('');
      expect(await namesOf('exchanges')).toEqual(before);
      expect(await namesOf('queues')).toEqual([]);
    });

    test.each(['new', 'used'])('in a %s virtual host, a user without permissions gets the commands', async (state) => {
      if (state === 'used') await declare();
      await manage(`/users/${USER}`, 'PUT', { password: 'a-password', tags: '' });
      const url = new URL(vhost.url);
      [url.username, url.password] = [USER, 'a-password'];
      const asUser = {
        RABBITMQ_URL: url.toString(),
        RABBITMQ_MANAGEMENT_URL: new URL(broker?.managementUrl ?? '').origin,
      };
      expect(await explain(asUser)).toContain(`rabbitmqctl set_permissions -p ${vhost.name} ${USER} ".*" ".*" ".*"`);

      const allow = (permissions: object) => manage(`/permissions/${vhost.name}/${USER}`, 'PUT', permissions);
      await allow({ configure: '', write: '.*', read: '.*' });
      expect(await explain(asUser)).toMatch(
        /lacks permissions \(configure exchange orders, configure .*\): run rabbitmqctl/,
      );
      await allow({ configure: '.*', write: '.*', read: '^(?!primary_queue)' });
      expect(await explain(asUser)).toContain('lacks permissions (read queue primary_queue)');
      await allow({ configure: '.*', write: '.*', read: '.*' });
      const tags = await explain(asUser);
      expect(tags).toContain(`run rabbitmqctl set_user_tags ${USER} monitoring`);
      expect(tags).not.toContain('permissions');
      await manage(`/users/${USER}`, 'PUT', { password: 'a-password', tags: 'monitoring' });
      expect(await explain(asUser)).toBe('');
      await manage(`/users/${USER}`, 'DELETE');
    });

    test.each(['new', 'used'])('in a %s virtual host, a source only needs the permission to publish', async (state) => {
      if (!broker) throw new Error('skipped above');
      if (state === 'used') await declare();
      // A source has no settings for the destination.
      const source = { DESTINATION_DATABASE_URL: '', ATTEMPT_LOG_URL: '' };
      expect(await explain({ ...source, RABBITMQ_URL: await createSourceUser(broker, vhost.url) })).toBe('');
      const forbidden = await createSourceUser(broker, vhost.url, '^$');
      expect(await explain({ ...source, RABBITMQ_URL: forbidden })).toContain('lacks permissions');
    });

    test('a wrong password, a missing virtual host and a missing management API each have a separate remedy', async () => {
      const url = new URL(vhost.url);
      url.password = 'wrong';
      expect(await explain({ RABBITMQ_URL: url.toString() })).toContain('correct user and password in RABBITMQ_URL');
      expect(await explain({ RABBITMQ_URL: vhost.url.replace(vhost.name, 'nowhere') })).toContain(
        'rabbitmqctl add_vhost nowhere',
      );
      const port = await freePort();
      const found = await complaints({ ...env, RABBITMQ_MANAGEMENT_URL: `http://127.0.0.1:${port}` }, 'RabbitMQ');
      expect(found).toMatchObject([
        { status: 'warning', message: expect.stringContaining(`nothing listens on 127.0.0.1:${port}`) as string },
        { status: 'skipped', message: expect.stringContaining('policies of RabbitMQ cannot be checked') as string },
      ]);
    });

    test('a queue with other arguments, and one that no consumer reads, are reported', async () => {
      await withChannel(vhost.url, (channel) => channel.assertQueue('primary_queue', { durable: true }));
      await publishByHand(vhost.url, 'primary_queue', 'a message', {});
      const said = await explain();
      expect(said).toMatch(/queue primary_queue exists with other arguments.*The difference: inequivalent arg/);
      expect(said).toMatch(/deliveries wait in primary_queue \(1\): start one with order-ingestion consumer/);
    });

    test('an exchange that another program has declared like ours is reported before the first start', async () => {
      await withChannel(vhost.url, (channel) => channel.assertExchange('dlq', 'fanout', { durable: true }));
      expect(await explain()).toMatch(/these names exist: exchange dlq\. .*set RABBITMQ_PREFIX/);
      expect(await explain({ RABBITMQ_PREFIX: 'ingestion.' })).toBe('');
    });

    test('handlers that take longer than the broker waits are reported, unless the queue allows it', async () => {
      await declare();
      const major = Number(broker?.version.split('.')[0]);
      const said = await explain({ HANDLER_TIMEOUT: '1h' });
      if (major < 4) expect(said).toContain('make sure that rabbitmq.conf sets at least');
      else expect(said).toBe('');
    });

    test('a retry transport and a number of members that the broker cannot offer are problems', async () => {
      const found = await complaints({ ...env, QUEUE_MEMBERS: '3', RETRY_TRANSPORT: 'plugin' }, 'RabbitMQ');
      const said = messagesOf(found.filter(({ status }) => status === 'problem'));
      expect(said).toContain('the cluster has 1 of 3 nodes');
      if (broker?.hasDelayedExchange === false) expect(said).toContain('set RETRY_TRANSPORT to ttl or auto');
    });
  });
}
