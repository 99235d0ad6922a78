import { expect, onTestFinished, test } from 'vitest';
import { createPublisher } from '../../rabbitmq/app-publisher.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { createSharedSystem } from '../harness/system.ts';

const WAVES = 3;
const WAVE = 400;

test('every write of store takes effect once, although attempts fail and consumers are killed under load', async () => {
  const system = await createSharedSystem({ createDestination });
  const publisher = createPublisher(system.urls.rabbitmq, { timeout: 600_000 });
  onTestFinished(() => publisher.close().finally(() => system.stop()));
  await system.endput(`create table accounts as select generate_series(0, 19) as id, 0 as balance`);
  await system.endput('create table entries (n int)');
  const start = () => system.startConsumer({}, true, 'test/harness/storing-consumer.ts');
  const send = (n: number) => publisher.send('deposit', { n }, { key: String(n) });
  const consumers = await Promise.all([start(), start()]);

  await send(-1);
  for (let first = 0; first < WAVES * WAVE; first += WAVE) {
    const sending = Promise.all(Array.from({ length: WAVE }, (_, n) => send(first + n)));
    const stored = () => system.endput('select from entries where n >= $1 limit 1', [first]);
    await eventually(async () => expect(await stored()).toHaveLength(1), undefined, 5);
    await consumers.shift()?.kill();
    consumers.push(await start());
    await sending;
  }

  const states = 'select state, count(*)::int from ingestion.messages group by state order by state';
  await eventually(async () =>
    expect(await system.endput(states)).toEqual([
      { state: 'dead', count: 1 },
      { state: 'stored', count: WAVES * WAVE },
    ]),
  );
  expect(
    await system.endput('select count(*)::int as rows, count(distinct n)::int as ns, min(n) from entries'),
  ).toEqual([{ rows: WAVES * WAVE, ns: WAVES * WAVE, min: 0 }]);
  expect(await system.endput('select distinct balance from accounts')).toEqual([{ balance: (WAVES * WAVE * 10) / 20 }]);
});
