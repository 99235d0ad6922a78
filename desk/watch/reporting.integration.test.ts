import { expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { createWebPool } from '../../db/destination/pool.ts';
import { createTallies, HOLDS_NOTHING } from '../../rabbitmq/foreign/tally.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { createReporter } from './reporting.ts';

/** The holder reports no delivery at the time 1,000, and one at 2,000. */
async function twoConsumers() {
  const database = await createEndput();
  const pool = createWebPool(database.url, { name: 'test', logger: silent });
  const tallies = createTallies();
  const [holder, other] = [createReporter(pool, 'letters', tallies), createReporter(pool, 'letters', createTallies())];
  onTestFinished(async () => {
    await Promise.all([holder.close(), other.close()]);
    await pool.end().then(database.drop);
  });
  await holder.report(1_000);
  tallies.of('dlq').held = () => 1;
  await holder.report(2_000);
  return { holder, other, tally: tallies.of('dlq') };
}

test('a consumer that has stored its delivery no longer holds up another', async () => {
  const { holder, other, tally } = await twoConsumers();
  Object.assign(tally, { held: HOLDS_NOTHING, stored: 1 });
  await holder.report(3_000);
  expect(await other.report(3_000)).toBe(3_000);
});

test('a consumer that has just returned its delivery to the queue still holds up another', async () => {
  const { holder, other, tally } = await twoConsumers();
  Object.assign(tally, { held: HOLDS_NOTHING, returnedAt: performance.now() });
  await holder.report(3_000);
  expect(await other.report(3_000)).toBe(1_000);
});
