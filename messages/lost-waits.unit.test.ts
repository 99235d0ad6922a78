import { setImmediate as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { sharedByCopies } from '../runtime/copies.ts';
import { runSteps, StepDone } from './steps.ts';
import { sleepFor } from './wait.ts';

const run = (first: () => unknown) => runSteps({ first, last: () => 0 })({}, { results: {} } as never);
const rest = () => sleepFor('1h');

test('outside the test helpers, a step that drops its wait after an await fails, too', async () => {
  sharedByCopies('uses of waits', { followsAll: false }).followsAll = false;
  const returning = run(() => pause().then(() => sleepFor('1h')));
  const dropping = run(async () => {
    await returning;
    sleepFor('1h');
  });
  await expect(dropping).rejects.toThrow('did not return');
  expect(await returning).toBeInstanceOf(StepDone);

  expect(await run(() => pause().then(rest))).toBeInstanceOf(StepDone);
  await expect(run(() => pause().then(() => void rest()))).rejects.toThrow('did not return');
});
