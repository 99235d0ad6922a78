// A real service fails on some messages while the desk samples its traffic.
import { randomUUID } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import type { ConsumeMessage, Options } from 'amqplib';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createToken } from '../../apis/web/access/tokens.ts';
import type { Explanation } from '../../apis/web/desk/explanation.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { explainLetters } from '../../cli/desk/explain.ts';
import { deadLettersOf, startWeb } from '../../index.ts';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { isSampleQueue } from '../../rabbitmq/sample-queue.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { PASSWORD } from '../../test/harness/secret.ts';
import { createVhost, eachBroker } from '../../test/harness/vhosts.ts';
import { seededRandom } from '../explain/order-lines.fixture.ts';
import { readPlan } from '../plan/read.ts';
import { startSystem } from '../system.fixture.ts';
import { SAMPLE_LIMITS } from './limits.ts';

const PATH = '/v0/dead-letters/explanation/sample';
const DEAD_LETTERS = 'billing.dlq';
const random = seededRandom(1);

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a sample`, () => {
    let system: Awaited<ReturnType<typeof startSystem>>;
    let vhost: string;
    const manage = (path: string, method?: string, body?: object) =>
      callManagement(broker?.managementUrl ?? '', path, method, body);
    const deleteAfterTest = (path: string) =>
      onTestFinished(async () => {
        await manage(path, 'DELETE');
      });

    beforeAll(async () => {
      if (!broker) throw new Error('skipped above');
      system = await startSystem(broker, {
        hasOwnQueues: false,
        teams: {
          billing: { queues: ['billing*'], operators: ['billing-devs'] },
          mail: { queues: ['mail*'], operators: ['mail-devs'] },
        },
        kinds: [
          deadLettersOf(DEAD_LETTERS, { watch: '0s', hide: ['plan'] }),
          deadLettersOf('long.dlq', { retries: { attempts: 2, delays: ['1h'] } }),
        ],
        prepare: () => Promise.resolve({ DESK_READING: 'private' }),
      });
      vhost = new URL(system.env.RABBITMQ_URL).pathname.slice(1);
      await system.channel.assertExchange('graves', 'fanout');
      await system.channel.bindQueue(DEAD_LETTERS, 'graves', '');
    });
    afterAll(() => system.stop());

    const boundSamples = async (exchange: string) =>
      ((await manage(`/exchanges/${vhost}/${exchange}/bindings/source`)) as { destination: string }[])
        .map(({ destination }) => destination)
        .filter(isSampleQueue);
    const untilSamples = (exchange: string, count: number) =>
      eventually(async () => expect(await boundSamples(exchange)).toHaveLength(count));

    /** Starts a service whose queue is bound to an exchange of the same name. It rejects refunds, and has rejected one when this resolves. */
    async function startShop(queue: string, exchange: Options.AssertExchange = {}) {
      const { channel } = system;
      await channel.assertExchange(queue, 'topic', exchange);
      await channel.assertQueue(queue, { deadLetterExchange: 'graves' });
      await channel.bindQueue(queue, queue, 'order.*');
      const shop = {
        sent: 0,
        refunds: 0,
        delivered: [] as string[],
        onRefund: (delivery: ConsumeMessage) => channel.reject(delivery, false),
        /** Only the hidden field tells the refunds apart as well as their key does. Rejects if the broker declines a message. */
        async publish(count: number, options: Options.Publish = {}) {
          for (let n = 0; n < count; n += 1) {
            const isRefund = shop.sent === 0 || random() < 0.2;
            const body = { plan: isRefund ? 'secret-gold' : 'secret-iron', amount: Math.floor(random() * 50) };
            const properties = { messageId: randomUUID(), appId: 'shop', contentEncoding: 'gzip', ...options };
            channel.publish(
              queue,
              isRefund ? 'order.refunded' : 'order.paid',
              gzipSync(JSON.stringify(body)),
              properties,
            );
            shop.sent += 1;
            shop.refunds += Number(isRefund);
          }
          await channel.waitForConfirms();
        },
        untilDead: () =>
          eventually(async () =>
            expect(await system.get(`/v0/queue?name=${queue}`)).toMatchObject({ dead: shop.refunds }),
          ),
      };
      await channel.consume(queue, (delivery) => {
        if (!delivery) return;
        shop.delivered.push(String(delivery.properties.messageId));
        if (delivery.fields.routingKey === 'order.refunded') shop.onRefund(delivery);
        else channel.ack(delivery);
      });
      await shop.publish(1);
      await shop.untilDead();
      return shop;
    }

    /** Samples while `during` runs, and then ends the sample by removing a spare binding. */
    async function sampleWhile(queue: string, during: () => Promise<unknown>): Promise<Explanation> {
      await system.channel.bindQueue(queue, queue, 'spare');
      const answer = system.post(PATH, { queue, seconds: 60 });
      await untilSamples(queue, 2);
      await during();
      await system.channel.unbindQueue(queue, queue, 'spare');
      return (await answer) as Explanation;
    }

    async function setPolicy(definition: object): Promise<void> {
      await manage(`/policies/${vhost}/all`, 'PUT', { pattern: '.*', definition, 'apply-to': 'queues' });
      deleteAfterTest(`/policies/${vhost}/all`);
    }

    async function tokenOf(role: 'viewer' | 'operator', teams: string[] | null) {
      const wanted = { name: `t${randomUUID()}`, role, teams, expiresAt: new Date(Date.now() + 3_600_000) };
      return createToken(system.pool, wanted, 'test');
    }

    async function ask(token: string, body: object, { url = system.url, signal = null as AbortSignal | null } = {}) {
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
      const response = await fetch(url + PATH, { method: 'POST', headers, body: JSON.stringify(body), signal });
      return { status: response.status, text: await response.text() };
    }

    const explain = async (options: Parameters<typeof explainLetters>[1]) =>
      (await runAction(system.url, (terminal) => explainLetters(terminal, options), false, system.env)).text;

    test('a sample finds the cause without a hidden field, and the service gets each message once', async () => {
      const shop = await startShop('billing');
      await shop.publish(300);
      await shop.untilDead();
      expect(await explain({ queue: 'billing' })).toContain('dead-letters explain --queue billing --sample 30s');

      const found = await sampleWhile('billing', () => shop.publish(400).then(shop.untilDead));
      expect(found).toMatchObject({ sample: { ended_by: 'bindings' }, suggests_sample: false });
      expect(found.compared_with).toContain('sample');
      expect(found.groups).toMatchObject([{ where: ['key=order.refunded'], basis: 'sample' }]);
      expect(JSON.stringify(found)).not.toMatch(/secret|plan/);
      await eventually(() => expect(shop.delivered).toHaveLength(shop.sent));
      expect(new Set(shop.delivered).size).toBe(shop.sent);
      await untilSamples('billing', 0);
      const audit = await system.pool.query(`select detail, queues from ingestion.audit where action = 'sample'`);
      expect(audit.rows).toEqual([{ detail: { seconds: 60 }, queues: ['billing'] }]);
    });

    test('retrying letters are explained and charted, and the suggested command takes them', async () => {
      const { channel } = system;
      const queue = 'billing.held';
      await channel.assertExchange(queue, 'topic');
      await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'long.dlq' });
      for (const key of ['order.*', 'spare']) await channel.bindQueue(queue, queue, key);
      await channel.consume(queue, (delivery) => {
        if (delivery?.fields.routingKey === 'order.refunded') channel.reject(delivery, false);
        else if (delivery) channel.ack(delivery);
      });
      async function publishUntil(retrying: number) {
        for (let n = 0; n < 200; n += 1)
          channel.publish(queue, n % 4 === 0 ? 'order.refunded' : 'order.paid', Buffer.from('{}'), {
            messageId: randomUUID(),
          });
        await eventually(async () => expect(await system.get(`/v0/queue?name=${queue}`)).toMatchObject({ retrying }));
      }
      await publishUntil(50);
      const printing = explain({ queue, sample: 60_000 });
      await untilSamples(queue, 2);
      await publishUntil(100);
      await channel.unbindQueue(queue, queue, 'spare');
      const text = await printing;
      expect(text).toMatch(/^0 dead and 100 retrying letters, compared with .*a sample of \d+ live messages/);
      expect(text).toContain(`redrive --queue ${queue} --state dead,retrying --where key=order.refunded`);
      expect(await explain({ queue, state: 'dead' })).toBe('No dead letter matches.\n');
      const { bars } = (await system.get(`/v0/queue/deaths?name=${queue}`)) as { bars: { retrying: number }[] };
      expect(bars.reduce((sum, { retrying }) => sum + retrying, 0)).toBe(100);
    });

    test('the headers that a service adds when it parks a message are not a cause', async () => {
      const shop = await startShop('billing.parked');
      shop.onRefund = (delivery) => {
        const headers = { 'x-error': 'boom', 'x-original-queue': 'billing.parked', worker: 'one' };
        system.channel.sendToQueue(DEAD_LETTERS, delivery.content, {
          headers,
          contentEncoding: 'gzip',
          appId: 'billing',
        });
        system.channel.ack(delivery);
      };
      const found = await sampleWhile('billing.parked', () => shop.publish(400).then(shop.untilDead));
      expect([found.compared_with.includes('sample'), found.groups]).toEqual([true, []]);
    });

    test('under a policy for all queues, a flooded sample neither declines a message nor creates a dead letter', async () => {
      const { channel } = system;
      const shop = await startShop('billing.flooded');
      shop.onRefund = (delivery) => channel.ack(delivery);
      await channel.assertExchange('strays', 'fanout');
      await channel.assertQueue('strays');
      await channel.bindQueue('strays', 'strays', '');
      await setPolicy({ 'dead-letter-exchange': 'strays', overflow: 'reject-publish-dlx' });
      const limit = { pattern: 'sample', definition: { 'max-length': 1 }, 'apply-to': 'queues' };
      await manage(`/operator-policies/${vhost}/short`, 'PUT', limit);
      deleteAfterTest(`/operator-policies/${vhost}/short`);
      // The sample only reads once its audit entry is written, so this lock makes its queue overflow.
      const client = await system.pool.connect();
      await client.query('begin; lock table ingestion.audit');
      const found = await sampleWhile('billing.flooded', async () => {
        await shop.publish(100);
        await shop.publish(100, { expiration: '60000' });
        await client.query('rollback');
        client.release();
      });
      expect(found.sample?.messages).toBeLessThan(2);
      expect((await channel.checkQueue('strays')).messageCount).toBe(0);
      await eventually(() => expect(shop.delivered).toHaveLength(shop.sent));
    });

    test('a sample ends at its limit', async () => {
      const shop = await startShop('billing.busy');
      shop.onRefund = (delivery) => system.channel.ack(delivery);
      let found: Record<string, unknown> | undefined;
      const answer = system.post(PATH, { queue: 'billing.busy', seconds: 60 }).then((one) => (found = one));
      await untilSamples('billing.busy', 1);
      await eventually(() => shop.publish(900).then(() => expect(found).toBeDefined()));
      expect(await answer).toMatchObject({ sample: { messages: SAMPLE_LIMITS.messages, ended_by: 'limit' } });
    });

    test('a redrive during a sample uses the original exchange, and is not counted as live traffic', async () => {
      const shop = await startShop('billing.fixed');
      shop.onRefund = (delivery) => system.channel.ack(delivery);
      const found = await sampleWhile('billing.fixed', async () => {
        expect(JSON.stringify(await readPlan(system.env))).not.toContain('.sample.');
        await system.post('/v0/dead-letters/redrive', { selection: { filter: { queue: 'billing.fixed' } } });
        await eventually(() => expect(shop.delivered).toHaveLength(2));
      });
      expect(found.sample?.messages).toBe(0);
      expect(JSON.stringify(await manage(`/exchanges/${vhost}`))).not.toContain('billing.fixed.ingestion-redrive');
    });

    test('the command says if no message came, and refuses a long sample at once', async () => {
      await startShop('billing.quiet');
      expect(await explain({ queue: 'billing.quiet', sample: 1_000 })).toContain('No message came in 1s');
      await expect(explain({ queue: 'billing.quiet', sample: 3_600_000 })).rejects.toThrow('between 1s and 120s');
    });

    test('a sample that could do harm is refused with its reason', async () => {
      const reasonFor = async (queue: string) => (await system.post(PATH, { queue, seconds: 1 })).message;
      await startShop('billing.alternate', { alternateExchange: 'elsewhere' });
      expect(await reasonFor('billing.alternate')).toContain('has the alternate exchange elsewhere');
      await startShop('billing.direct');
      await system.channel.unbindQueue('billing.direct', 'billing.direct', 'order.*');
      expect(await reasonFor('billing.direct')).toContain('only gets messages through the default exchange');
    });

    test('a sample ends when its client leaves, and a second one of its queue is refused meanwhile', async () => {
      await startShop('billing.left');
      const [token, leaving] = [await tokenOf('operator', null), new AbortController()];
      const body = { queue: 'billing.left', seconds: 120 };
      const asking = ask(token, body, { signal: leaving.signal }).catch(() => 'left');
      await untilSamples('billing.left', 1);
      expect((await ask(token, body)).text).toContain('one is being taken');
      leaving.abort();
      expect(await asking).toBe('left');
      await untilSamples('billing.left', 0);
    });

    test('a team samples only its own queues, and only as an operator', async () => {
      await startShop('mail');
      const [own, viewer] = [await tokenOf('operator', ['mail']), await tokenOf('viewer', ['mail'])];
      const answerFor = async (queue: string) => {
        const { status, text } = await ask(await tokenOf('operator', ['billing']), { queue, seconds: 1 });
        return [status, text.replace(queue, '')];
      };
      expect(await answerFor('mail')).toEqual(await answerFor('billing.missing'));
      expect((await answerFor('mail'))[0]).toBe(404);
      expect((await ask(viewer, { queue: 'mail', seconds: 1 })).status).toBe(403);
      expect((await ask(own, { queue: 'mail', seconds: 1 })).status).toBe(200);
    });

    test("a sample needs exactly the plan's permission, and ends when its web process stops", async () => {
      await startShop('billing.guarded');
      const url = Object.assign(new URL(system.env.RABBITMQ_URL), { username: `desk-${randomUUID()}` });
      await manage(`/users/${url.username}`, 'PUT', { password: PASSWORD, tags: 'monitoring' });
      deleteAfterTest(`/users/${url.username}`);
      const { permissions } = await readPlan(system.env);
      const allow = (read: string) => manage(`/permissions/${vhost}/${url.username}`, 'PUT', { ...permissions, read });
      await allow(permissions.read);
      const web = await startWeb(system.config, { env: { ...system.env, RABBITMQ_URL: url.href }, logger: silent });
      onTestFinished(() => web.stop());
      const [token, body] = [await tokenOf('operator', null), { queue: 'billing.guarded', seconds: 120 }];
      expect((await ask(token, body, web)).text).toContain('lacks the permission to read exchange billing.guarded');

      await allow(permissions.read_to_sample);
      const asking = ask(token, body, web);
      await untilSamples('billing.guarded', 1);
      await web.stop();
      expect((await asking).text).toContain('the web process is stopping');
      await untilSamples('billing.guarded', 0);
    });

    test('a queue of another virtual host is sampled there, with the arguments of its binding', async () => {
      if (!broker) throw new Error('skipped above');
      const other = await createVhost(broker);
      onTestFinished(async () => {
        await other.delete();
      });
      const connection = await openConnection(other.url, { heartbeat: 60, prefix: '', name: 'test', isForeign: true });
      onTestFinished(connection.close);
      const channel = await connection.model.createConfirmChannel();
      await channel.assertQueue('mail.dlq');
      await channel.assertQueue('mail', { deadLetterExchange: '', deadLetterRoutingKey: 'mail.dlq' });
      await channel.bindQueue('mail', 'amq.headers', '', { tenant: 'acme' });
      await channel.consume('mail', (delivery) => delivery && channel.reject(delivery, false));
      const kinds = [deadLettersOf('letters', { patterns: ['mail.dlq'], virtualHosts: [other.name] })];
      const desk = await startSystem(broker, { hasOwnQueues: false, kinds });
      onTestFinished(desk.stop);
      const publish = (tenant: string) =>
        channel.publish('amq.headers', '', Buffer.from('{}'), { headers: { tenant } });
      const queue = `mail@${other.name}`;
      publish('acme');
      await eventually(async () => expect(await desk.get(`/v0/queue?name=${queue}`)).toMatchObject({ dead: 1 }));

      const answer = desk.post(PATH, { queue, seconds: 3 });
      await eventually(async () =>
        expect(await manage(`/exchanges/${other.name}/amq.headers/bindings/source`)).toHaveLength(2),
      );
      for (const tenant of ['acme', 'globex', 'acme']) publish(tenant);
      expect(await answer).toMatchObject({ sample: { messages: 2, ended_by: 'time' } });
    });
  });
}
