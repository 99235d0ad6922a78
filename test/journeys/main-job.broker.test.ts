import { afterEach, describe, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { drain, eachBroker, eachTransport, messagesIn } from '../harness/vhosts.ts';

const CASES = eachBroker().flatMap(({ title, broker }) =>
  eachTransport(broker).map(({ name, skipped }) => ({
    title: `${title}, transport ${name}${skipped}`,
    broker: skipped === '' ? broker : undefined,
    transport: name,
  })),
);

let stop: (() => Promise<void>) | undefined;
afterEach(async () => {
  await stop?.();
  stop = undefined;
});

for (const { title, broker, transport } of CASES) {
  describe.skipIf(broker === undefined)(title, () => {
    test('280 orders are stored, 120 are dead-lettered, every attempt is logged, and a second run has no effect', async () => {
      if (!broker) throw new Error('skipped above');
      const system = await createSharedSystem({ broker, sources: 2, env: { RETRY_TRANSPORT: transport } });
      stop = () => system.stop();
      const sources = await Promise.all([system.startSource(0), system.startSource(1), system.startConsumer()]);
      const apis = sources.slice(0, 2);

      for (const api of apis) {
        const inserted = await call(api, 'POST', '/v0/insert-data', { positive_inserts: 140, negative_inserts: 60 });
        expect(inserted.status).toBe(201);
        expect((await call(api, 'POST', '/v0/process/run?wait=true')).status).toBe(202);
      }
      const books = await system.untilBalanced();
      expect(books.map(({ stored, dead }) => ({ stored, dead }))).toEqual([
        { stored: 140, dead: 60 },
        { stored: 140, dead: 60 },
      ]);
      // Dead letters and records are published once their rows have been committed.
      await eventually(async () => {
        expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBe(120);
        expect(await system.recordedMessages()).toBe(400);
        expect(await system.wrongAttempts()).toEqual([]);
      });
      const recorded = await system.recordedAttempts();

      // A second run publishes nothing. After clear, a run publishes everything again, but without effect.
      for (const api of apis) {
        const again = await call(api, 'POST', '/v0/process/run?wait=true');
        expect(again.status).toBe(202);
        expect(again.body).toMatchObject({ published: 0 });
        expect((await call(api, 'POST', '/v0/process/clear')).status).toBe(200);
        expect((await call(api, 'POST', '/v0/process/run?wait=true')).body).toMatchObject({ published: 200 });
      }
      await system.untilBalanced();
      expect(await messagesIn(system.urls.rabbitmq, 'dlq_queue')).toBe(120);
      await eventually(async () => expect(await messagesIn(system.urls.rabbitmq, 'attempt_log')).toBe(0));
      expect(await system.recordedAttempts()).toBe(recorded);

      const deadLetters = await drain(system.urls.rabbitmq, 'dlq_queue');
      for (const { properties } of deadLetters) {
        expect(properties.headers).toMatchObject({
          attempt: 5,
          cycle: 0,
          'dead-letter-reason': 'attempts_exhausted',
          'dead-letter-error': 'simulated failure: succeeds at attempt 6',
        });
      }
    });
  });
}
