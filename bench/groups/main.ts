/**
 * `make bench WHAT=groups`: measures fairness, a shared rate, and the cost of scheduled messages and of a backlog. `--only` names the parts, separated
 * by commas. `--size` is the number of messages in the large group and in the large backlog. Ten times as many are scheduled.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createPublisher } from '../../index.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { inWords, keepResult, say } from '../figures.ts';
import { cpuBetween, cpuOf, describeSurroundings } from '../machine.ts';
import { perSecond } from '../result.ts';
import { lastCommitOf, type Services, type System, withServices } from '../system.ts';
import { GROUPS, numberOf, ordersOf, startOurs, withSystem } from './stage.ts';

type Row = [label: string, value: number];

const SIZE = 100_000;
const PARTS: Record<string, (services: Services) => Promise<Row[]>> = {
  fairness: async (services) => [
    await withSystem(services, (system) => measureFairness(system, 'slow')),
    await withSystem(services, (system) => measureFairness(system, 'slow_ordered')),
  ],
  rate: measureRate,
  scheduled: (services) => withSystem(services, measureScheduled),
  backlog: (services) => withSystem(services, measureBacklogs),
};

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: String(SIZE) },
    only: { type: 'string', default: Object.keys(PARTS).join() },
  },
});
const size = Number(values.size);
const parts = values.only.split(',').map((name) => {
  const part = PARTS[name];
  if (!part) throw new RangeError(`--only: "${name}" is not one of ${Object.keys(PARTS).join(', ')}`);
  return part;
});

const before = await describeSurroundings();
await withServices(async (services) => {
  const rows: Row[] = [];
  for (const part of parts) {
    const found = await part(services);
    for (const [label, value] of found) say(`${label}: ${inWords(value, 1)}`);
    rows.push(...found);
  }
  const surroundings = { ...before, ...services.versions };
  await keepResult(
    { name: 'groups', of: 'One run', surroundings, head: ['fairness, limits and backlogs', ''], rows },
    { name: 'latest-groups', isLatest: size === SIZE && parts.length === Object.keys(PARTS).length },
  );
});
process.exit(0);

/** The time runs from the first `send` of the small group to the commit of its last row. */
async function measureFairness(system: System, kind: string): Promise<Row> {
  const { endput, rabbitmq } = system.urls;
  const ours = await startOurs(system, kind);
  const orders = await queryOnce<{ id: number }>(endput, ordersOf(11, size));
  const publisher = createPublisher(rabbitmq, { prefix: '' });
  const send = (group: string, order: { id: number }) =>
    publisher.send(kind, { ...order, system: group }, { key: String(order.id) });
  try {
    await ours.send(kind, size, { groups: 1 });
    // This opens the connection.
    for (const order of orders.splice(0, 1)) await send('other', order);
    await ours.untilAccepted();
    const startedAt = Date.now();
    for (const order of orders) await send('small', order);
    await ours.until(endput, `select count(*) from orders where system = 'small'`, orders.length);
    const milliseconds = (await lastCommitOf(endput, `orders where system = 'small'`)) - startedAt;
    say(`${inWords(await numberOf(endput, 'select count(*) from orders'))} messages were done by then`);
    const order = kind === 'slow' ? 'not ordered' : 'ordered';
    return [`10 messages of a group after ${inWords(size)} of another one, ${order}, ms`, Math.round(milliseconds)];
  } finally {
    await publisher.close();
  }
}

async function measureRate(services: Services): Promise<Row[]> {
  const calls: number[] = [];
  const provider = createServer((_, response) => {
    calls.push(performance.now());
    response.end();
  }).listen(0, '127.0.0.1');
  await once(provider, 'listening');
  const during = async (what: string, work: () => Promise<void>): Promise<Row[]> => {
    const began = performance.now();
    await work();
    const own = calls.filter((at) => at >= began);
    const most = Math.max(...own.map((from) => own.filter((at) => at >= from && at < from + 1_000).length));
    return [
      [`calls/s at a total rate of 10/s, ${what}, mean`, perSecond(own.length, performance.now() - began)],
      [`calls/s at a total rate of 10/s, ${what}, busiest second`, most],
    ];
  };
  const measure = async (system: System) => {
    const ours = await startOurs(system, 'call');
    const consumers = [ours.consumer, await ours.startConsumer('second'), await ours.startConsumer('third')];
    await ours.send('call', 3_000);
    await ours.untilAccepted();
    const steady = await during('three consumers', () => sleep(10_000));
    const restarting = await during('while they restart in turn', async () => {
      for (const consumer of consumers) {
        await consumer.stop();
        await ours.startConsumer(consumer.name);
        await sleep(2_000);
      }
    });
    return [...steady, ...restarting];
  };
  const settings = { PROVIDER_URL: `http://127.0.0.1:${(provider.address() as AddressInfo).port}` };
  return withSystem(services, measure, settings).finally(() => provider.close());
}

/** The scheduled messages are in the same lane and groups as the ordered ones. */
async function measureScheduled(system: System): Promise<Row[]> {
  const ours = await startOurs(system, 'plain', 'ordered');
  const measure = async () => ({
    plain: (await ours.measure('plain', size / 5)).rate,
    ordered: (await ours.measure('ordered', size / 5)).rate,
  });
  // The first round is the warm-up.
  await measure();
  const without = await measure();
  // The source publishes one part while the next one is written.
  for (let part = 0; part < 10; part += 1) await ours.send('ordered', size, { isScheduled: true });
  await ours.untilAccepted();
  const { plain, ordered } = await measure();
  const what = `with ${inWords(size * 10)} scheduled messages, % of that with none`;
  return [
    [`rate without groups ${what}`, Math.round((100 * plain) / without.plain)],
    [`rate in ${inWords(GROUPS)} ordered groups ${what}`, Math.round((100 * ordered) / without.ordered)],
  ];
}

/** Each backlog is accepted while the lane is paused. The same number of messages is measured for both. */
async function measureBacklogs(system: System): Promise<Row[]> {
  const { endput } = system.urls;
  const ours = await startOurs(system, 'ordered');
  const [measured, count] = [size / 10, 'select count(*) from orders'];
  await ours.measure('ordered', measured);
  const pause = (time: string) => queryOnce(endput, `update ingestion.lanes set paused_at = ${time}`);
  const cpuWith = async (backlog: number) => {
    await pause('now()');
    await ours.send('ordered', backlog);
    await ours.untilAccepted();
    await system.settleDown();
    const [storedBefore, cpuBefore] = [await numberOf(endput, count), await system.readCpu()];
    await pause('null');
    await ours.until(endput, count, storedBefore + measured);
    const [cpuAfter, stored] = await Promise.all([system.readCpu(), numberOf(endput, count)]);
    return cpuOf(cpuBetween(cpuBefore, cpuAfter, stored - storedBefore).cpu);
  };
  const [small, large] = [await cpuWith(measured), await cpuWith(size)];
  const what = `with a backlog of ${inWords(size)}, % of that with ${inWords(measured)}`;
  return [[`CPU time per message in ${inWords(GROUPS)} ordered groups ${what}`, Math.round((100 * large) / small)]];
}
