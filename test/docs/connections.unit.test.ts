import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { consumerShares } from '../../db/destination/budgets.ts';
import { CONNECTIONS } from '../../db/pool.ts';
import { SOURCE_CONNECTIONS } from '../../tables/capture/pool.ts';
import { read } from './documents.ts';
import { BUDGETS, QUARANTINE } from '../../runtime/budgets.ts';

/** Lets one lane after another take all it can get. Resolves with the number of those before the last that got anything. */
async function lanesThatMayHang(size: number): Promise<number> {
  const shares = consumerShares(size);
  for (let lanes = 0; ; lanes += 1) {
    const { query } = shares.lane();
    for (let n = 0; n < size; n += 1) query.budget.take(query).catch(() => undefined);
    await setImmediate();
    if (query.limits[0].used === 0) return lanes - 1;
  }
}

test('the manual states how many connections each process opens', async () => {
  const manual = read('docs/database.md').replaceAll(/\s+/g, ' ');
  for (const statement of [
    `| consumer | ${BUDGETS.consumer} |`,
    `| dashboard | ${BUDGETS.web} |`,
    `another ${QUARANTINE.connections} in each of up to ${QUARANTINE.processes} child processes`,
    `A source opens up to ${SOURCE_CONNECTIONS} connections`,
    `The smallest budget is ${BUDGETS.smallest}.`,
    `each consumer and dashboard opens up to ${CONNECTIONS} connections`,
    `A lane uses up to ${consumerShares(BUDGETS.consumer).lane().query.limits[0].max} connections`,
    `By default, ${await lanesThatMayHang(BUDGETS.consumer)} lanes can hang`,
    `With a budget of 5, only ${await lanesThatMayHang(5)} can.`,
  ])
    expect(manual).toContain(statement);
});
