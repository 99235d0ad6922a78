import { defineConfig, defineKind, RetryLater, sendIn, startWeb, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { History } from '../../apis/web/history.ts';
import { Overview } from '../../apis/web/status/schema.ts';
import { get } from '../../apis/web/storefront.fixture.ts';
import { openConsumers } from '../../consumer/consumers.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';

test('waiting, running and past jobs are counted alike, however they were sent', async () => {
  const { env, query, publisher, start } = await openConsumers();
  let open = (): void => undefined;
  const gate = new Promise<void>((resolve) => (open = resolve));
  const started: string[] = [];
  const kindNamed = (name: string) =>
    defineKind({
      name,
      data: Type.Object({ n: Type.Integer() }),
      title: ({ n }) => `${name} ${n}`,
      lane: { concurrency: 3 },
      async handle({ n }) {
        started.push(`${name} ${n}`);
        await gate;
        if (n === 0) throw new RetryLater('1h');
      },
    });
  const [published, sent] = [kindNamed('published'), kindNamed('sent')];
  await start([published, sent]);
  const web = await startWeb(defineConfig({ kinds: [published, sent] }), {
    env: { ...deskSettings(), ...env, WEB_HTTP_PORT: '0' },
    logger: pino({ level: 'silent' }),
  });
  onTestFinished(() => {
    open();
    return web.stop();
  });
  const shows = (...kinds: object[]) =>
    eventually(async () => expect((await get(web, '/v0/overview', Overview)).body).toMatchObject({ kinds }));

  const began = Date.now();
  const all = Array.from({ length: 40 }, (_, n) => ({ n }));
  await publisher.sendMany(
    published,
    all.map((data) => ({ data })),
  );
  await sendIn({ query }, sent, all);
  const sentAt = Date.now();
  await shows(
    { waiting: 37, running: 3, waiting_in_broker: 37, waiting_is_exact: false },
    { waiting: 37, running: 3, waiting_in_broker: 0, waiting_is_exact: true },
  );
  await eventually(async () => {
    const running = await query<{ title: string }>(`select title from jobs where state = 'running' and attempt = 1`);
    expect(running.map(({ title }) => title).sort()).toEqual(started.toSorted());
  });

  const waited = Date.now() - sentAt;
  open();
  const done = { waiting: 0, running: 0, retrying: 1, stored: 39 };
  await shows(done, done);
  for (const { name } of [published, sent])
    await eventually(async () => {
      const { points, last_24h: day } = (await get(web, `/v0/history?kind=${name}&period=week`, History)).body;
      expect(day).toMatchObject({ succeeded: 39, failed: 1, dead: 0 });
      expect(points.slice(166).reduce((sum, { succeeded }) => sum + succeeded, 0)).toBe(39);
      expect(day.wait_p50_ms).toBeGreaterThan(0.9 * waited);
      expect(day.wait_p95_ms).toBeLessThan(1.1 * (Date.now() - began));
      expect(day.duration_p95_ms).toBeGreaterThan(day.duration_p50_ms ?? NaN);
    });
  await eventually(async () => expect(await query('table running')).toEqual([]));
});
