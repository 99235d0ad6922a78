import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../../db/client.ts';
import { copyOf, defineConfig, defineKind, startConsumer, startSource, Type } from '../../index.ts';
import { userOf } from '../../rabbitmq/connection.ts';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { callManagement } from '../harness/management.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { createSourceUser, createVhost, installedBroker, withChannel } from '../harness/vhosts.ts';

const price = defineKind({
  name: 'price',
  data: Type.Object({ id: Type.Integer(), cents: Type.Integer() }),
  store: async ({ id, cents }, { client }) => {
    await client.query('insert into prices values ($1, $2) on conflict (id) do update set cents = $2', [id, cents]);
  },
});
const reminder = defineKind({ name: 'reminder', data: Type.Object({}), handle: () => undefined });
const PRICES = 'create table prices (id int primary key, cents int)';
const CONTENTS = 'select t::text from prices t union all select md5(t::text) from files t order by 1';

/** Leaves every sort of delivery that needs trust in the broker, published by user `spring`. */
async function setUp() {
  const broker = installedBroker();
  const [app, copy, vhost] = await Promise.all([createDatabase(), createDestination(), createVhost(broker)]);
  onTestFinished(async () => {
    await Promise.all([vhost.delete(), app.drop(), copy.drop()]);
  });
  const inSource = (text: string) => queryOnce(app.url, text);
  const inCopy = (text: string) => queryOnce(copy.url, text);
  await inCopy(PRICES);
  await inSource(`${PRICES}; insert into prices values (1, 100), (2, 100);
                  create table files (id int primary key, note text); insert into files values (1, 'a'), (2, 'b')`);
  const client = new Client({ connectionString: app.url });
  await client.connect();
  await runPlan(client, await planAttach(client, ['public.prices'])).finally(() => client.end());
  const tables = {
    'public.prices': { kind: price },
    'public.f*': { kind: copyOf({ create: true }), deletes: 'follow' as const },
  };
  const config = defineConfig({ kinds: [reminder], sources: { app: { url: app.url, tables } } });
  const [spring, summer] = [await createSourceUser(broker, vhost.url), vhost.url];
  const all = { configure: '.*', write: '.*', read: '.*' };
  await callManagement(broker.managementUrl, `/permissions${new URL(spring).pathname}/${userOf(spring)}`, 'PUT', all);
  const optionsOf = (RABBITMQ_URL: string, SOURCE_USERS = '') => ({
    env: {
      RABBITMQ_URL,
      SOURCE_USERS,
      RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
      DESTINATION_DATABASE_URL: copy.url,
      ATTEMPT_LOG_URL: copy.url,
      HTTP_PORT: '0',
    },
    logger: pino({}, createServiceLog('rotation')),
  });
  async function consume(url: string, users?: string) {
    const consumer = await startConsumer(config, optionsOf(url, users));
    onTestFinished(() => consumer.stop());
    return consumer;
  }
  const errors = async () =>
    (await inCopy(`select error_message as error from ingestion.messages where state = 'dead'`)).map(({ error }) =>
      String(error),
    );
  const untilEqual = (stateOfReminder: string) =>
    eventually(async () => {
      expect(await inCopy(CONTENTS)).toEqual(await inSource(CONTENTS));
      expect(await inCopy(`select state from ingestion.messages where kind = 'reminder'`)).toEqual([
        { state: stateOfReminder },
      ]);
    });

  const first = await consume(spring);
  const source = await startSource(config, 'app', optionsOf(spring));
  onTestFinished(() => source.stop());
  const [sent] = await inSource(`select ingestion.send('reminder', '{}', delay => '1 day') as id`);
  await untilEqual('waiting');
  await first.stop();
  for (const change of [
    `update prices set cents = 120; select ingestion.cancel('reminder', '${String(sent?.id)}')`,
    `update prices set cents = 100 where id = 1; insert into prices values (3, 1)`,
    `alter table files add size numeric; delete from files where id = 1; update files set note = repeat('x', 400000);
     insert into files values (3, 'é', 12345678901234567890.10)`,
  ]) {
    await inSource(change);
    const idle = { state: 'idle', unpublished: 0, stopped: [], tables: [{ changed: 0 }, { changed: 0 }] };
    await eventually(async () => expect(await (await fetch(`${source.url}/v0/process`)).json()).toMatchObject(idle));
  }
  await source.stop();
  return { spring, summer, inCopy, consume, errors, untilEqual };
}

test('a rotation that lists both users makes no dead letter', async () => {
  const { spring, summer, inCopy, consume, untilEqual } = await setUp();
  await consume(summer, `${userOf(spring)},${userOf(summer)}`);
  await untilEqual('discarded');
  expect(await inCopy(`select from ingestion.messages where state = 'dead' or version = 0`)).toEqual([]);
});

test('the changes of a former user are dead letters until it is trusted, and nobody else can pose as it', async () => {
  const { spring, summer, inCopy, consume, errors, untilEqual } = await setUp();
  const before = await inCopy(CONTENTS);
  // One change was in the quarantine, where only the former user vouches for it.
  await withChannel(spring, async (channel) => {
    const delivery = await channel.get('lane_price', { noAck: true });
    if (!delivery) throw new Error('no price has been published');
    const headers = { original: JSON.stringify(delivery.properties) };
    channel.sendToQueue('quarantine_price', delivery.content, { userId: userOf(spring), headers });
    await channel.waitForConfirms();
  });
  const consumer = await consume(summer);
  await eventually(async () => expect((await errors()).length).toBeGreaterThanOrEqual(10));
  for (const error of await errors()) expect(error).toContain(`${userOf(spring)} is not in SOURCE_USERS`);

  const [letter] = await inCopy(`select convert_from(body, 'utf8')::json as body from ingestion.message_bodies
    join ingestion.messages using (message_id) where kind = 'price' and state = 'dead'`);
  const [row] = await inCopy(`select message_id from ingestion.messages where kind = 'price' and state = 'stored'`);
  const data = { id: 1, cents: 666 };
  await withChannel(summer, async (channel) => {
    const send = (body: object, headers = {}) =>
      channel.sendToQueue('lane_price', Buffer.from(JSON.stringify(body)), { type: 'price', headers });
    send({ ...(letter?.body as object), data });
    send({ ...row, data }, { version: 2 ** 52 });
    await channel.waitForConfirms();
  });
  await eventually(async () => expect((await errors()).join()).toContain('names no RabbitMQ user'));
  expect(await inCopy(CONTENTS)).toEqual(before);

  await consumer.stop();
  await consume(summer, userOf(spring));
  await untilEqual('discarded');
  await eventually(async () => expect(await errors()).toHaveLength(2));
  expect(await inCopy('select from ingestion.untrusted')).toEqual([]);
});
