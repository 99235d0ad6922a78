import { expect, onTestFinished, test } from 'vitest';
import { receive } from '../../db/destination/messages/receive.ts';
import { rowsOf } from '../../db/pool.ts';
import { receivedMessageOf, decodeJson } from '../../messages/incoming.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { InvalidMessageError } from '../../messages/failure.ts';
import { deliveryOf } from '../../test/harness/deliveries.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { openPipelines } from './pipeline.fixture.ts';

const { pool, startPipeline } = await openPipelines();
/** It only names the kind of the pipeline. */
const kind = defineKind({ name: 'note', on: { '*': () => undefined } });

/** Receives a note of each size, and delivers one ticket for all of them. */
async function start(sizes: Record<string, number>, options: Parameters<typeof startPipeline>[0]) {
  const arrivals = Object.entries(sizes).map(([text, size]) => {
    const bytes = Buffer.from(JSON.stringify({ text, padding: 'x'.repeat(size) }));
    return receivedMessageOf({ kind, source: 'hooks', bytes, payload: decodeJson(bytes), metadata: { type: 'noted' } });
  });
  await receive(pool, arrivals);
  const pipeline = startPipeline({ isConfirming: true, ...options });
  onTestFinished(() => {
    pipeline.close();
    return pipeline.ended;
  });
  const ticket = arrivals.map(({ messageId: id }) => ({ id, cycle: 0, attempt: 0 }));
  pipeline.deliver(deliveryOf(ticket, { type: 'ticket' }));
  return { pipeline, arrivals };
}

test('a lane reads no more large bodies than fit into its memory, and the others when those are settled', async () => {
  let finish = (): void => undefined;
  const slow = new Promise<void>((resolve) => (finish = resolve));
  const { pipeline } = await start(
    { first: 17_000_000, second: 17_000_000 },
    {
      handle: async ({ text }, { type }) => {
        await slow;
        return { text: `${text} ${type}` };
      },
    },
  );
  await eventually(() => expect(pipeline.did).toEqual(['run first']));
  expect(pipeline.limiter()?.waiting()).toHaveLength(1);
  finish();
  await eventually(() => expect(pipeline.did).toHaveLength(3));
  expect(await rowsOf(pool, 'select text from notes order by 1')).toEqual([
    { text: 'first noted' },
    { text: 'second noted' },
  ]);
});

test('the copy of a dead letter leaves out a body that is too large for our queues', async () => {
  const handle = () => {
    throw new InvalidMessageError('never');
  };
  const { pipeline, arrivals } = await start({ medium: 100_000, large: 300_000 }, { handle });
  await eventually(() => expect(pipeline.published).toHaveLength(2));
  const [medium, large] = arrivals.map(({ messageId, body }) => ({
    size: body()?.length,
    copy: pipeline.published.find((one) => one.messageId === messageId),
  }));
  expect(medium?.copy?.body.length).toBe(medium?.size);
  expect(large?.copy).toMatchObject({ body: Buffer.alloc(0), headers: { 'omitted-bytes': large?.size } });
});
