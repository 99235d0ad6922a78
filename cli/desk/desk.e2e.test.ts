import { expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { conditionOfAction } from '../../db/destination/dead-letters/taken.ts';
import { deadLettersOf, defineConfig, startConsumer, startWeb } from '../../index.ts';
import { freePort } from '../../local/services/ports.ts';
import { DESK_KIND } from '../../messages/virtual-hosts.ts';
import { startService } from '../../desk/service.fixture.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { SETTINGS } from './settings.ts';
import { broker, desk, openChannel, openVhost, openWorld, run, startDesk } from './desk.fixture.ts';
import { retryNow } from '../api-client/messages.ts';
import { runAction } from '../api-client/terminal.fixture.ts';

test('the printed policies stop the losses, keep the existing limits, and treat names as text', async () => {
  const vhost = await openVhost();
  const channel = await openChannel(vhost.url);
  const names = ['limited', `it's $(echo a) "b" .*|(`, '\u001b[31mré\u202ed'];
  for (const name of names) await channel.assertQueue(name);
  const setPolicy = (name: string, policy: object) =>
    callManagement(broker.managementUrl, `/policies/${vhost.name}/${name}`, 'PUT', policy);
  await setPolicy('limit', { pattern: '^limited$', priority: 5, definition: { 'max-length': 1 } });

  const printed = await desk({ RABBITMQ_URL: vhost.url });
  expect(printed).not.toMatch(/[^\P{C}\n]/u);
  await channel.assertQueue('dead-letters');
  for (const command of printed.match(/(?<=^ {2}rabbitmqctl set_policy ).*/gm) ?? []) {
    const words = (await run('bash', ['-c', `printf '%s\\0' ${command}`])).stdout.split('\0');
    const [, , priority = '', name = '', pattern, definition = ''] = words;
    await setPolicy(name, {
      pattern,
      'apply-to': 'queues',
      priority: Number(priority.split('=')[1]),
      definition: JSON.parse(definition) as object,
    });
  }
  const { consumerTag } = await channel.consume('limited', () => undefined);
  expect(JSON.parse(await desk({ RABBITMQ_URL: vhost.url }, '--json'))).toMatchObject({
    dead_letter_queues: [{ queue: 'dead-letters', from: names.toSorted(), obstacle: null }],
    losing: [],
  });
  await channel.cancel(consumerTag);

  // The first message of the limited queue overflows.
  for (const name of ['limited', ...names]) channel.sendToQueue(name, Buffer.from('a'));
  await channel.waitForConfirms();
  for (const name of names) channel.reject((await channel.get(name)) || expect.unreachable(`${name} is empty`), false);
  await eventually(async () => expect((await channel.checkQueue('dead-letters')).messageCount).toBe(4));
  expect((await channel.checkQueue('limited')).messageCount).toBe(0);
});

test('bad settings get an error that says what to do', async () => {
  const vhost = await openVhost();
  await expect(desk({})).rejects.toThrow('Set RABBITMQ_URL');
  await expect(desk({ RABBITMQ_URL: `${vhost.url}-missing` })).rejects.toThrow(/virtual host/);
  await expect(
    desk({ RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: `${broker.managementUrl}/off` }),
  ).rejects.toThrow('set RABBITMQ_MANAGEMENT_URL');
  const settings = { RABBITMQ_URL: vhost.url };
  await expect(desk(settings, '--take', 'billing.*')).rejects.toThrow('matches no dead-letter queue');
  await expect(desk(settings, '--take', '*')).rejects.toThrow('Set DESTINATION_DATABASE_URL');
  await expect(desk(settings, '--take', '*', '--retry', '10')).rejects.toThrow('such as 10s,1m,10m');
  await expect(desk(settings, '--retry', '10s')).rejects.toThrow('need --take');
});

test.each(['10', '', 'soon', '50d'])('--watch refuses "%s"', async (watch) => {
  await expect(desk({}, '--take', '*', '--watch', watch)).rejects.toThrow('up to 49 days, such as 30s or 5m');
});

test('--watch needs --take', async () => {
  await expect(desk({}, '--watch', '5m')).rejects.toThrow('need --take');
});

test('--watch becomes the option watch of the kind', async () => {
  expect(await desk({}, '--take', '*', '--watch', '5m', '--print-config')).toContain('"watch":"5m"');
});

test('a desk takes the queues that it may, retries, and gives everything back', async () => {
  const { vhost, database, env, channel, states } = await openWorld();
  async function declare(queue: string) {
    await channel.assertQueue(`${queue}.dlq`);
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
    return startService(channel, queue, (name, nth) => (name === 'flaky' && nth === 2 ? 'ack' : 'reject'));
  }
  const send = (queue: string, name: string) =>
    channel.sendToQueue(queue, Buffer.from(JSON.stringify({ name })), { messageId: name, headers: { tenant: 'ü' } });
  const [billing, audit] = [await declare('billing'), await declare('audit'), await declare('gone')];
  const archive = await startService(channel, 'audit.dlq', () => 'ack');
  await eventually(async () =>
    expect(await desk({ RABBITMQ_URL: vhost.url })).toContain('another program reads queue audit.dlq'),
  );

  const args = ['--take', '*.dlq', '--retry', '50ms,1h', '--hide', 'tenant'];
  const metricsPort = await freePort();
  const running = await startDesk({ ...env, WEB_METRICS_PORT: String(metricsPort) }, args);
  const get = (path: string, headers = {}) => fetch(running.url + path, { headers });
  for (const path of ['/v0/dead-letters', '/metrics', '/docs/json']) expect((await get(path)).status).toBe(401);
  expect(running.lastLines()).not.toContain('#token=');
  expect(await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()).toMatch(
    /consumer_[^]+storefront_|storefront_[^]+consumer_/,
  );
  expect(await (await get('/metrics', running.headers)).text()).toContain('consumer_');

  await channel.deleteQueue('gone.dlq');
  const later = await declare('later');
  for (const queue of ['billing', 'audit', 'later']) for (const name of ['flaky', 'hopeless']) send(queue, name);
  channel.sendToQueue('billing.dlq', Buffer.of(0xff, 0), { headers: { CC: ['nowhere'] }, contentType: 'a/b' });
  channel.sendToQueue('later.dlq', Buffer.from('with an ID'), { messageId: 'old' });
  await eventually(async () =>
    expect(await states()).toEqual(['dead', 'dead', 'retrying', 'retrying', 'stored', 'stored']),
  );
  for (const service of [billing, later]) expect(service.counts()).toEqual({ flaky: 2, hopeless: 2 });
  for (const service of [audit, archive]) expect(service.counts()).toEqual({ flaky: 1, hopeless: 1 });
  expect((await get('/health/ready')).status).toBe(200);

  await expect(desk(env, '--give-back', '--yes')).rejects.toThrow('still running');
  await running.stop();
  await expect(desk(env, '--give-back')).rejects.toThrow('add --yes');
  await channel.assertQueue('nowhere');
  expect(await desk(env, '--give-back', '--yes')).toContain('Given back: 4');
  // Letters that we read again are the same letters, however often they were given back.
  args.splice(2);
  for (let round = 0; round < 2; round += 1) {
    const again = await startDesk(env, args);
    await eventually(async () => expect((await states()).filter((state) => state === 'dead')).toHaveLength(4));
    await again.stop();
    expect(await desk(env, '--give-back', '--yes')).toContain('Given back: 4');
  }
  expect(await desk(env, '--give-back', '--yes')).toContain('Given back: 0');
  expect(await states()).toEqual([...Array<string>(4).fill('discarded'), 'stored', 'stored']);
  const restorable = conditionOfAction({ act: 'restore', selection: { scope: null } }, 1);
  expect(
    await queryOnce(database.url, `select from ingestion.messages m where ${restorable.sql}`, restorable.values),
  ).toEqual([]);
  const [first, second, none] = [
    await channel.get('billing.dlq'),
    await channel.get('billing.dlq'),
    await channel.get('billing.dlq'),
  ];
  expect([first, second]).toEqual(
    expect.arrayContaining([
      expect.objectContaining({
        content: Buffer.of(0xff, 0),
        properties: expect.objectContaining({ contentType: 'a/b' }) as object,
      }),
      expect.objectContaining({ content: Buffer.from('{"name":"hopeless"}') }),
    ]),
  );
  expect([none, await channel.get('nowhere')]).toEqual([false, false]);
  const others = [await channel.get('later.dlq'), await channel.get('later.dlq')].map((one) => one && one.properties);
  expect(others.find((one) => one && one.messageId === 'hopeless')).toMatchObject({
    headers: { tenant: 'ü', 'x-death': [{ queue: 'later', reason: 'rejected' }] },
  });
});

test('letters that were given back get their retries again, also from the config of the quick start', async () => {
  const { env, channel, untilStates } = await openWorld();
  await channel.assertQueue('billing.dlq');
  await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
  const next = (queue: string) =>
    eventually(async () => (await channel.get(queue)) || expect.unreachable(`${queue} is empty`));
  channel.sendToQueue('billing', Buffer.from('{"name":"a"}'));
  channel.reject(await next('billing'), false);
  async function takeUntil(...states: string[]) {
    const running = await startDesk(env, ['--take', '*', '--retry', '1h']);
    await untilStates(...states);
    await running.stop();
  }

  await takeUntil('retrying');
  expect(await desk(env, '--give-back', '--yes')).toContain('Given back: 1');
  // Looking at a letter, as the management UI does, marks it as redelivered.
  channel.reject(await next('billing.dlq'), true);
  await takeUntil('retrying');

  const service = await startService(channel, 'billing', () => 'ack');
  const kinds = [deadLettersOf('billing.dlq', { name: DESK_KIND, watch: '0s' })];
  const options = { env, logger: silent };
  const settings = { WEB_HTTP_PORT: 0, DESK_OPERATOR_PASSWORD: 'a long password' };
  const config = defineConfig({ kinds, broker: false, settings: SETTINGS });
  const [consumer, web] = [await startConsumer(config, options), await startWeb(config, { ...options, settings })];
  for (const running of [consumer, web]) onTestFinished(() => running.stop());
  const login = { DESK_OPERATOR_PASSWORD: settings.DESK_OPERATOR_PASSWORD };
  await runAction(web.url, (terminal) => retryNow(terminal, DESK_KIND), false, login);
  await untilStates('stored');
  await eventually(() => expect(service.counts()).toEqual({ a: 1 }));
});

test('letters return in the order of their queue, but not to a queue that would drop them', async () => {
  const { vhost, database, env, channel } = await openWorld();
  for (const [queue, messageTtl] of Object.entries({ week: 7 * 86_400_000, hour: 3_600_000 })) {
    await channel.assertQueue(`${queue}.dlq`, { messageTtl });
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
  }
  // They have the names of the binding that checks the health of our own connections.
  await channel.assertExchange('orders', 'direct');
  await channel.assertQueue('primary_queue');
  // A letter that is larger than those before it takes another channel.
  const bodies = Array.from({ length: 250 }, (_, n) => `${n}`.padEnd(n % 7 === 0 ? 400 * n : 3));
  for (const body of bodies) channel.sendToQueue('week.dlq', Buffer.from(body), { messageId: body.trim() });
  channel.sendToQueue('hour.dlq', Buffer.from('short-lived'));
  channel.sendToQueue('week.dlq', Buffer.from('parked with its expiration'), { expiration: 1_800_000 });
  await channel.waitForConfirms();

  const running = await startDesk(env, ['--take', 'week.dlq', '--take', 'hour.dlq']);
  const dead = () => queryOnce(database.url, `select from ingestion.jobs where state = 'dead'`);
  await eventually(async () => expect(await dead()).toHaveLength(252));
  await running.stop();

  await expect(desk(env, '--give-back', '--yes')).rejects.toMatchObject({
    stdout: expect.stringMatching(
      /week.dlq: .*after 7 days.*Given back: 250\n(?=.* 1 +hour.dlq: these stay here)(?=.* 1 +week.dlq: .*their own expiration)/s,
    ) as string,
  });
  expect(await dead()).toHaveLength(2);
  const returned: string[] = [];
  for (let one; (one = await channel.get('week.dlq'));) returned.push(one.content.toString());
  expect(returned.map((body) => body.trim())).toEqual(bodies.map((body) => body.trim()));
  expect(await channel.get('hour.dlq')).toBe(false);
  expect(await callManagement(broker.managementUrl, `/exchanges/${vhost.name}/orders/bindings/source`)).toEqual([]);
});

test('the printed config treats patterns as text', async () => {
  const pattern = `a'"\u001b*`;
  const printed = await desk(
    { SLACK_URL: 'https://slack.example/secret' },
    '--take',
    pattern,
    '--retry',
    '1s,2s',
    '--print-config',
  );
  const [, args = ''] = /deadLettersOf\((.+)\)\],$/m.exec(printed) ?? [];
  expect(JSON.parse(`[${args}]`)).toEqual([
    'dead-letters',
    { patterns: [pattern], retries: { attempts: 3, delays: ['1s', '2s'] } },
  ]);
  expect(printed).toContain('notify: [slack(process.env.SLACK_URL)]');
});
