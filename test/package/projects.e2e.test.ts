import { createHmac } from 'node:crypto';
import { cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { findOnPath, runToEnd, startProcess, untilReady } from '../../local/services/process.ts';
import { readRunningSettings, ROOT } from '../../runtime/data-folder.ts';
import { fromStripe, SECRET } from '../../plugins/webhooks/senders.fixture.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { createSourceUser, installedBroker, publishByHand, withChannel } from '../harness/vhosts.ts';
import { compileProject } from './compiler.ts';
import { installPackage } from './installed.ts';
import { importsOfDeclarations } from './declaring.ts';

let installed: Awaited<ReturnType<typeof installPackage>>;
beforeAll(async () => {
  installed = await installPackage();
});

let system: Awaited<ReturnType<typeof createSharedSystem>>;
beforeEach(async () => {
  system = await createSharedSystem();
});
afterEach(async () => {
  await installed.stop();
  await system.stop();
});

test('examples/own-kind: messages are received over HTTP, stored, and can be edited at the desk', async () => {
  const project = await installed.copyExample('own-kind');
  await installed.start(project, 'consumer', system.urls);
  const storefront = await installed.start(project, 'web', system.urls, { DESK_READING: '' });
  const { token } = await logIn(storefront);
  expect(await call(storefront, 'POST', '/readings', {})).toMatchObject({ status: 401 });
  const at = '2026-12-19T18:00:00Z';
  const send = async (celsius: unknown) => {
    const { status, body } = await call(storefront, 'POST', '/readings', { sensor: 'cellar', celsius, at }, token);
    return { status, ...(body as { message_id: string; message: string }) };
  };
  expect(await send('warm')).toMatchObject({ status: 400, message: expect.stringContaining('celsius') as string });
  const [good, cold] = [await send(11.5), await send(-300)];
  expect(good).toMatchObject({ status: 202, message: 'Thank you' });
  const readings = () => system.endput('select message_id, sensor, celsius::float8 from readings order by celsius');
  const stored = { message_id: good.message_id, sensor: 'cellar', celsius: 11.5 };
  await eventually(async () => expect(await readings()).toEqual([stored]));

  const letter = `/v0/dead-letters/${cold.message_id}`;
  expect(await call(storefront, 'GET', '/v0/totals')).toMatchObject({ status: 401 });
  await eventually(async () =>
    expect((await call(storefront, 'GET', letter, undefined, token)).body).toMatchObject({
      ...{ type: 'reading', title: 'cellar', reason: 'invalid_message' },
      error_message: '-300 °C is below absolute zero',
    }),
  );
  const body = {
    message_id: cold.message_id,
    origin: { system: 'storefront' },
    data: { sensor: 'cellar', celsius: -3, at },
  };
  expect(await call(storefront, 'POST', `${letter}/edit`, { body, cycle: 0 }, token)).toMatchObject({ status: 202 });
  const edited = { message_id: cold.message_id, sensor: 'cellar', celsius: -3 };
  await eventually(async () => expect(await readings()).toEqual([edited, stored]));
  await eventually(async () =>
    expect((await call(storefront, 'GET', `/v0/messages/${cold.message_id}`, undefined, token)).body).toMatchObject({
      state: 'stored',
      timeline: [{ outcome: 'dead' }, { outcome: 'succeeded' }],
    }),
  );
});

test('init creates a project that conforms to its types', async () => {
  const project = join(installed.folder, 'new');
  await mkdir(project);
  await installed.run(project, 'init');
  await cp(join(ROOT, 'examples/own-kind/send.ts'), join(project, 'send.ts'));
  // Only TypeScript is installed beside the package, so its types must not need those of Node. These name what send.ts uses.
  await writeFile(join(project, 'node.d.ts'), 'declare const process: { env: Record<string, string | undefined> };');
  await writeFile(
    join(project, 'mistakes.ts'),
    `import { defineConfig, defineKind, Type } from 'order-ingestion';
     import { stripe } from 'order-ingestion/webhooks';
     import { reading } from './kinds/reading.ts';
     defineKind({ name: 'a', http: { path: '/a', webhook: stripe({ secret: 'a' }) }, on: { paid: (_, { type }) => type } });
     // @ts-expect-error A typo in a setting.
     defineConfig({ kinds: [reading], settings: { MAX_ATEMPTS: 3 } });
     const data = Type.Object({ text: Type.String() });
     // @ts-expect-error The handler returns a column that the table does not have.
     defineKind({ name: 'a', data, title: (d) => d.text, table: 'a', columns: ['text'], handle: (d) => ({ txt: d.text }) });
     // @ts-expect-error The data have no such field.
     defineKind({ name: 'a', data, title: (d) => d.title, table: 'a', columns: ['text'], handle: (d) => ({ text: d.text }) });`,
  );
  await compileProject(project);
});

test('init --no-broker runs without Erlang, and keeps its data when it gets a broker and leaves it', async () => {
  const project = join(installed.folder, 'alone');
  const PATH = join(installed.folder, 'without-erlang');
  await Promise.all([mkdir(project), mkdir(PATH)]);
  for (const name of ['node', 'setpriv', 'ps']) await symlink(findOnPath(name) ?? 'missing', join(PATH, name));
  await installed.run(project, 'init', '--no-broker');
  const services = ['DESTINATION', 'RABBITMQ', 'RABBITMQ_MANAGEMENT', 'CONSUMER', 'WEB'];
  const ports = Object.fromEntries(services.map((name) => [`${name}_PORT`, '0']));

  async function startAndSend(env: Record<string, string>, total: number) {
    const launcher = startProcess(installed.command(project, ['start'], { ...ports, ...env }));
    try {
      const read = () => readRunningSettings({ LOCAL_DIR: join(project, '.local') });
      await untilReady(launcher, () => Promise.resolve('INGESTION_URL' in read()), 300_000);
      const running = read();
      const file = join(ROOT, 'node_modules/.bin/tsx');
      const args = ['--env-file=.local/running.env', 'send-welcome.ts'];
      await runToEnd({ name: 'send-welcome.ts', file, args, cwd: project, env: { PATH } });
      const logged = `select from ingestion.messages m join ingestion_log.attempts a on a.message_id::text = m.message_id::text
                      where m.state = 'stored'`;
      await eventually(async () =>
        expect(await queryOnce(running.DESTINATION_DATABASE_URL ?? '', logged)).toHaveLength(total),
      );
      for (const name of ['doctor', 'status']) await runToEnd(installed.command(project, [name], { ...ports, ...env }));
      return running;
    } finally {
      await launcher.stop();
    }
  }

  expect(await startAndSend({ PATH }, 1)).not.toHaveProperty('RABBITMQ_URL');
  const config = join(project, 'ingestion.config.ts');
  const original = await readFile(config, 'utf8');
  await writeFile(config, original.replace('broker: false,', ''));
  expect(await startAndSend({}, 2)).toHaveProperty('RABBITMQ_URL');
  await writeFile(config, original);
  expect(await startAndSend({}, 3)).not.toHaveProperty('RABBITMQ_URL');
});

test('examples/existing-queue: plain JSON from the queue of another program is stored once', async () => {
  const { rabbitmq } = system.urls;
  await withChannel(rabbitmq, (channel) => channel.assertQueue('billing.events'));
  const payment = { id: 'payment-1', invoice: 'A-17', cents: 250 };
  for (const body of [payment, payment, 'not JSON'])
    await publishByHand(rabbitmq, 'billing.events', body, { headers: { tenant: 'north' } });
  await installed.start(await installed.copyExample('existing-queue'), 'consumer', system.urls);
  const states = () => system.endput(`select state from messages where source = 'queue:billing.events' order by 1`);
  await eventually(async () => expect(await states()).toEqual([{ state: 'dead' }, { state: 'stored' }]));
  expect(await system.endput('select invoice, cents, tenant from invoice_payments')).toEqual([
    { invoice: 'A-17', cents: 250, tenant: 'north' },
  ]);
});

test('examples/own-tables: tables of another application are attached, copied and processed, and a corrected row heals', async () => {
  const [database, destination] = await Promise.all([createDatabase(), createDatabase()]);
  onTestFinished(async () => {
    await installed.stop();
    await Promise.all([database.drop(), destination.drop()]);
  });
  const urls = { ...system.urls, endput: destination.url };
  const billing = <Row extends object>(text: string) => queryOnce<Row>(database.url, text);
  await billing(`
    create table invoices (id int primary key, customer text not null, total numeric(14, 2), paid boolean, note text);
    create table overdue (invoice int primary key, email text, amount numeric);
    insert into invoices select n, 'customer ' || n, n * 1.1, n % 2 = 0 from generate_series(1, 500) n;
    insert into overdue values (1, 'ana@example.com', 1.10), (3, 'nobody', 3.30)`);

  const project = await installed.copyExample('own-tables');
  await installed.run(project, 'attach', database.url, 'public.invoices', 'overdue');
  const env = { BILLING_DATABASE_URL: database.url };
  const rabbitmq = await createSourceUser(installedBroker(), urls.rabbitmq);
  const source = await installed.start(project, 'source', { ...urls, rabbitmq }, { ...env, SYSTEM: 'billing' });
  await installed.start(project, 'consumer', urls, { ...env, SOURCE_USERS: new URL(rabbitmq).username });
  const storefront = await installed.start(project, 'web', urls, { ...env, SOURCE_API_URLS: `billing=${source.url}` });
  const columns = 'id, customer, total, paid';
  const untilSame = () =>
    eventually(async () => {
      const [given, stored] = await Promise.all(
        [database.url, urls.endput].map((url) => queryOnce(url, `select ${columns} from invoices order by id`)),
      );
      expect(stored).toEqual(given);
    });
  const untilBalanced = (sums: object) =>
    eventually(async () =>
      expect((await call(storefront, 'GET', '/v0/balance')).body).toMatchObject({
        balanced: true,
        sources: [{ source: 'billing', difference: 0, ...sums }],
      }),
    );
  await untilSame();
  await untilBalanced({ rows: 502, stored: 501, dead: 1 });

  const changes = `
    update invoices set paid = true, total = total + 0.005 where id < 50;
    update invoices set id = id + 1000 where id between 50 and 60;
    delete from invoices where id between 100 and 200;
    insert into invoices values (9000, 'new', null, false);
    update overdue set email = 'maria@example.com' where invoice = 3`;
  await billing(changes);
  await untilSame();
  await untilBalanced({ rows: 402, stored: 402, dead: 0 });
  const reminders = () => queryOnce(urls.endput, 'select invoice, email from reminders order by invoice');
  expect(await reminders()).toEqual([
    { invoice: 1, email: 'ana@example.com' },
    { invoice: 3, email: 'maria@example.com' },
  ]);

  // An application sends a message in its own transaction.
  await billing(`begin; select ingestion.send('reminder', '{"invoice": 7, "email": "a@b.c", "amount": "1"}'); commit`);
  await eventually(async () => expect(await reminders()).toHaveLength(3));
  await untilBalanced({ rows: 403, stored: 403 });

  // Rows that were deleted from the destination return once their messages are forgotten.
  await queryOnce(urls.endput, `truncate invoices; delete from ingestion.messages where kind = 'invoices'`);
  await call(source, 'POST', '/v0/process/clear');
  await untilSame();
  await untilBalanced({ rows: 403, stored: 403 });

  // An older state of the source lacks rows. After a walk, the destination lacks them too.
  await billing(`
    alter table invoices disable trigger user; delete from invoices where id < 10; alter table invoices enable trigger user`);
  await call(source, 'POST', '/v0/process/clear');
  await untilSame();
  await untilBalanced({ rows: 394, stored: 394 });
});

test('examples/webhooks: only the web process needs the secrets, and a signed event is stored once', async () => {
  const project = await installed.copyExample('webhooks');
  const secrets = { STRIPE_WEBHOOK_SECRET: SECRET, SLACK_SIGNING_SECRET: SECRET };
  await installed.start(project, 'consumer', system.urls);
  const web = await installed.start(project, 'web', system.urls, secrets);
  const event = { id: 'evt_1', type: 'invoice.paid', data: { object: { id: 'in_1', amount_due: 1250 } } };
  for (const status of ['accepted', 'duplicate']) {
    const response = await fetch(`${web.url}/hooks/stripe`, { method: 'POST', ...fromStripe(JSON.stringify(event)) });
    expect(await response.json()).toMatchObject({ status });
  }
  const payments = () => system.endput('select invoice, cents::int, is_paid from payments');
  await eventually(async () => expect(await payments()).toEqual([{ invoice: 'in_1', cents: 1250, is_paid: true }]));

  const [time, body] = [`${Math.floor(Date.now() / 1_000)}`, '{"type":"url_verification","challenge":"abc"}'];
  const signature = `v0=${createHmac('sha256', SECRET).update(`v0:${time}:${body}`).digest('hex')}`;
  const headers = { 'x-slack-request-timestamp': time, 'x-slack-signature': signature };
  const handshake = await fetch(`${web.url}/hooks/slack`, { method: 'POST', body, headers });
  expect(await handshake.text()).toBe('abc');
});

test('with declaration: true, a program exports what it gets from one entry point, without access to our dependencies', async () => {
  for (const [entry, imports] of await importsOfDeclarations(join(installed.folder, 'node_modules')))
    expect(imports).toEqual([entry]);
});

test('the CommonJS form for Jest has the exports of each entry point', async () => {
  const script = `
    for (const name of ['index', 'client', 'testing', 'webhooks']) {
      const keysOf = (extension) => Object.keys(require('./node_modules/order-ingestion/dist/' + name + extension)).sort();
      assert.deepStrictEqual(keysOf('.cjs'), keysOf('.js'));
    }`;
  await runToEnd({ name: 'require', file: process.execPath, args: ['--eval', script], cwd: installed.folder });
});
