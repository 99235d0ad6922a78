import { defineKind, sendIn, startConsumer, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { cancelMessage } from '../../db/destination/scheduler/later.ts';
import { rowsOf } from '../../db/pool.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';

const { pool, url } = await openEndput();

test('jobs that were leased behind a long one go to an idle consumer, or can be canceled, and have spent no attempt', async () => {
  const runs: { name: string; by: string; attempt: number }[] = [];
  const ends: (() => void)[] = [];
  const kindOf = (by: string) =>
    defineKind({
      name: 'mixed',
      data: Type.Object({ name: Type.String() }),
      lane: { concurrency: 1 },
      async handle({ name }, { attempt }) {
        runs.push({ name, by, attempt });
        if (name === 'long') await new Promise<void>((resolve) => ends.push(resolve));
      },
    });
  async function start(by: string) {
    const consumer = await startConsumer([kindOf(by)], {
      env: {},
      databaseUrl: url,
      logger: pino({ level: 'silent' }),
    });
    onTestFinished(async () => {
      for (const end of ends) end();
      await consumer.stop();
    });
  }
  await start('busy');
  // A job that has been leased ahead keeps that mark after its return.
  const findReturned = () =>
    rowsOf<{ id: string }>(
      pool,
      'select message_id as id from ingestion.line where lease is null and ahead_lease is not null order by place',
    );
  let returned: { id: string }[] = [];
  let ids: string[] = [];
  // A consumer that stalls at the wrong moment leases nothing ahead, or gives back short jobs, which the long one then overtakes.
  for (let tries = 0; returned.length < 2 || runs.length !== 61 || returned[0]?.id !== ids[61]; tries += 1) {
    expect(tries).toBeLessThan(20);
    for (const end of ends.splice(0)) end();
    await eventually(async () =>
      expect(await rowsOf(pool, 'select from ingestion.line union all select from ingestion.arrivals')).toEqual([]),
    );
    runs.length = 0;
    const names = [
      ...Array.from({ length: 60 }, () => 'short'),
      'long',
      ...Array.from({ length: 9 }, (_, n) => `next ${n}`),
    ];
    ids = await sendIn(
      pool,
      kindOf(''),
      names.map((name) => ({ name })),
    );
    await eventually(async () => {
      expect(ends).toHaveLength(1);
      expect(await rowsOf(pool, 'select from ingestion.line where lease is not null')).toHaveLength(1);
    });
    returned = await findReturned();
  }

  const context = {
    pool,
    kinds: new Map(),
    record: () => Promise.resolve(),
    maxAttemptsOf: () => 5,
    lanes: { of: () => 'mixed' },
  };
  expect(await cancelMessage(returned[0]?.id ?? '', 'test', context)).toBe('canceled');
  await start('idle');
  await eventually(() =>
    expect(runs.slice(61).toSorted((a, b) => a.name.localeCompare(b.name))).toEqual(
      Array.from({ length: 8 }, (_, n) => ({ name: `next ${n + 1}`, by: 'idle', attempt: 1 })),
    ),
  );
});
