import { describe, expect, onTestFinished, test } from 'vitest';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { explainLetters } from '../../cli/desk/explain.ts';
import { deadLettersOf } from '../../index.ts';
import { systemFor } from '../../plugins/queues/hazards.fixture.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { brokerIn } from '../plan/look.ts';
import { DEPLOYS_KEPT, readDeploys, recordDeploy } from '../store/deploys.ts';
import { deploysTask } from './task.ts';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, deploys`, () => {
    test('two consumers record one deploy, which the chart and the explanation show until newer ones replace it', async () => {
      const kinds = [deadLettersOf('billing.dlq')];
      const system = await systemFor(broker, { hasOwnQueues: false, kinds });
      const { env, pool, channel } = system;
      await system.declare('billing', 'billing.dlq');
      async function startService() {
        const options = { heartbeat: 60, prefix: '', name: 'service', isForeign: true };
        const connection = await openConnection(env.RABBITMQ_URL, options);
        onTestFinished(connection.close);
        const own = await connection.model.createChannel();
        await own.consume('billing', (delivery) => delivery && own.reject(delivery, false), { consumerTag: 'billing' });
        return connection;
      }
      const consumers = [brokerIn(env), brokerIn(env)].map((rabbitmq) => ({
        surveyor: surveyorOf(rabbitmq, { url: undefined }, rabbitmq),
        task: deploysTask({ kinds: system.config.kinds, pool, configuration: { rabbitmq }, isConsuming: () => true }),
      }));
      /** Lets both consumers survey until they see a connection other than `former`, and resolves with it. */
      const follow = (former?: string) =>
        Promise.all(
          consumers.map(({ surveyor, task }) =>
            eventually(async () => {
              const connections = (await surveyor.read(performance.now())).survey?.queues.get('billing')?.connections;
              await task.runOnce(new AbortController().signal);
              expect(connections).toEqual([expect.not.stringContaining(former ?? 'none')]);
              return connections?.[0];
            }),
          ),
        );
      const old = await startService();
      const [former] = await follow();
      await old.close();
      const before = Date.now();
      await startService();
      const after = Date.now();
      for (const n of [1, 2, 3]) channel.publish('events', 'to.billing', Buffer.from(JSON.stringify({ n })));
      await follow(former);

      const deploys = await readDeploys(pool, 'billing');
      expect(deploys).toEqual([expect.toSatisfy((at: number) => at >= before - 1_000 && at <= after + 1_000)]);
      await system.untilLetters('', [{ state: 'dead' }, { state: 'dead' }, { state: 'dead' }]);
      const times = deploys.map((at) => new Date(at).toISOString());
      expect(await system.get('/v0/queue/deaths?name=billing')).toMatchObject({ deploys: times });
      const { text } = await runAction(
        system.url,
        (terminal) => explainLetters(terminal, { queue: 'billing' }),
        false,
        env,
      );
      expect(text).toContain('They began just after a deploy');

      for (let n = 1; n <= DEPLOYS_KEPT.perQueue; n += 1)
        await recordDeploy(pool, { queue: 'billing', at: after + n * 10_000, connections: [String(n)] });
      expect((await readDeploys(pool, 'billing'))[0]).toBeCloseTo(after + 10_000, 0);
    });
  });
}
