import { defineKind, type JobContext, Type, waitFor } from 'order-ingestion';
import { expect, onTestFinished, test } from 'vitest';
import { countDeclined, forgetDeclined } from '../db/destination/steps/declined.ts';
import { createApplicationPool } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { openConsumers } from './consumers.fixture.ts';

const data = Type.Object({});
const approval = defineKind({ name: 'approval', data, handle: () => undefined });

async function open() {
  const system = await openConsumers();
  const pool = createApplicationPool({ connectionString: system.urls.endput });
  onTestFinished(() => pool.end());
  const runs: string[] = [];
  const step =
    (name: string) =>
    (_: unknown, { results }: JobContext) => {
      if (name === 'broken') throw new Error('not today');
      runs.push(`${name}(${Object.keys(results).join()})`);
      return name === 'review' ? waitFor([{ kind: approval, key: 'yes' }], { timeout: '1d' }) : name;
    };
  const refund = (names: string[], formerSteps = {}) => {
    const steps = Object.fromEntries(names.map((name) => [name, step(name)]));
    return defineKind({ name: 'refund', data, steps, formerSteps, retries: { attempts: 100 } });
  };
  const deploy = (...given: Parameters<typeof refund>) => system.start([refund(...given), approval]);
  /** Ages the declined messages, and waits until `status` would report one. */
  const untilDeclined = (steps: string[]) =>
    eventually(async () => {
      await pool.query(`update ingestion.declined set since = now() - interval '31 s'`);
      expect(await countDeclined(pool)).toMatchObject([{ kind: 'refund', messages: 1, steps }]);
    });
  return { ...system, pool, runs, deploy, untilDeclined };
}

test('a consumer leaves a message to the version that has its steps, and spends no attempt', async () => {
  const { deploy, publisher, runs, query, pool, untilStates, untilDeclined } = await open();
  const steps = ['prepare', 'review', 'decide', 'pay'];
  const first = await deploy(steps);
  await publisher.send('refund', {});
  await eventually(async () => expect(await query('table waits')).toHaveLength(1));
  await first.stop();
  await deploy(['prepare', 'pay']);
  await publisher.send(approval, {}, { key: 'yes' });
  await untilDeclined(['review', 'decide']);

  await deploy(steps);
  await untilStates({ stored: 2 });
  expect(runs).toEqual(['prepare()', 'review(prepare)', 'decide(prepare,review)', 'pay(prepare,review,decide)']);
  expect(await query(`select attempt from messages where kind = 'refund'`)).toEqual([{ attempt: 4 }]);
  expect(await countDeclined(pool)).toEqual([]);
  await forgetDeclined(pool);
  expect(await query('table declined')).toEqual([]);
});

test('a message from the broker continues once the kind says what its steps have become', async () => {
  const { deploy, publisher, runs, query, untilStates, untilDeclined } = await open();
  const first = await deploy(['charge', 'broken']);
  await publisher.send('refund', {});
  await eventually(async () => expect(await query('select from messages where attempt > 1')).toHaveLength(1));
  await first.stop();
  const second = await deploy(['pay', 'mail']);
  await untilDeclined(['charge', 'broken']);
  await second.stop();
  await deploy(['pay', 'mail'], { charge: 'pay', broken: null });
  await untilStates({ stored: 1 });
  expect(runs).toEqual(['charge()', 'mail(pay)']);
});
