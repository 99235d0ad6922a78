import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ROOT } from '../../runtime/data-folder.ts';
import { eventually } from '../harness/eventually.ts';
import { publishByExample } from '../harness/publish-example.ts';
import { createSharedSystem } from '../harness/system.ts';

/** The edits that the documents of 0.1.0 and 1.0.0 described. */
const EDITS = {
  'consumer/main.ts': `
    import { InvalidMessageError } from '../messages/failure.ts';
    import { KINDS } from '../messages/kinds.ts';
    import { order } from '../messages/order/kind.ts';
    import { runConsumer } from './process.ts';
    const handle: typeof order.handle = (message, context) => {
      const { product } = message.order;
      if (product === 'Crash' && !process.env.ORDER_INGESTION_QUARANTINE) process.kill(process.pid, 'SIGKILL');
      if (product !== 'Tea') throw new InvalidMessageError('we only sell tea');
      return order.handle(message, context);
    };
    await runConsumer(process.env, new Map(KINDS).set(order.name, { ...order, handle }));`,
  'messages/kinds.ts': `
    import { kindsOf } from './kind.ts';
    import { newOrder } from './new-order/kind.ts';
    import { order } from './order/kind.ts';
    import { purchase } from './purchase/kind.ts';
    import { note } from './note/kind.ts';
    export const KINDS = kindsOf(order, newOrder, purchase, note);`,
  'messages/note/kind.ts': `
    import Type from 'typebox';
    import { defineKind } from '../kind.ts';
    export const note = defineKind({
      name: 'note', data: Type.Object({ text: Type.String() }), title: ({ text }) => text, handle: ({ text }) => ({ text }),
      table: 'notes', columns: ['text'], schema: new URL('table.sql', import.meta.url), sampel: '',
    });`,
  'messages/note/table.sql': 'create table notes (message_id uuid primary key, text text not null);',
};

let clone: string;
let system: Awaited<ReturnType<typeof createSharedSystem>>;
beforeAll(async () => {
  clone = await mkdtemp(join(tmpdir(), 'clone-'));
  // The clone has only the files that the image of the demonstration has.
  const [, stage = ''] = (await readFile('Dockerfile', 'utf8')).split(' AS demonstration\n');
  for (const [, path = ''] of stage.matchAll(/^COPY --chmod=755 (\S+)/gm))
    await cp(path, join(clone, path), { recursive: true });
  await symlink(join(ROOT, 'node_modules'), join(clone, 'node_modules'));
  for (const [name, text] of Object.entries({ ...EDITS, 'package.json': '{ "type": "module" }' })) {
    await mkdir(dirname(join(clone, name)), { recursive: true });
    await writeFile(join(clone, name), text);
  }
  system = await createSharedSystem();
});
afterAll(async () => {
  await system.stop();
  await rm(clone, { recursive: true });
});

const startConsumer = (waits = true) => system.startConsumer({}, waits, 'consumer', relative(ROOT, clone));
const publish = (id: number, product: string) =>
  publishByExample(system.urls.rabbitmq, [{ id, product, price: '2.55', created_at: '2026-01-16T17:51:41Z' }]);
const states = () => system.endput('select state, error_message from messages order by state');
const REFUSED = { state: 'dead', error_message: 'we only sell tea' };
const STORED = { state: 'stored', error_message: null };

test('the command runs the handler in consumer/main.ts, also in the quarantine', async () => {
  const first = await startConsumer();
  await publish(1, 'Tea');
  await publish(2, 'Coffee');
  await eventually(async () => expect(await states()).toEqual([REFUSED, STORED]));
  expect(await system.endput('select text from notes')).toEqual([]);
  expect(first.logLines().join('\n')).toContain('sampel is not an option');

  await publish(3, 'Crash');
  let consumer = first;
  // It takes two crashes until the message is suspected.
  for (let crashes = 0; crashes < 2; crashes += 1) {
    await consumer.exited;
    consumer = await startConsumer(false);
  }
  await eventually(async () => expect(await states()).toEqual([REFUSED, REFUSED, STORED]));
  expect(await system.endput('select product from orders')).toEqual([{ product: 'Tea' }]);
});

test('other commands know the kinds in messages/kinds.ts, and doctor reports their warnings', async () => {
  const { rabbitmq, management, endput, attemptLog } = system.urls;
  const env = {
    ...{ RABBITMQ_URL: rabbitmq, RABBITMQ_MANAGEMENT_URL: management },
    ...{ ENDPUT_DATABASE_URL: endput, ATTEMPT_LOG_URL: attemptLog },
    ...{ CONSUMER_HTTP_PORT: '0', STOREFRONT_HTTP_PORT: '0', SOURCE_API_URLS: `none=${management}` },
  };
  const printed = await new Promise<string>((resolve) => {
    execFile(process.execPath, [join(ROOT, 'dist/cli.js'), 'doctor'], { cwd: clone, env }, (_, out) => resolve(out));
  });
  expect(printed).toMatch(/^problem +config +kind "note": sampel is not an option.*Did you mean sample\?/m);
});
