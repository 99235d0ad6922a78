/**
 * `npm run bench-ordered` moves `--size` orders in 1,000 ordered groups, with this system and with pg-boss, in turns. The result
 * is the median of `--rounds`. `--only` names the turns, separated by commas.
 */
import { parseArgs } from 'node:util';
import { queryOnce } from '../../test/harness/query-once.ts';
import { aligned, inWords, say, tableOfResult } from '../figures.ts';
import { cpuOf } from '../machine.ts';
import { timeLoad } from '../measure.ts';
import { medianBy, perSecond } from '../result.ts';
import { lastCommitOf, type System, withServices } from '../system.ts';
import { expectInOrder, GROUPS, ordersOf, startOurs, withSystem } from './stage.ts';

const SIZE = 20_000;
const TURNS = {
  ordered: { title: 'this system', measure: (system: System) => measureUs(system, 'ordered') },
  plain: { title: 'this system, without groups', measure: (system: System) => measureUs(system, 'plain') },
  'pg-boss': { title: 'pg-boss with `key_strict_fifo`', measure: measureBoss },
};

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: String(SIZE) },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: Object.keys(TURNS).join() },
  },
});
const orders = Number(values.size);
const names = values.only.split(',');
const unknown = names.find((name) => !(name in TURNS));
if (unknown !== undefined) throw new RangeError(`--only: "${unknown}" is not one of ${Object.keys(TURNS).join(', ')}`);
const hasBoss = Number.parseInt(process.versions.node, 10) >= 22;
if (!hasBoss && names.includes('pg-boss')) say('pg-boss is SKIPPED, because it needs Node 22 or newer for this job.');
const turns = Object.entries(TURNS).flatMap(([name, turn]) =>
  names.includes(name) && (hasBoss || name !== 'pg-boss') ? turn : [],
);

await withServices(async (services) => {
  const found: { title: string; rate: number; cpu: number }[] = [];
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    for (const { title, measure } of turns) {
      const { rate, cpu } = await withSystem(services, measure);
      found.push({ title, rate, cpu });
      say(`${title}, round ${round}: ${inWords(rate)} messages/s, ${inWords(cpu)} µs of CPU for one`);
    }
  }
  const rows = turns.map(({ title }) => {
    const rounds = found.filter((one) => one.title === title);
    const { rate = 0, cpu = 0 } = medianBy(rounds, (one) => one.rate) ?? {};
    return [title, Math.round(rate), Math.round(cpu)];
  });
  const runs = values.rounds === '1' ? 'one run each' : `median of ${values.rounds} runs`;
  const head = [`${inWords(GROUPS)} ordered groups, ${runs}`, 'messages/s', 'CPU µs per message'];
  say(`\n${aligned(tableOfResult({ head, rows }))}`);
  say('This result is not saved, because the time includes sending for pg-boss, but not for this system.');
});
process.exit(0);

async function measureUs(system: System, kind: string) {
  const found = await (await startOurs(system, kind)).measure(kind, orders);
  if (kind === 'ordered') await expectInOrder(system, orders);
  return found;
}

async function measureBoss(system: System) {
  const { attemptLog, sources } = system.urls;
  const [source = ''] = sources;
  await queryOnce(source, `insert into orders ${ordersOf(orders)}; create index on orders (id); analyze orders`);
  const args = ['pg-boss, ordered', JSON.stringify({ ...system.urls, sources: [source] }), String(orders)];
  const { startedAt, used } = await timeLoad(system, 'peer', args, orders, 'bench/peers/peers.js');
  await expectInOrder(system, orders);
  return { rate: perSecond(orders, (await lastCommitOf(attemptLog, 'attempts')) - startedAt), cpu: cpuOf(used.cpu) };
}
