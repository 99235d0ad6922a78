/** `make bench WHAT=explaining`: measures how long the desk takes to explain, filter and search the dead letters of one queue. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { gzipSync } from 'node:zlib';
import type { ConfirmChannel } from 'amqplib';
import type { Explanation } from '../../apis/web/desk/explanation.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { OPERATOR } from '../../test/harness/secret.ts';
import { inWords, keepResult } from '../figures.ts';
import { describeSurroundings, readPeakMegabytes } from '../machine.ts';
import { medianBy } from '../result.ts';
import { call, type System, withServices } from '../system.ts';
import { IN_STATE, withQueues } from './stage.ts';

const PROGRAMS = 'bench/dead-letters/programs.ts';

const { values } = parseArgs({ options: { size: { type: 'string' } } });
const letters = Number(values.size ?? 300_000);
if (!Number.isInteger(letters) || letters < 1_000) throw new RangeError('--size must be an integer of at least 1,000');
const ROUNDS = 3;
/** One message in this many has no fault. */
const HEALTHY = 21;
const messages = Math.ceil((letters * HEALTHY) / (HEALTHY - 1));

/** The faults are one currency, and the refunds of one tenant. */
function paymentOf(n: number) {
  const hash = Math.imul(n, 2_654_435_761) >>> 8;
  const fault = n % HEALTHY === 0 ? undefined : n % 3 === 0 ? 'refund' : 'currency';
  const tenant = fault === 'refund' ? 'acme' : (['acme', 'globex', 'initech', 'umbrella'][hash % 4] ?? '');
  const isRefund = fault === 'refund' || (tenant !== 'acme' && hash % 5 === 0);
  const body = {
    ...{ invoice: `INV-${n}`, currency: fault === 'currency' ? 'CHF' : ['EUR', 'USD', 'GBP'][hash % 3] },
    ...{ amount: (hash % 50_000) / 100, customer: { id: hash % 9_000, country: ['DE', 'FR', 'GB'][hash % 3] } },
    note: 'x'.repeat(200),
  };
  return { key: isRefund ? 'order.refunded' : 'order.paid', tenant, body };
}

async function fill(system: System, channel: ConfirmChannel, isPacked: boolean): Promise<void> {
  const { endput } = system.urls;
  await channel.bindQueue('billing', 'amq.topic', '#');
  await channel.consume('billing', (one) => one && channel.reject(one, false));
  for (let n = 1; n <= messages; n += 1) {
    const { key, tenant, body } = paymentOf(n);
    const json = Buffer.from(JSON.stringify(body));
    channel.publish('amq.topic', key, isPacked ? gzipSync(json) : json, { messageId: String(n), headers: { tenant } });
    if (n % 1_000 === 0) await channel.waitForConfirms();
  }
  const deadline = performance.now() + 120_000 + messages * 2;
  while ((await queryOnce<{ n: number }>(endput, IN_STATE, ['dead']))[0]?.n !== messages) {
    await system.checkAlive();
    if (performance.now() > deadline) throw new Error('timed out while waiting for the letters');
    await sleep(500);
  }
  // Real retries would take hours, because we slow them down for a service that rejects nearly all.
  await queryOnce(
    endput,
    `update ingestion.messages set state = 'stored', cycle = 1, died_at = null, reason = null, cause_key = null, error_kind = null,
            error_message = null, changed_at = now() where split_part(title, ' ', 2)::int % ${HEALTHY} = 0`,
  );
  await queryOnce(endput, 'vacuum analyze');
}

const LIST = '/dead-letters?queue=billing&limit=50';
const REQUESTS = {
  '`explain`': ['/dead-letters/explanation?queue=billing'],
  'all requests of the page of the queue, together': [
    ...['/dead-letters/explanation?queue=billing', '/queue?name=billing', '/queue/deaths?name=billing'],
    ...[LIST, '/dead-letters/groups?queue=billing'],
  ],
  'the first 50 letters of a group': [`${LIST}&where=body.currency=CHF`],
  'the causes of a group with two thirds of the letters': [
    '/dead-letters/groups?queue=billing&where=body.currency=CHF',
  ],
  '`--where` for one invoice': [`${LIST}&where=body.invoice=INV-1234`],
  '`--search` for that invoice': [`${LIST}&q="INV-1234"`],
  '`--where` for a range that no letter is in': [`${LIST}&where=body.amount<0`],
};

/** Resolves with the median milliseconds of each request, and then the peak memory. */
async function measure(system: System, channel: ConfirmChannel, isPacked: boolean): Promise<number[]> {
  const start = (role: string, portName: string) =>
    system.start({ name: role, main: PROGRAMS, args: [role], portName });
  const web = await start('web', 'WEB_HTTP_PORT');
  await start('consumer', 'CONSUMER_HTTP_PORT');
  await fill(system, channel, isPacked);
  const { token } = await call<{ token: string }>(web, 'POST', '/login', OPERATOR);
  const get = <Answer>(path: string) => call<Answer>(web, 'GET', path, undefined, token);
  const { groups } = await get<Explanation>('/dead-letters/explanation?queue=billing');
  const found = groups.map(({ where }) => where.toSorted().join(' ')).join(', ');
  if (found !== 'body.currency=CHF, header.tenant=acme key=order.refunded') throw new Error(`wrong groups: ${found}`);
  const times = Object.values(REQUESTS).map((): number[] => []);
  for (let round = 0; round < ROUNDS; round += 1)
    for (const [n, paths] of Object.values(REQUESTS).entries()) {
      const began = performance.now();
      await Promise.all(paths.map(get));
      times[n]?.push(Math.round(performance.now() - began));
    }
  const peaks = await readPeakMegabytes([{ name: 'web', pid: web.pid }]);
  return [...times.map((all) => medianBy(all, Number) ?? NaN), Math.round(peaks.web ?? NaN)];
}

const before = await describeSurroundings();
await withServices(async (services) => {
  const plain = await withQueues(services, (system, channel) => measure(system, channel, false));
  const packed = await withQueues(services, (system, channel) => measure(system, channel, true));
  const labels = [...Object.keys(REQUESTS).map((label) => `${label}, ms`), "the web process's peak memory, MB"];
  await keepResult(
    {
      name: 'explaining',
      of: `${inWords(letters)} dead letters, median of ${ROUNDS} rounds`,
      surroundings: { ...before, ...services.versions },
      head: ['', 'JSON', 'gzip'],
      rows: labels.map((label, n) => [label, plain[n] ?? NaN, packed[n] ?? NaN]),
    },
    { name: 'latest-explaining', isLatest: values.size === undefined },
  );
});
process.exit(0);
