/** Measures the command `desk` from outside: it reads the dead letters, an operator filters and searches them, and redrives them all. */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { DESK_KIND } from '../../messages/virtual-hosts.ts';
import { inWords } from '../figures.ts';
import { numberOf } from '../groups/stage.ts';
import { readPeakMegabytes } from '../machine.ts';
import { medianBy } from '../result.ts';
import { LABELS } from './labels.ts';
import { type Desk, IN_STATE, startDesk } from './stage.ts';
import {
  addFigure,
  countDeadLetters,
  measure,
  NORWAY_EVERY,
  RARE_WORD,
  startService,
  type Turn,
  until,
} from './turn.ts';

/** An idle connection reports its statistics to PostgreSQL within ten seconds. */
const STATISTICS_LAG = 11_000;
const ROW_WRITES = 'select sum(n_tup_ins + n_tup_upd + n_tup_del) from pg_stat_user_tables';

async function countRowWrites({ system }: Turn): Promise<number> {
  await sleep(STATISTICS_LAG);
  return numberOf(system.urls.endput, ROW_WRITES);
}

/** Resolves with the median milliseconds of three runs. Rejects unless the output has the `expected` text. */
async function timeCommand(desk: Desk, expected: string, ...words: Parameters<Desk['run']>): Promise<number> {
  const times: number[] = [];
  for (let run = 0; run < 3; run += 1) {
    const began = performance.now();
    const output = await desk.run(...words);
    times.push(performance.now() - began);
    if (!output.includes(expected)) throw new Error(`${words.join(' ')} has not printed ${expected}:\n${output}`);
  }
  return medianBy(times, Number) ?? NaN;
}

async function filterAndSearch({ count, outcome }: Turn, desk: Desk): Promise<void> {
  // There are no operations yet, so this only takes as long as a command needs to start.
  const start = await timeCommand(desk, '', 'operations', 'list');
  const matches = inWords(Math.floor(count / NORWAY_EVERY));
  const condition = 'body.customer.country=NO';
  const filter = await timeCommand(desk, matches, 'dead-letters', 'redrive', '--where', condition, '--dry-run');
  const search = await timeCommand(desk, 'billing', 'dead-letters', 'list', '--search', RARE_WORD);
  addFigure(outcome, LABELS.filter, Math.max(0, filter - start));
  addFigure(outcome, LABELS.search, Math.max(0, search - start));
}

export async function readAndRedrive(turn: Turn): Promise<void> {
  const { system, count, outcome } = turn;
  const desk = await startDesk(system);
  // A new connection for each poll would add to the CPU time of PostgreSQL.
  const client = new pg.Client(system.urls.endput).on('error', () => undefined);
  const untilAll = (state: string) =>
    until(turn, `all letters to be ${state}`, async () => {
      const { rows } = await client.query<{ n: number }>(IN_STATE, [state]);
      return rows[0]?.n === count;
    });
  await client.connect();
  try {
    await desk.post(`/lanes/${DESK_KIND}/pause`, {});
    const service = await startService(turn);
    const empty = await desk.sizeAfter('vacuum analyze');
    const hasBegun = async () => (await countDeadLetters(turn)) < count;
    await measure(turn, LABELS.reading, {
      begin: () => desk.post(`/lanes/${DESK_KIND}/resume`, {}).then(() => until(turn, 'the first letter', hasBegun)),
      finish: () => untilAll('dead'),
    });
    addFigure(outcome, LABELS.dead, ((await desk.sizeAfter('vacuum analyze')) - empty) / count);
    await filterAndSearch(turn, desk);

    const writes = await countRowWrites(turn);
    await measure(turn, LABELS.redrive, {
      // The command `redrive --all` makes this request.
      finish: () => desk.post('/dead-letters/redrive', { selection: { filter: {} } }).then(service.untilAccepted),
      rest: () => untilAll('stored'),
    });
    addFigure(outcome, LABELS.writes, ((await countRowWrites(turn)) - writes) / count);
    if (service.hasDuplicates()) throw new Error('letters were sent twice');
  } finally {
    await client.end();
  }
  addFigure(outcome, LABELS.peak, (await readPeakMegabytes([{ name: 'desk', pid: desk.pid }])).desk ?? NaN);
}
