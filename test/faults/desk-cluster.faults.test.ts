// Stops one node of a cluster while the desk retries another program's messages, and counts the deliveries at its service.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { privateCluster } from '../harness/private-cluster.ts';
import { type Nodes, openDesk } from './desk-cluster/desk.ts';
import { type Scenario, SCENARIOS, type Script } from './desk-cluster/scenarios.ts';
import { wanted, wantedGround } from './form.ts';
import { groundsHere } from './transports.ts';

const scenarios = SCENARIOS.filter(({ name }) => wanted.test(name));

for (const { title, broker } of groundsHere().filter(({ transport }) => transport === 'ttl'))
  describe.skipIf(!broker || !wantedGround.test(title) || scenarios.length === 0)(
    `${title}, the desk on a cluster of three`,
    () => {
      const closers = createClosers(silent);
      const failures = new Map<Scenario, unknown>();
      afterAll(() => closers.closeAll());

      // A restart of a node takes longer than all the rest, so the scenarios run together, and the tests only report their results.
      beforeAll(async () => {
        const cluster = await privateCluster(broker?.serverDir ?? '');
        closers.push('cluster', () => cluster.remove());
        const [home, other, stopping] = cluster.nodes;
        if (!home || !other || !stopping) throw new Error('the cluster has fewer than three nodes');
        const nodes: Nodes = { home, other, stopping };
        async function* play(scenario: Scenario): Script {
          yield* scenario.play(await openDesk(nodes, scenario, closers));
        }
        const scripts = new Map(scenarios.map((one) => [one, play(one)]));

        async function playUntil(request: string | undefined): Promise<void> {
          const playing = [...scripts].map(async ([scenario, script]) => {
            try {
              if (!failures.has(scenario)) expect((await script.next()).value).toBe(request);
            } catch (error) {
              failures.set(scenario, error);
            }
          });
          await Promise.all(playing);
        }
        await playUntil('stop the node');
        await stopping.stop();
        await playUntil('start the node');
        await stopping.start();
        await playUntil(undefined);
      }, 1_800_000);

      for (const scenario of scenarios)
        test(scenario.name, () => {
          if (failures.has(scenario)) throw failures.get(scenario);
        });
    },
  );
