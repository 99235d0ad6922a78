// Tests one desk that reads several virtual hosts, whose queues have the same names.
import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { startService } from '../../desk/service.fixture.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { allowVhost } from '../../test/harness/secret.ts';
import { broker, createUser, definitionsOf, desk, openChannel, runCommand, startDesk } from './desk.fixture.ts';

const manage = (path: string, method?: string, body?: object) =>
  callManagement(broker.managementUrl, path, method, body);

/** The desk's user may enter only the virtual hosts that a test allows. Its URL names the virtual host `home`. */
async function openBroker() {
  const stem = `test-${randomUUID()}-`;
  const database = await createEndput();
  onTestFinished(database.drop);
  const user = await createUser();
  const urlOf = (name: string) => Object.assign(new URL(broker.url), { pathname: `/${encodeURIComponent(name)}` }).href;

  async function addVhost(ending: string, { isAllowed = true } = {}) {
    const name = stem + ending;
    const path = encodeURIComponent(name);
    await manage(`/vhosts/${path}`, 'PUT');
    const remove = () => manage(`/vhosts/${path}`, 'DELETE').catch(() => undefined);
    onTestFinished(async () => {
      await remove();
    });
    await allowVhost(broker.managementUrl, path);
    const channel = await openChannel(urlOf(name));
    await channel.assertExchange('events', 'topic');
    await channel.assertQueue('billing.dlq');
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    await channel.assertQueue('audit');
    for (const queue of ['billing', 'audit']) await channel.bindQueue(queue, 'events', 'order.#');
    const state = { isFixed: false };
    const service = await startService(channel, 'billing', (message, nth) =>
      state.isFixed || (message.startsWith('flaky') && nth === 2) ? 'ack' : 'reject',
    );
    if (isAllowed) await user.allow(path, { configure: '.*', write: '.*', read: '.*' });
    const send = (message: string) =>
      channel.publish('events', 'order.paid', Buffer.from(JSON.stringify({ name: message })), { messageId: message });
    return { name, path, channel, service, state, send, remove };
  }
  const env = { ...user.envFor(urlOf(`${stem}home`)), DESTINATION_DATABASE_URL: database.url };
  return { stem, env, addVhost, all: ['--vhost', `${stem}*`] };
}

type Running = Awaited<ReturnType<typeof startDesk>>;

const get = async (running: Running, path: string) =>
  (await fetch(running.url + path, { headers: running.headers })).text();

async function deadByQueue(running: Running) {
  const { queues } = JSON.parse(await get(running, '/v0/queues')) as {
    queues: { queue: string; dead: number; retrying: number }[];
  };
  expect(queues.filter(({ retrying }) => retrying > 0)).toEqual([]);
  return Object.fromEntries(queues.map(({ queue, dead }) => [queue, dead]));
}

test('each letter returns to its own virtual host, and --give-back leaves the broker as it was', async () => {
  const { env, addVhost, all } = await openBroker();
  const [home, other, odd] = [await addVhost('home'), await addVhost('other'), await addVhost('ü/b @c')];
  const closed = await addVhost('closed', { isAllowed: false });
  const hosts = [home, other, odd];
  const before = await Promise.all(hosts.map(({ path }) => definitionsOf(path)));

  const plan = JSON.parse(await desk(env, ...all, '--json')) as { virtual_hosts: object[] };
  const takable = { dead_letter_queues: [{ queue: 'billing.dlq', obstacle: null }] };
  expect(plan.virtual_hosts).toMatchObject([
    { virtual_host: closed.name, error: expect.stringContaining('set_permissions') as string },
    ...hosts.map(({ name }) => ({ virtual_host: name, ...takable })),
  ]);

  const running = await startDesk(env, [...all, '--take', 'billing.dlq', '--retry', '50ms', '--watch', '0s']);
  // The same IDs and bodies in each virtual host must not count as duplicates.
  for (const host of [...hosts, closed]) for (const name of ['flaky', 'hopeless']) host.send(name);
  other.send('only in other');
  const [inOther, inOdd] = [`billing@${other.name}`, `billing@${odd.name}`];
  await eventually(async () => expect(await deadByQueue(running)).toEqual({ billing: 1, [inOther]: 2, [inOdd]: 1 }));
  expect(hosts.map(({ service }) => service.counts())).toEqual([
    { flaky: 2, hopeless: 2 },
    { flaky: 2, hopeless: 2, 'only in other': 2 },
    { flaky: 2, hopeless: 2 },
  ]);
  expect(await other.channel.checkQueue('audit')).toMatchObject({ messageCount: 3 });
  expect(await closed.channel.checkQueue('billing.dlq')).toMatchObject({ messageCount: 2 });
  await eventually(async () => expect(await running.overview()).toContain(`not entered virtual host ${closed.name}`));
  await eventually(async () =>
    expect(await get(running, '/metrics')).toMatch(
      new RegExp(`storefront_queue_dead_letters{vhost="${other.name}",queue="billing"} 2`),
    ),
  );
  expect((await fetch(`${running.url}/health/ready`)).status).toBe(200);

  other.state.isFixed = true;
  const headers = { ...running.headers, 'content-type': 'application/json' };
  const body = JSON.stringify({ selection: { filter: { queue: inOther } } });
  expect((await fetch(`${running.url}/v0/dead-letters/redrive`, { method: 'POST', headers, body })).ok).toBe(true);
  await eventually(() => expect(other.service.counts()).toEqual({ flaky: 2, hopeless: 3, 'only in other': 3 }));
  await eventually(async () => expect(await get(running, '/v0/messages?state=waiting')).toContain('"messages":[]'));
  expect([home, odd].map(({ service }) => service.counts().hopeless)).toEqual([2, 2]);
  await running.stop();

  await expect(desk(env, '--give-back', '--yes')).rejects.toMatchObject({
    stdout: expect.stringMatching(/Given back: 1\n.*Add --vhost/) as string,
  });
  expect(await desk(env, ...all, '--give-back', '--yes')).toContain('Given back: 1');
  const depths = await Promise.all(hosts.map(({ channel }) => channel.checkQueue('billing.dlq')));
  expect(depths.map(({ messageCount }) => messageCount)).toEqual([1, 0, 1]);
  expect(await Promise.all(hosts.map(({ path }) => definitionsOf(path)))).toEqual(before);
});

