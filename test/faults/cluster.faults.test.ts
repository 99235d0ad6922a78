import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { describeSurroundings } from '../../bench/machine.ts';
import { redisUrl } from '../harness/context.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { privateCluster, type ClusterNode, type PrivateCluster } from '../harness/private-cluster.ts';
import type { OurProcess } from '../harness/processes.ts';
import { createSystem, type System } from '../harness/system.ts';
import { createVhost, allBrokers } from '../harness/vhosts.ts';
import { printedBy } from './checker/program.fixture.ts';
import { whereabouts } from './checker/system.fixture.ts';
import { keepFlowing, watchProgress } from './cluster-flow.ts';
import { keepClusterMeasurement } from './cluster-results.ts';
import { isWhole, wanted } from './form.ts';

/** Clusters are only supported on 4.3, because earlier series use another metadata store. */
const [on = { title: 'RabbitMQ 4.3 (SKIPPED: no broker)', broker: undefined }] = allBrokers().filter(({ title }) =>
  title.startsWith('RabbitMQ 4.3'),
);

/** Milliseconds. The actual times are measured and printed. */
const TIMEOUT = 300_000;

/**
 * The limits in seconds after a node is killed or isolated. `standstill`: until orders are stored again. `held`: until the orders
 * from before the fault are stored.
 */
const LIMITS = { standstill: 30, held: 70 };

const inSeconds = (milliseconds: number) => Math.round(milliseconds / 100) / 10;

