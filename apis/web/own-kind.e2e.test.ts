import type { Static } from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { logIn } from '../../test/harness/desk-login.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { call, startSystemWithOwnKind } from '../../test/harness/system.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import type { LetterDetails } from './dead-letters/letter.ts';
import { openFeed } from './feed/client.fixture.ts';
import { MessageDetails } from './messages/details.ts';
import { Totals } from './schemas.ts';
import { get, sumOf } from './storefront.fixture.ts';

test('a project with only its own kind of message has a feed, totals and a desk, and nothing about orders', async () => {
  const system = await startSystemWithOwnKind(installedBroker());
  onTestFinished(() => system.stop());
  const { storefront } = system;
  const feed = await openFeed(storefront);

  // The page has a command that sends a first message.
  const markup = await (await fetch(storefront.url)).text();
  expect(markup).toContain('No messages yet');
  const [, path = '', example = ''] = /curl \{origin\}(\S+) .* -d '(.*)'/.exec(markup.replaceAll('&#34;', '"')) ?? [];
  const send = async (body: unknown) => {
    const { status, body: answer } = await call(storefront, 'POST', path, body);
    expect(status).toBe(202);
    return (answer as { message_id: string }).message_id;
  };
  const good = await send(JSON.parse(example));
  const cold = await send({ sensor: 'attic', celsius: -300 });
  await eventually(() => expect(sumOf(feed.totals())).toEqual({ stored: 1, dead: 1, waiting: 0 }));
  expect(await system.endput('select message_id, sensor, celsius::float8 from readings')).toEqual([
    { message_id: good, sensor: 'cellar', celsius: 11.5 },
  ]);
  expect((await get(storefront, '/v0/totals', Totals)).body.sources[0]).not.toHaveProperty('revenue');
  expect(feed.frames.filter((frame) => 'products' in frame)).toEqual([]);
  feed.close();
  const { body: message } = await get(storefront, `/v0/messages/${good}`, MessageDetails);
  expect(message).toMatchObject({ state: 'stored', kind: 'reading', title: 'cellar' });
  expect(message).not.toHaveProperty('order');

  const { paths } = (await call(storefront, 'GET', '/docs/json')).body as { paths: object };
  expect(Object.keys(paths)).toEqual(expect.arrayContaining(['/readings', '/v0/messages/{message_id}', '/v0/totals']));
  for (const absent of ['/shop', '/v0/orders', '/v0/products', '/v0/my-orders', '/v0/sign-up']) {
    expect(paths).not.toHaveProperty([absent]);
    expect((await call(storefront, 'GET', absent)).status, absent).toBe(404);
  }

  const status = () => runAction(storefront.url, (terminal) => showStatus(terminal, {}));
  await eventually(async () => {
    const { code, text } = await status();
    expect(text).toMatch(/reading +# °C is below absolute zero.*SOMETHING IS WRONG.*reading: 1 dead letter/s);
    expect(code).toBe(1);
  });

  const { token } = await logIn(storefront);
  const letter = `/v0/dead-letters/${cold}`;
  const read = async () => (await call(storefront, 'GET', letter, undefined, token)).body;
  expect(await read()).toMatchObject({
    ...{ type: 'reading', title: 'attic', error_message: '-300 °C is below absolute zero' },
    template: { message_id: cold, origin: { system: 'storefront' }, data: { sensor: 'cellar', celsius: 11.5 } },
  });
  const { template } = (await read()) as Static<typeof LetterDetails>;
  const wrong = { ...template, data: { sensor: 'attic', celsius: 'cold' } };
  expect(await call(storefront, 'POST', `${letter}/edit`, { body: wrong, cycle: 0 }, token)).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining('data.celsius must be number') as string },
  });
  expect(await call(storefront, 'POST', `${letter}/edit`, { body: template, cycle: 0 }, token)).toMatchObject({
    status: 202,
  });
  await eventually(async () => expect(await read()).toMatchObject({ state: 'stored' }));
  await eventually(async () => {
    const { code, text } = await status();
    expect(text).toMatch(/Balanced.*Nothing is wrong/s);
    expect(code).toBe(0);
  });
});
