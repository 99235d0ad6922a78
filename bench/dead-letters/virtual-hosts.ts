/** `make bench WHAT=virtual-hosts`: measures what an idle desk costs with 1, 20 and 200 virtual hosts. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { allowVhost } from '../../test/harness/secret.ts';
import { withChannel } from '../../test/harness/vhosts.ts';
import { OPEN_DESK } from '../../test/harness/secret.ts';
import { keepResult } from '../figures.ts';
import { describeSurroundings, readCpu, readPeakMegabytes } from '../machine.ts';
import { openSystem, type Services, withServices } from '../system.ts';
import { IN_STATE } from './stage.ts';

const SIZES = [1, 20, 200];
/** How long we measure, in milliseconds. */
const WINDOW = 30_000;
const nameOf = (n: number) => `team-${n}`;

async function addVirtualHost({ rabbitmq }: Services, name: string): Promise<void> {
  await callManagement(rabbitmq.managementUrl, `/vhosts/${name}`, 'PUT');
  await allowVhost(rabbitmq.managementUrl, name);
  await withChannel(`${rabbitmq.url}/${name}`, async (channel) => {
    await channel.assertQueue('billing.dlq');
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
  });
}

/** Resolves with the percentage of a core that each process has used within the window. */
async function measureCpu(
  watched: readonly { name: string; pid: number | undefined }[],
  scrape?: () => Promise<unknown>,
) {
  const [before, began] = [await readCpu(watched), performance.now()];
  for (let half = 0; half < 2; half += 1) await Promise.all([scrape?.(), sleep(WINDOW / 2)]);
  const [after, took] = [await readCpu(watched), performance.now() - began];
  return (name: string) => Math.round((Number(after?.processes[name]) - Number(before?.processes[name])) / took) / 10;
}

async function measure(services: Services, size: number): Promise<number[]> {
  const { rabbitmq } = services;
  const system = await openSystem(services);
  const { endput } = system.urls;
  const alone = await measureCpu(services.all);
  const args = ['--vhost', 'team-*', '--take', 'billing.dlq', '--retry', '10s'];
  // With a login link instead of a password, a desk would ignore DESK_READING.
  const env = { ATTEMPT_LOG_URL: endput, ...OPEN_DESK };
  const desk = await system.start({ name: 'desk', main: 'desk', args, portName: 'WEB_HTTP_PORT', env });
  const count = async (text: string, values?: unknown[]) =>
    (await queryOnce<{ n: number }>(endput, text, values))[0]?.n;
  const deadline = performance.now() + 300_000;
  while ((await count('select count(*)::int as n from ingestion.letter_origins')) !== size) {
    if (performance.now() > deadline) throw new Error('timed out while waiting for the virtual hosts');
    await sleep(500);
  }
  const scrape = async () => (await fetch(`${desk.url}/metrics`)).text();
  await Promise.all([scrape(), sleep(WINDOW / 2)]);
  const cpuOf = await measureCpu([...services.all, { name: 'desk', pid: desk.pid }], scrape);
  const connections = (await callManagement(rabbitmq.managementUrl, '/connections?columns=name')) as unknown[];

  const began = performance.now();
  await withChannel(`${rabbitmq.url}/${nameOf(size)}`, async (channel) => {
    channel.sendToQueue('billing.dlq', Buffer.from('{}'));
    await channel.waitForConfirms();
  });
  await eventually(async () => {
    if ((await count(IN_STATE, ['dead'])) !== 1) throw new Error('the desk has not read the letter');
  });
  const seconds = Math.round((performance.now() - began) / 100) / 10;
  const { desk: megabytes = NaN } = await readPeakMegabytes([{ name: 'desk', pid: desk.pid }]);
  await system.close();
  return [connections.length, cpuOf('desk'), megabytes, cpuOf('endput'), cpuOf('rabbitmq'), alone('rabbitmq'), seconds];
}

const LABELS = [
  ...['connections to RabbitMQ', "the desk's CPU, % of a core", "the desk's peak memory, MB", "PostgreSQL's CPU, %"],
  ...["RabbitMQ's CPU, %", "RabbitMQ's CPU without the desk, %", 'until one new letter was read, s'],
];

const before = await describeSurroundings();
await withServices(async (services) => {
  const columns: number[][] = [];
  let added = 0;
  for (const size of SIZES) {
    while (added < size) await addVirtualHost(services, nameOf((added += 1)));
    columns.push(await measure(services, size));
  }
  await keepResult(
    {
      name: 'virtual-hosts',
      of: `an idle desk for ${WINDOW / 1_000} s, with one dead-letter queue in each virtual host, and a scrape of /metrics every ${WINDOW / 2_000} s`,
      surroundings: { ...before, ...services.versions },
      head: ['virtual hosts', ...SIZES.map(String)],
      rows: LABELS.map((label, n) => [label, ...columns.map((column) => column[n] ?? NaN)]),
    },
    { name: 'latest-virtual-hosts', isLatest: true },
  );
});
process.exit(0);
