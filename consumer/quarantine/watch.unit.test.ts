import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { recordingLogger } from '../../test/harness/recording-logger.ts';
import { createConsumerMetrics } from '../observers/metrics.ts';
import { EXIT_FAILED, forkedWorker, type Report } from './fork.ts';
import { watchQuarantine } from './watch.ts';

/** Watches a quarantine whose process sends these reports and exits with this code, every time. */
async function watch(reports: Report[], code: number, shortest: number) {
  const folder = await mkdtemp(join(tmpdir(), 'quarantine-test-'));
  const program = join(folder, 'program.cjs');
  const sending = reports.map((report) => `process.send(${JSON.stringify(report)});`);
  await writeFile(program, `${sending.join('')} process.send({}, () => process.exit(${code}));`);
  const { argv, execArgv } = process;
  Object.assign(process, { argv: [process.execPath, program], execArgv: [] });
  const { logger, lines } = recordingLogger();
  const metrics = createConsumerMetrics();
  const context = { lane: { name: 'primary' }, metrics, logger };
  const quarantine = watchQuarantine(context, forkedWorker('primary', context), { shortest, longest: 600_000 });
  onTestFinished(async () => {
    await quarantine.close();
    Object.assign(process, { argv, execArgv });
    await rm(folder, { recursive: true });
  });
  quarantine.onMoved(1);
  return {
    quarantine,
    starts: () => lines.filter(({ msg }) => msg.startsWith('starting a process')).length,
    delays: () => lines.flatMap((line) => ('delay' in line ? [Number(line.delay)] : [])),
  };
}

test.each<[string, Report[], number]>([
  ['cannot start', [], 1],
  ['never reaches the quarantine', [], 0],
  ['gives up after running a handler', [{ isHandling: true }], EXIT_FAILED],
])('a process that %s is replaced after growing delays', async (_, reports, code) => {
  const { delays } = await watch(reports, code, 16);
  await eventually(() => expect(delays().length).toBeGreaterThanOrEqual(3));
  const [first = 0, second = 0, third = 0] = delays();
  expect(second).toBeGreaterThan(first);
  expect(third).toBeGreaterThan(second);
});

test('new suspects do not shorten the delay', async () => {
  const { quarantine, starts, delays } = await watch([], 1, 600_000);
  await eventually(() => expect(delays()).toHaveLength(1));
  quarantine.onMoved(1);
  expect(starts()).toBe(1);
});

test('a settled attempt resets the delay', async () => {
  const { delays } = await watch([{ outcome: 'succeeded' }], EXIT_FAILED, 16);
  await eventually(() => expect(delays().length).toBeGreaterThanOrEqual(3));
  expect(Math.max(...delays())).toBeLessThanOrEqual(16);
});

test.each([0, 1])(
  'a process that a handler ends with code %i is replaced at once, because its message gets only a few crashes',
  async (code) => {
    const { starts } = await watch([{ isHandling: true }], code, 600_000);
    await eventually(() => expect(starts()).toBeGreaterThanOrEqual(3));
  },
);