describe.skipIf(on.broker === undefined)(`a cluster of three, ${on.title}`, () => {
  let cluster: PrivateCluster;
  let vhost: Awaited<ReturnType<typeof createVhost>>;
  let databases: Awaited<ReturnType<typeof createDatabase>>[];
  let system: System;
  let apis: OurProcess[];
  let consumers: OurProcess[];

  beforeAll(async () => {
    cluster = await privateCluster(on.broker?.serverDir ?? '');
  }, TIMEOUT);
  afterAll(() => cluster.remove());

  beforeEach(async () => {
    vhost = await createVhost({
      url: cluster.nodes[0]?.url ?? '',
      managementUrl: cluster.nodes[0]?.managementUrl ?? '',
    });
    databases = await Promise.all([1, 2, 3, 4].map(() => createDatabase()));
    const [source1 = '', source2 = '', endput = '', attemptLog = ''] = databases.map(({ url }) => url);
    system = createSystem(
      {
        rabbitmq: cluster.urls(vhost.name),
        management: cluster.managementUrls,
        redis: redisUrl(),
        sources: [source1, source2],
        endput,
        attemptLog,
      },
      {
        RETRY_DELAYS: '500ms',
        QUEUE_MEMBERS: '3',
        // The default.
        RABBITMQ_HEARTBEAT: '10',
      },
    );
    apis = await Promise.all([system.startSource(0), system.startSource(1)]);
    consumers = await Promise.all([system.startConsumer(), system.startConsumer()]);
  }, TIMEOUT);
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') process.stderr.write(`${system.logs()}\n`);
    await system.stop();
    await vhost.delete();
    await Promise.all(databases.map((database) => database.drop()));
  }, TIMEOUT);

  /** The node that a consumer is connected to, according to its log. */
  function nodeOf(consumer: OurProcess | undefined): ClusterNode {
    const said = consumer?.logLines().findLast((line) => line.includes('"consuming"')) ?? '{}';
    const { node: host } = JSON.parse(said) as { node?: string };
    const found = cluster.nodes.find(({ url }) => new URL(url).host === host);
    if (!found) throw new Error(`no node has the address ${host}`);
    return found;
  }

  async function leader(): Promise<ClusterNode> {
    const queue = await cluster.queue(vhost.name, 'primary_queue');
    const found = cluster.nodes.find(({ name }) => name === queue.leader);
    if (!found) throw new Error('primary_queue has no leader');
    return found;
  }

  /** The ID of the last row in each source, and the number of valid rows up to it. */
  const rowsSoFar = () =>
    Promise.all(
      system.urls.sources.map(async (url, index) => {
        const [row] = await queryOnce<{ last: string; storable: number }>(
          url,
          'select coalesce(max(id), 0) as last, (count(*) filter (where security_check))::int as storable from orders',
        );
        if (!row) throw new Error('no count');
        return { system: system.systemName(index), ...row };
      }),
    );

  async function untilStored(rows: Awaited<ReturnType<typeof rowsSoFar>>): Promise<void> {
    await eventually(
      async () => {
        for (const { system: name, last, storable } of rows) {
          const [row] = await system.endput<{ n: number }>(
            'select count(*)::int as n from orders where system = $1 and source_id <= $2 and security_check',
            [name, last],
          );
          if (row?.n !== storable) throw new Error(`${row?.n} of ${storable} orders of ${name} are stored`);
        }
      },
      TIMEOUT,
      100,
    );
  }

  /**
   * Causes a fault while orders flow. Afterwards every row must be stored once or dead, and every attempt must be recorded once.
   * `inflict` resolves when the fault is over.
   */
  async function balancesAlthough(fault: string, inflict: () => Promise<void>, limits: typeof LIMITS): Promise<void> {
    const surroundings = await describeSurroundings();
    const flow = keepFlowing(apis);
    const progress = watchProgress(system);
    try {
      await progress.untilMore(1_000, TIMEOUT);
      const rows = await rowsSoFar();
      const at = Date.now();
      let settledAt = Number.NaN;
      const held = untilStored(rows).then(() => (settledAt = Date.now()));
      await Promise.all([inflict(), held]);
      await progress.untilMore(500, TIMEOUT);
      const until = Date.now();
      await flow.stop();

      const books = await system.untilBalanced(TIMEOUT);
      expect(books.every(({ rows, stored, dead }) => rows > 0 && rows === stored + dead)).toBe(true);
      await eventually(async () => {
        expect(await system.recordedMessages()).toBe(books.reduce((sum, { rows }) => sum + rows, 0));
        expect(await system.wrongAttempts()).toEqual([]);
      }, TIMEOUT);
      // Unacknowledged messages of a lost connection, including records, return to their queue after up to a minute.
      const how = [...whereabouts(system), '--settled'];
      await eventually(async () => expect((await printedBy(how)).deviations).toEqual({}), TIMEOUT);

      const measured = {
        fault,
        broker: on.broker?.version ?? '',
        orders: books.reduce((sum, { rows }) => sum + rows, 0),
        standstillSeconds: inSeconds(progress.longestPause(at, until)),
        slowSeconds: inSeconds(progress.longestSlump(at, until, progress.rateUpTo(at) / 2)),
        heldSeconds: inSeconds(settledAt - at),
        surroundings,
      };
      // Only `make faults` may change files of the checkout.
      if (isWhole) keepClusterMeasurement(measured);
      process.stdout.write(
        `${fault}: ${measured.orders} orders; longest standstill ${measured.standstillSeconds} s, less than half the ` +
          `previous rate for up to ${measured.slowSeconds} s, all orders from before the fault stored after ` +
          `${measured.heldSeconds} s (load ${surroundings.loadBefore})\n`,
      );
      // In the short form, other test files compete for the CPU, so its times say nothing about the system.
      if (!isWhole) return;
      expect(measured.standstillSeconds).toBeLessThanOrEqual(limits.standstill);
      expect(measured.heldSeconds).toBeLessThanOrEqual(limits.held);
    } finally {
      await progress.stop();
    }
  }

  test('every queue has a member on all three nodes', async () => {
    const queues = ['primary_queue', 'dlq_queue', 'attempt_log', 'quarantine', 'wait_500'];
    for (const queue of queues) {
      const { members } = await cluster.queue(vhost.name, queue);
      expect(members.toSorted()).toEqual(cluster.nodes.map(({ name }) => name));
    }
  });

  /** Declares the test for a fault. The variable FAULT selects tests by name. */
  function withstands(fault: string, inflict: () => Promise<void>, { isShort = false, limits = LIMITS } = {}): void {
    const skipped = wanted.test(fault) && (isWhole || isShort) ? '' : ' (SKIPPED: only make faults runs all faults)';
    test.skipIf(skipped)(`the flow recovers and loses no order: ${fault}${skipped}`, () =>
      balancesAlthough(fault, inflict, limits),
    );
  }

  withstands(
    'the leader of primary_queue is killed',
    async () => {
      const node = await leader();
      await node.kill();
      await sleep(10_000);
      await node.start();
    },
    { isShort: true },
  );

  withstands('a node is killed', async () => {
    const node = nodeOf(consumers[0]);
    await node.kill();
    await sleep(10_000);
    await node.start();
  });

  withstands(
    'a minority is cut off',
    async () => {
      await cluster.isolate(nodeOf(consumers[0]));
      await sleep(isWhole ? 60_000 : 20_000);
      await cluster.rejoin();
    },
    { isShort: true },
  );

  withstands(
    'a node hangs',
    async () => {
      const node = nodeOf(consumers[0]);
      node.pause();
      await sleep(90_000);
      node.resume();
    },
    // The others wait a minute for the node, and another minute for its unacknowledged messages.
    { limits: { standstill: 60, held: 150 } },
  );

  withstands(
    'a rolling restart',
    async () => {
      for (const node of cluster.nodes) {
        await node.stop();
        await node.start();
      }
    },
    // Three restarts may take three times as long.
    { limits: { ...LIMITS, held: 3 * LIMITS.held } },
  );
});
