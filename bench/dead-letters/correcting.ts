/** `make bench WHAT=correcting`: compares the commands that correct dead letters with the one that only redrives them. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { queryOnce } from '../../test/harness/query-once.ts';
import { inWords, keepResult, say } from '../figures.ts';
import { describeSurroundings } from '../machine.ts';
import { medianBy } from '../result.ts';
import { withServices } from '../system.ts';
import { type Desk, IN_STATE, startDesk, withQueues } from './stage.ts';
import { startService, type Turn, until } from './turn.ts';

const { values } = parseArgs({ options: { size: { type: 'string' }, rounds: { type: 'string' } } });
const [count, rounds] = [Number(values.size ?? 100_000), Number(values.rounds ?? 1)];
if (![count, rounds].every((value) => Number.isInteger(value) && value > 0))
  throw new RangeError('--size and --rounds must be positive integers');

const folder = await mkdtemp(join(tmpdir(), 'correcting-'));
const QUEUE = ['--queue', 'billing'];

async function changedExport(desk: Desk): Promise<string> {
  const file = join(folder, 'fixed.jsonl');
  const lines = await desk.run('dead-letters', 'export', ...QUEUE);
  await writeFile(file, lines.replaceAll('"quantity":', '"qty":'));
  return file;
}

/** Each function prepares a command, and resolves with its words. */
const COMMANDS: Record<string, (desk: Desk) => Promise<string[]>> = {
  '`redrive`': () => Promise.resolve(['redrive', ...QUEUE]),
  '`edit --rename`': () => Promise.resolve(['edit', ...QUEUE, '--rename', 'body.line.quantity=body.line.qty']),
  '`edit --from`': async (desk) => ['edit', '--from', await changedExport(desk)],
};

/** Resolves with the seconds from the start of the command until the service has all letters. */
async function measure(turn: Turn, prepare: (desk: Desk) => Promise<string[]>): Promise<number> {
  const { endput } = turn.system.urls;
  const service = await startService(turn);
  const desk = await startDesk(turn.system);
  const areDead = async () => (await queryOnce<{ n: number }>(endput, IN_STATE, ['dead']))[0]?.n === count;
  await until(turn, 'all letters to be dead', areDead);
  await desk.sizeAfter('vacuum analyze');
  const words = await prepare(desk);
  await turn.system.settleDown();
  const began = performance.now();
  await desk.run('dead-letters', ...words);
  await service.untilAccepted();
  const seconds = (performance.now() - began) / 1_000;
  const [edits] = await queryOnce<{ n: number }>(endput, 'select count(*)::int as n from ingestion.letter_edits');
  if (service.hasDuplicates() || edits?.n !== (words[0] === 'edit' ? count : 0))
    throw new Error(`${words.join(' ')} has not sent each letter once, as it was asked to`);
  return seconds;
}

const before = await describeSurroundings();
await withServices(async (services) => {
  const times = new Map(Object.keys(COMMANDS).map((label): [string, number[]] => [label, []]));
  for (let round = 0; round < rounds; round += 1)
    for (const [label, prepare] of Object.entries(COMMANDS)) {
      const seconds = await withQueues(services, (system, channel) =>
        measure({ services, system, channel, count, outcome: { contender: 'ours', figures: {} } }, prepare),
      );
      say(`correcting: ${label} took ${seconds.toFixed(1)} s`);
      times.get(label)?.push(seconds);
    }
  const medians = [...times].map(([label, all]) => [label, medianBy(all, Number) ?? NaN] as const);
  const ofRedrive = medians[0]?.[1] ?? NaN;
  await keepResult(
    {
      name: 'correcting',
      of: `${inWords(count)} dead letters, ${rounds === 1 ? 'one round' : `median of ${rounds} rounds`}`,
      surroundings: { ...before, ...services.versions },
      head: ['', 'seconds', 'times the redrive'],
      rows: medians.map(([label, seconds]) => [label, seconds.toFixed(1), (seconds / ofRedrive).toFixed(1)]),
    },
    { name: 'latest-correcting', isLatest: values.size === undefined },
  );
});
await rm(folder, { recursive: true });
process.exit(0);
