// Each change of a job that has not started holds, also if a consumer has leased that job ahead.
import Fastify from 'fastify';
import { cancelIn, defineConfig, defineKind, deskPlugin, sendIn, startConsumer, Type } from 'order-ingestion';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test } from 'vitest';
import { pauseLane } from '../../db/destination/pauses.ts';
import { inTransaction, rowsOf } from '../../db/pool.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';

const { pool, url } = await openEndput();
const logger = pino({ level: 'silent' });
let lanes = 0;

/** Starts a lane with one slot. Its job `long` takes that slot until `release` is called. */
async function startLane(settings: object, { debounces = false } = {}) {
  const started: string[] = [];
  let end: (() => void) | undefined;
  const release = () => end?.();
  let onLong: (() => void) | undefined;
  const kind = defineKind({
    name: `mail${(lanes += 1)}`,
    data: Type.Object({ name: Type.String(), key: Type.Optional(Type.String()) }),
    lane: { name: `mail${lanes}`, concurrency: 1 },
    ...(debounces && { debounce: { key: ({ name, key }: { name: string; key?: string }) => key ?? name, wait: '0s' } }),
    async handle({ name }) {
      started.push(name);
      if (!name.startsWith('long')) return;
      await new Promise<void>((resolve) => {
        end = resolve;
        onLong?.();
      });
    },
  });
  const config = defineConfig({ kinds: [kind], broker: false, databaseUrl: url });
  const consumer = await startConsumer(config, { env: {}, logger, settings });
  const desk = Fastify();
  await desk.register(deskPlugin, { config, env: {}, authorize: () => ({ name: 'ada', role: 'operator' }) });
  onTestFinished(async () => {
    release();
    await Promise.all([consumer.stop(), desk.close()]);
  });

  const untilIdle = () =>
    eventually(async () =>
      expect(
        await rowsOf(pool, `select from ingestion.messages where kind = $1 and state = 'waiting'`, [kind.name]),
      ).toEqual([]),
    );
  let rounds = 0;
  /** Resolves with the job that waits behind a long one. */
  async function sendRound() {
    rounds += 1;
    const names = [...Array.from({ length: 40 }, (_, n) => `short ${n}`), 'long', 'next', 'last'];
    const isRunning = new Promise<void>((resolve) => (onLong = resolve));
    const ids = await sendIn(
      pool,
      kind,
      names.map((name) => ({ name: `${name} ${rounds}` })),
    );
    await isRunning;
    return { id: ids.at(-2) ?? '', name: `next ${rounds}`, last: `last ${rounds}` };
  }
  const post = async (path: string, payload = {}) =>
    expect((await desk.inject({ method: 'POST', url: path, payload })).statusCode).toBeLessThan(300);
  return { kind, started, release, untilIdle, sendRound, post };
}

type Lane = Awaited<ReturnType<typeof startLane>>;

const isAhead = async (id: string) =>
  (await rowsOf(pool, 'select from ingestion.line e where message_id = $1 and ingestion.is_ahead(e)', [id])).length > 0;

/** A consumer that stalls at the wrong moment leases nothing ahead, so this may need several rounds. */
async function sendUntilAhead(lane: Lane) {
  for (let tries = 0; tries < 30; tries += 1) {
    const job = await lane.sendRound();
    // A stall can also make the consumer give back the long job, so that this one runs first.
    if (!lane.started.includes(job.name) && (await isAhead(job.id))) return job;
    lane.release();
    await lane.untilIdle();
  }
  return expect.unreachable('no job was leased ahead');
}

const CHANGES: Record<string, (lane: Lane, id: string) => Promise<unknown>> = {
  'an erasure': ({ post }, id) => post('/v0/erasures', { selection: { message_ids: [id] }, reason: 'a request' }),
  "an operator's cancel": ({ post }, id) => post(`/v0/messages/${id}/cancel`),
  cancelIn: (_, id) => cancelIn(pool, id),
  'cancelIn under an older snapshot': (_, id) =>
    inTransaction(pool, async (client) => {
      await client.query('set transaction isolation level repeatable read');
      await cancelIn(client, id);
    }),
  'a deletion in SQL': (_, id) => pool.query('delete from ingestion.messages where message_id = $1', [id]),
};

describe.each([
  ['a consumer that listens', {}],
  ['one that cannot listen', { DESTINATION_CONNECTIONS: 2 }],
])('in %s, a job that was leased ahead', (_, settings) => {
  test.each(Object.entries(CHANGES))('does not start after %s', async (_, change) => {
    const lane = await startLane(settings);
    const { id, name, last } = await sendUntilAhead(lane);
    await change(lane, id);
    lane.release();
    await lane.untilIdle();
    expect(lane.started).toContain(last);
    expect(lane.started).not.toContain(name);
  });

  test('can be canceled although its slot becomes free while the cancel waits', async () => {
    const lane = await startLane(settings);
    const { id, name, last } = await sendUntilAhead(lane);
    const canceling = lane.post(`/v0/messages/${id}/cancel`);
    const isAwaited = 'select from ingestion.line where message_id = $1 and recalled_lease is null';
    const recalling = eventually(async () => expect(await rowsOf(pool, isAwaited, [id])).toEqual([]));
    await Promise.all([canceling, recalling.then(lane.release)]);
    await lane.untilIdle();
    expect(lane.started).toContain(last);
    expect(lane.started).not.toContain(name);
  });

  test('does not start after a pause, and starts after the resume', async () => {
    const lane = await startLane(settings);
    const { id, name } = await sendUntilAhead(lane);
    await pauseLane(pool, lane.kind.name, { isPaused: true, actor: 'test' });
    lane.release();
    await eventually(async () => expect(await isAhead(id)).toBe(false));
    expect(lane.started).not.toContain(name);
    await pauseLane(pool, lane.kind.name, { isPaused: false, actor: 'test' });
    await lane.untilIdle();
    expect(lane.started).toContain(name);
  });
});

test('a newer job replaces the one with its debounce key that is next in line', async () => {
  const lane = await startLane({}, { debounces: true });
  for (let round = 0; round < 3; round += 1) {
    const { id, name } = await lane.sendRound();
    await sendIn(pool, lane.kind, { name: `newer ${round}`, key: name });
    await eventually(async () =>
      expect(await rowsOf(pool, 'select state from ingestion.jobs where id = $1', [id])).toEqual([
        { state: 'replaced' },
      ]),
    );
    lane.release();
    await lane.untilIdle();
    expect(lane.started).toContain(`newer ${round}`);
    expect(lane.started).not.toContain(name);
  }
});
