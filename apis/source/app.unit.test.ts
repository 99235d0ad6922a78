import { pino } from 'pino';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { createApp } from './app.ts';
import { ATTACHED_API } from './attached.ts';
import type { SourceServices } from './source.ts';

async function appWith(services: object) {
  const common = { system: 'plant', api: ATTACHED_API, database: { requirePrepared: () => undefined } };
  const app = await createApp({
    ...({ ...common, ...services } as SourceServices),
    registry: new Registry(),
    logger: pino({ level: 'silent' }),
  });
  onTestFinished(() => app.close());
  return app;
}

test('the API document of a source of attached tables has no words of the demonstration', async () => {
  const { body } = await (await appWith({})).inject({ url: '/docs/json' });
  expect(body).toContain('/v0/process/run');
  // The field `order` describes how a column is sorted.
  expect(body.replaceAll('"order"', '').match(/.{0,40}(order|product|endput|storefront|redis).{0,40}/gi)).toBeNull();
});

test('a source of attached tables shows its run in progress, and refuses a second one', async () => {
  const app = await appWith({
    inlet: { counts: () => Promise.resolve({ rows: 3, unpublished: 1 }) },
    publishing: {
      isRunning: () => true,
      isStopping: () => false,
      latest: () => undefined,
      start: () => Promise.resolve(),
    },
  });
  expect((await app.inject({ url: '/v0/process' })).json()).toEqual({
    system: 'plant',
    state: 'running',
    run: null,
    published: 0,
    rate: 0,
    rows: 3,
    unpublished: 1,
    tables: [],
    stopped: [],
  });
  expect((await app.inject({ method: 'POST', url: '/v0/process/run' })).json()).toMatchObject({
    statusCode: 409,
    code: 'RUN_IN_PROGRESS',
  });
});
