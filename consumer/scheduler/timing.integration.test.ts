import { defineConfig, defineKind, startWeb, Type } from 'order-ingestion';
import { expect, onTestFinished, test } from 'vitest';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { deskSettings } from '../../test/harness/processes.ts';
import { openConsumers } from '../consumers.fixture.ts';

const data = Type.Object({ n: Type.Integer() });

/** Records each start. The first handler runs until the test lets it finish. */
function recorder() {
  const started: number[] = [];
  let finish = (): void => undefined;
  const first = new Promise<void>((resolve) => (finish = resolve));
  const handle = ({ n }: { n: number }) => (started.push(n) === 1 ? first : undefined);
  return { started, handle, finish, untilStarted: () => eventually(() => expect(started).toHaveLength(1)) };
}

test.each(['kind', 'name'])('with two consumers, the last message that is sent by its %s wins', async (by) => {
  const { publisher, start, untilStates } = await openConsumers();
  const { started, handle, finish, untilStarted } = recorder();
  const index = defineKind({ name: 'index', data, handle, lane: 'pages', debounce: { key: () => 7, wait: '0s' } });
  await Promise.all([start([index]), start([index])]);
  const send = (n: number) => publisher.send(by === 'kind' ? index : 'index', { n }, { key: String(n) });
  await send(0);
  await untilStarted();
  await Promise.all(Array.from({ length: 300 }, (_, n) => send(n + 1)));
  await untilStates({ waiting: 2, deleted: 299 });
  expect(started).toEqual([0]);
  finish();
  await untilStates({ stored: 2, deleted: 299 });
  expect(started).toEqual([0, 300]);
});

test('a repeated body is a new request, and replaced messages are in the balance, but not at the desk', async () => {
  const { env, publisher, start, untilStates } = await openConsumers();
  const { started, handle, finish, untilStarted } = recorder();
  const index = defineKind({
    name: 'index',
    data,
    handle,
    http: { path: '/index', role: 'anyone' },
    debounce: { key: () => 7, wait: '0s' },
  });
  const edit = defineKind({ name: 'edit', data, handle: (job, { send }) => send(index, job) });
  await start([index, edit]);
  const web = await startWeb(defineConfig({ kinds: [index, edit] }), {
    env: { ...env, ...deskSettings(), WEB_HTTP_PORT: '0', DESK_READING: 'anyone', LOG_LEVEL: 'error' },
  });
  onTestFinished(() => web.stop());
  const post = () =>
    fetch(`${web.url}/index`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"n":1}' });
  const get = async (path: string) => (await fetch(web.url + path)).json();
  await post();
  await untilStarted();
  await publisher.send(edit, { n: 2 }, { key: 'edit' });
  await untilStates({ stored: 1, waiting: 2 });
  await post().then(post);
  await untilStates({ stored: 1, waiting: 2, deleted: 2 });
  finish();
  await untilStates({ stored: 3, deleted: 2 });
  expect(started).toEqual([1, 1]);
  const sources = [
    { stored: 1 },
    { replaced: 1, received: { unaccounted: 0 } },
    { rows: 3, stored: 2, replaced: 1, difference: 0 },
  ];
  await eventually(async () => expect(await get('/v0/balance')).toMatchObject({ balanced: true, sources }));
  expect(await get('/v0/dead-letters?state=discarded')).toMatchObject({ dead_letters: [] });
  expect((await runAction(web.url, (terminal) => showStatus(terminal, {}))).text).toMatch(/BALANCE\n.* replaced /);
});

test('a kind without a priority has 0 in a shared lane', async () => {
  const { publisher, start, untilStates } = await openConsumers();
  const { started, handle, finish, untilStarted } = recorder();
  const plain = defineKind({ name: 'plain', data, handle, lane: { name: 'work', concurrency: 1 } });
  const ranked = defineKind({ name: 'ranked', data, handle, lane: 'work', priority: ({ n }) => n });
  await start([plain, ranked]);
  await publisher.send(plain, { n: 100 }, { key: 'first' });
  await untilStarted();
  for (const n of [-1, 0, 1, 2]) await publisher.send(n === 0 ? plain : ranked, { n }, { key: String(n) });
  await untilStates({ waiting: 5 });
  finish();
  await untilStates({ stored: 5 });
  expect(started).toEqual([100, 2, 1, 0, -1]);
});
