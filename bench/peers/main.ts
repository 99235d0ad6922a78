/**
 * `make bench-peers`: moves `--size` orders with other libraries and with this system, in turns. The result is the median of `--rounds`.
 * `--only` names the libraries, separated by commas, and `--with-failures` those of them that also run the much longer job with failures. With
 * `--store`, each order is inserted by a statement of its own, in a transaction, which only libraries with PostgreSQL offer. The time of
 * each run ends when the last attempt record is committed, which is the last thing that each of them does for an order.
 */
import { parseArgs } from 'node:util';
import { reasonOf } from '../../runtime/logger.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { aligned, inWords, keepResult, say, tableOfResult } from '../figures.ts';
import { cpuOf, describeSurroundings, sum } from '../machine.ts';
import { runScenario, timeLoad } from '../measure.ts';
import { expectFigures, medianBy, perSecond } from '../result.ts';
import { lastCommitOf, openSystem, type Services, withServices } from '../system.ts';
import { createTables } from './tables.ts';

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '20000' },
    rounds: { type: 'string', default: '5' },
    only: { type: 'string' },
    store: { type: 'boolean', default: false },
    'with-failures': { type: 'string' },
  },
});
const orders = Number(values.size);
const US = 'this system';
const ALL = values.store ? ['Graphile Worker'] : ['BullMQ', 'Graphile Worker', 'amqplib', 'Rascal'];
const NAMES = chosenBy('only', ALL);
const WITH_FAILURES = values.store ? [] : chosenBy('with-failures', NAMES.slice(1));

function chosenBy(option: 'only' | 'with-failures', libraries: string[]): string[] {
  const names = values[option]?.split(',').map((name) => name.trim()) ?? libraries;
  const unknown = names.find((name) => !libraries.includes(name));
  if (unknown !== undefined) throw new RangeError(`--${option}: "${unknown}" is not one of ${libraries.join(', ')}`);
  return [US, ...libraries.filter((name) => names.includes(name))];
}

/** `rate`: orders per second if all succeed, otherwise attempts per second. `cpu`: µs for one of them, in all processes. */
type Found = Record<'rate' | 'cpu', number>;

const before = await describeSurroundings();
await withServices(async (services) => {
  const surroundings = { ...before, ...services.versions };
  const found: (Found & { name: string; fails: boolean })[] = [];
  const runs = [false, true].flatMap((fails) => (fails ? WITH_FAILURES : NAMES).map((name) => ({ name, fails })));
  for (const { name, fails } of Array.from({ length: Number(values.rounds) }, () => runs).flat()) {
    const what = fails ? 'attempts/s with failures' : 'orders/s, all succeed';
    try {
      const one = await (name === US ? measureUs(services, fails) : measurePeer(services, name, fails));
      found.push({ name, fails, ...one });
      say(`${name}: ${inWords(one.rate)} ${what}, ${inWords(one.cpu)} µs of CPU for one`);
    } catch (error) {
      say(`${name}: ${what} FAILED: ${reasonOf(error)}`);
    }
  }
  const median = (name: string, fails: boolean, of: keyof Found) => {
    if (fails && !WITH_FAILURES.includes(name)) return '';
    const rounds = found.filter((one) => one.name === name && one.fails === fails);
    return medianBy(rounds, (one) => one[of])?.[of] ?? 'failed';
  };
  const runsOfEach = values.rounds === '1' ? 'one run each' : `median of ${values.rounds} runs`;
  const job = `${inWords(orders)} orders from two source databases to a third one, every attempt recorded`;
  if (values.store) {
    const of = `${job}; each order is inserted by a statement of its own, in a transaction (this system: \`store\`); ${runsOfEach}`;
    const head = ['', 'orders/s, one insert each, in a transaction', 'CPU µs per order'];
    const rows = NAMES.map((name) => [name, median(name, false, 'rate'), median(name, false, 'cpu')]);
    say(`\n${of}\n\n${aligned(tableOfResult({ head, rows }))}`);
    say(
      'This result is not saved, because Graphile Worker gets a transaction that its idempotent insert does not need.',
    );
    return;
  }
  const rows = NAMES.map((name) => [
    ...[name, median(name, false, 'rate'), median(name, true, 'rate')],
    ...[median(name, false, 'cpu'), median(name, true, 'cpu')],
  ]);
  const what =
    'with failures, 3 of 10 orders, evenly spread, never succeed and the others succeed at attempt 1 to 5, with 1 s between attempts';
  const of = `${job}; ${what} (this system: transport ${services.transports.at(-1) ?? 'ttl'}); ${runsOfEach}`;
  const head = ['', 'orders/s, all succeed', 'attempts/s with failures', 'CPU µs per order', 'CPU µs per attempt'];
  const name = orders === 200_000 ? 'peers-200000' : 'peers';
  const isLatest = orders === 200_000 || (orders === 20_000 && WITH_FAILURES.length > ALL.length);
  await keepResult({ name, of, surroundings, head, rows }, { name: `latest-${name}`, isLatest });
});
process.exit(0);

async function measureUs(services: Services, fails: boolean): Promise<Found> {
  const transport = services.transports.at(-1) ?? 'ttl';
  const failures = { transport, isInterleaved: true };
  const found = await runScenario(services, orders, {
    arrival: 'flowing',
    stores: values.store,
    ...(fails && failures),
  });
  const { attempts = orders, attemptsPerSecond = 0 } = found;
  return { rate: attemptsPerSecond, cpu: (cpuOf(found.cpu) * orders) / attempts };
}

/** Moves the orders with `peers.js` and checks that each order and each attempt was stored once. */
async function measurePeer(services: Services, peer: string, fails: boolean): Promise<Found> {
  const system = await openSystem(services);
  try {
    const { endput, attemptLog, sources } = system.urls;
    await createTables(system);
    const succeedsAt = fails ? 'case when id % 10 < 7 then 1 + id / 10 % 5 else 6 end' : '1';
    const insert = `insert into orders select $1, id, 'Product ' || id, 1 + id % 999, id % 10 < 7, now(), ${succeedsAt}
                      from generate_series(1, $2::int) id`;
    for (const [index, url] of sources.entries()) await queryOnce(url, insert, [`system_${index + 1}`, orders / 2]);
    const args = [peer, JSON.stringify(system.urls), String(orders), ...(values.store ? ['store'] : [])];
    const { startedAt, used } = await timeLoad(system, 'peer', args, orders, 'bench/peers/peers.js');

    const count = async (urls: readonly string[], what: string, table = 'orders') => {
      const text = `select (${what})::int as count from ${table}`;
      const found = await Promise.all(urls.map((url) => queryOnce<{ count: number }>(url, text)));
      return sum(found.flat().map((row) => row.count));
    };
    const attempts = await count(sources, 'sum(least(succeeds_at, 5))');
    expectFigures(
      { stored: await count(sources, 'count(*) filter (where succeeds_at < 6)'), attempts },
      { stored: await count([endput], 'count(*)'), attempts: await count([attemptLog], 'count(*)', 'attempts') },
    );
    const milliseconds = (await lastCommitOf(attemptLog, 'attempts')) - startedAt;
    return { rate: perSecond(attempts, milliseconds), cpu: (cpuOf(used.cpu) * orders) / attempts };
  } finally {
    await system.close();
  }
}
