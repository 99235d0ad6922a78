import { createPublisher, defineConfig, defineKind, sendIn, startConsumer, Type } from '../../index.ts';
import { TOTALS_NOW } from '../../db/destination/totals.ts';
import { inWords } from '../figures.ts';
import { cpuBetween, readCpu, sum } from '../machine.ts';
import { expectFigures, perSecond, quantile } from '../result.ts';
import type { Servers, Table } from './servers.ts';

const ROUNDS = 5;
const CALLS = { sendMany: 20, sendIn: 4 };
const BATCH = Array.from({ length: 1_000 }, (_, n) => ({ n, note: 'x'.repeat(100) }));
const KEEPS = { nothing: {}, result: { result: '7d' }, data: { data: '7d' }, both: { data: '7d', result: '7d' } };

const STORED = `select coalesce(sum(messages), 0) from ${TOTALS_NOW} t where state = 'stored'`;
const BYTES = `select sum(pg_total_relation_size('ingestion.' || name)) from unnest('{messages,message_bodies,kept_data,results}'::text[]) name`;

export async function measureKeeping({ stage, broker, database, options }: Servers): Promise<Table> {
  const data = Type.Object({ n: Type.Integer(), note: Type.String() });
  const kinds = Object.entries(KEEPS).map(([name, keep]) => defineKind({ name, data, keep, handle: (given) => given }));
  const consumer = await startConsumer(defineConfig({ kinds }), options);
  const publisher = createPublisher(broker.url, { prefix: '' });
  const entries = BATCH.map((one) => ({ data: one }));
  let sent = 0;

  async function measure(kind: (typeof kinds)[number], way: keyof typeof CALLS) {
    const count = CALLS[way] * BATCH.length;
    const [bytes, cpu, began] = [await database.number(BYTES), await readCpu(stage.processes), performance.now()];
    for (let n = 0; n < CALLS[way]; n += 1)
      await (way === 'sendIn' ? sendIn(database.client, kind, BATCH) : publisher.sendMany(kind, entries));
    sent += count;
    await stage.until('all messages', async () => (await database.number(STORED)) === sent, 20, 300_000);
    const rate = perSecond(count, performance.now() - began);
    const used = sum(Object.values(cpuBetween(cpu, await readCpu(stage.processes), count).cpu ?? {}));
    return { kind, way, rate, cpu: used, bytes: ((await database.number(BYTES)) - bytes) / count };
  }

  const found: Awaited<ReturnType<typeof measure>>[] = [];
  for (const way of ['sendMany', 'sendIn'] as const) {
    for (const kind of kinds) await measure(kind, way);
    for (let round = 0; round < ROUNDS; round += 1)
      for (const kind of round % 2 ? kinds.toReversed() : kinds) found.push(await measure(kind, way));
  }
  expectFigures({ results: sent / 2 }, { results: await database.number('select count(result) from ingestion.jobs') });
  await Promise.all([publisher.close(), consumer.stop()]);

  const rows = kinds.map((kind) => {
    const median = (way: string, field: 'rate' | 'cpu' | 'bytes') =>
      Math.round(
        quantile(
          found.flatMap((one) => (one.kind === kind && one.way === way ? one[field] : [])),
          0.5,
        ),
      );
    const speeds = Object.keys(CALLS).flatMap((way) => [median(way, 'rate'), median(way, 'cpu')]);
    return [kind.name, ...speeds, median('sendMany', 'bytes')];
  });
  return {
    of: `with ${inWords(BATCH.length)} messages per call, as the median of ${ROUNDS} alternating rounds`,
    head: ['kept', '`sendMany`, messages/s', 'CPU µs', '`sendIn`, messages/s', 'CPU µs', 'bytes per message'],
    rows,
  };
}