test('a virtual host that appears later is taken, and deleting one does not stop the others', async () => {
  const { env, addVhost, all } = await openBroker();
  // The virtual host of the URL does not exist.
  const first = await addVhost('first');
  const running = await startDesk(env, [
    ...all,
    '--take',
    'billing.dlq',
    '--no-retry',
    `billing@*first`,
    '--retry',
    '50ms',
  ]);
  first.send('hopeless');
  await eventually(async () => expect(await deadByQueue(running)).toEqual({ [`billing@${first.name}`]: 1 }));
  expect(first.service.counts()).toEqual({ hopeless: 1 });

  await first.remove();
  const later = await addVhost('later');
  later.send('hopeless');
  await eventually(async () => expect(await deadByQueue(running)).toMatchObject({ [`billing@${later.name}`]: 1 }));
  expect(later.service.counts()).toEqual({ hopeless: 2 });
  await eventually(async () => expect(await running.overview()).not.toContain(`virtual host ${first.name}: `));
});

test('a retry that waits for a deleted virtual host does not delay other retries', async () => {
  const { env, addVhost, all } = await openBroker();
  const [home, gone] = [await addVhost('home'), await addVhost('gone')];
  const running = await startDesk(env, [...all, '--take', 'billing.dlq', '--retry', '1h']);
  const retry = async ({ id }: { id: string }) =>
    fetch(`${running.url}/v0/messages/${id}/run`, { method: 'POST', headers: running.headers });
  const query = <Row extends object>(text: string) => queryOnce<Row>(env.DESTINATION_DATABASE_URL, text);
  for (const host of [home, gone]) host.send('hopeless');
  const [ofHome, ofGone] = await eventually(async () => {
    const letters = await query<{ id: string }>('select id from ingestion.jobs order by length(kind)');
    expect(letters).toHaveLength(2);
    return letters as [{ id: string }, { id: string }];
  });
  await gone.remove();
  await retry(ofGone);
  await eventually(async () =>
    expect(await query('select from ingestion.queues where retries_wait_for is not null')).toHaveLength(1),
  );
  await retry(ofHome);
  await eventually(() => expect(home.service.counts()).toEqual({ hopeless: 2 }));
});

test('--leave keeps a virtual host out, and status says that we still hold its letters', async () => {
  const { env, addVhost, all } = await openBroker();
  const [home, left] = [await addVhost('home'), await addVhost('left')];
  const first = await startDesk(env, [...all, '--take', 'billing.dlq']);
  left.send('hopeless');
  await eventually(async () => expect(await deadByQueue(first)).toMatchObject({ [`billing@${left.name}`]: 1 }));
  expect(await first.overview()).not.toContain('do not read it');
  await first.stop();

  const second = await startDesk(env, [...all, '--take', 'billing.dlq', '--leave', `*@${left.name}`]);
  for (const host of [left, home]) host.send('hopeless');
  await eventually(async () => expect(await deadByQueue(second)).toMatchObject({ billing: 1 }));
  await eventually(async () =>
    expect(await second.overview()).toContain(`We hold letters of virtual host ${left.name}, but do not read it`),
  );
  expect(await left.channel.checkQueue('billing.dlq')).toMatchObject({ messageCount: 1, consumerCount: 0 });
});

test('doctor checks each virtual host with the flags of desk', async () => {
  const { env, addVhost, all } = await openBroker();
  const [home, closed] = [await addVhost('home'), await addVhost('closed', { isAllowed: false })];
  const text = await runCommand('doctor', { ...env, WEB_HTTP_PORT: '0' }, ...all, '--take', '*');
  expect(text).toMatch(new RegExp(`ok .*virtual host ${home.name}: we can take 1 dead-letter queue`));
  expect(text).toMatch(new RegExp(`warning .*virtual host ${closed.name}: .*set_permissions`));
  expect(text).toContain('0 problems');
});
