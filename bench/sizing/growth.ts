import { queryOnce } from '../../test/harness/query-once.ts';
import { inWords, say } from '../figures.ts';
import { numberOf, startOurs } from '../groups/stage.ts';
import { cpuBetween, cpuOf } from '../machine.ts';
import { expectFigures } from '../result.ts';
import type { System } from '../system.ts';

export const GROWTH_HEAD = [
  'messages so far',
  'table `messages`, MB',
  'its indexes, MB',
  'WAL per message, bytes',
  'CPU µs per message, destination',
  'CPU µs per message, everything',
];

const TENTHS = 10;
/** The source gets a part while the consumer works on the previous one. */
const PARTS_OF_A_TENTH = 20;
const SETTLED = 'select sum(messages) from (table ingestion.totals union all table ingestion.totals_changes) t';

/** Sends `size` messages through the whole system into one destination. Returns a row for each tenth of them. */
export async function measureGrowth(system: System, size: number): Promise<(string | number)[][]> {
  const { endput } = system.urls;
  const ours = await startOurs(system, 'plain');
  const part = Math.ceil(size / TENTHS / PARTS_OF_A_TENTH);
  const readWal = () => numberOf(endput, `select pg_current_wal_lsn() - '0/0'`);
  const megabytesOf = async (size: string) => Math.round(await numberOf(endput, `${size}('ingestion.messages') / 1e6`));
  const rows: (string | number)[][] = [];
  let sent = 0;
  for (let tenth = 0; tenth < TENTHS; tenth += 1) {
    const [sentBefore, walBefore, cpuBefore, began] = [sent, await readWal(), await system.readCpu(), Date.now()];
    for (let n = 0; n < PARTS_OF_A_TENTH; n += 1) {
      await ours.send('plain', part);
      await ours.until(endput, SETTLED, sent);
      sent += part;
    }
    await ours.untilAccepted();
    const messages = sent - sentBefore;
    const { cpu, foreignCpu } = cpuBetween(cpuBefore, await system.readCpu(), messages);
    const wal = ((await readWal()) - walBefore) / messages;
    const row = [
      ...[inWords(sent), await megabytesOf('pg_table_size'), await megabytesOf('pg_indexes_size')],
      ...[wal, cpu?.endput ?? 0, cpuOf(cpu)].map(Math.round),
    ];
    const rate = inWords((messages / (Date.now() - began)) * 1_000);
    say(
      `${row.join(', ')}; ${rate} messages/s, while other programs used ${inWords((foreignCpu ?? 0) * 100)}% of the CPU`,
    );
    rows.push(row);
  }
  expectFigures({ stored: sent }, { stored: await numberOf(endput, 'select count(*) from orders') });
  const began = Date.now();
  await queryOnce(endput, 'vacuum freeze ingestion.messages');
  say(`vacuum freeze took ${inWords((Date.now() - began) / 1_000)} s`);
  return rows;
}
