import { randomUUID } from 'node:crypto';
import type { ConsumeMessage } from 'amqplib';
import { pino } from 'pino';
import Type from 'typebox';
import { expect } from 'vitest';
import type { Pool } from '../../db/pool.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { InvalidMessageError } from '../../messages/failure.ts';
import { type AnyKind, type AttemptContext, kindsOf } from '../../messages/message-kind.ts';
import { type Lane, laneOf, lanesOf } from '../../messages/lanes.ts';
import type { Message } from '../../messages/message.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import type { Publication } from '../../rabbitmq/publisher.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { outletOn, TRUST } from '../../test/harness/fake-broker.ts';
import { NO_STORES } from '../../test/harness/settlements.ts';
import { createBatchSize, type BatchSize } from './batch-size.ts';
import type { Limiter } from './limiter.ts';
import { createWakeUps } from '../scheduler/wake-ups.ts';
import { createLeaseKeeper } from '../scheduler/keeper.ts';
import { createEvents } from '../observers/events.ts';
import { createConsumerMetrics, metricsListener } from '../observers/metrics.ts';
import { createDecide } from './outcome.ts';
import { createOutageHold } from '../outage/hold.ts';
import { queueFeed, type QueueOptions } from '../broker/feed.ts';
import { type PipelineContext, runLane } from '../lane.ts';
import { createTables } from '../tables/tables.ts';

const logger = pino({ level: 'silent' });
const metrics = createConsumerMetrics();
const never = new AbortController().signal;

/** Creates a destination for the tests of one file. Files that run in the same worker share this module, so it keeps no database itself. */
export async function openPipelines() {
  const { pool } = await openEndput();
  await pool.query('create table public.notes (message_id uuid primary key, text text)');
  return { pool, startPipeline: (options: Parameters<typeof startPipeline>[1] = {}) => startPipeline(pool, options) };
}

interface Note {
  text: string;
}

/** The body of a message of the kind `note`. */
export const noteMessage = (text: string) => ({ message_id: randomUUID(), data: { text } });

/** The default handler. It refuses the text `invalid`. */
export function noteRow({ text }: Note): Note {
  if (text === 'invalid') throw new InvalidMessageError('this note is invalid');
  return { text };
}

/** A batch size that has reached its maximum. */
export function fullBatchSize(): BatchSize {
  const batchSize = createBatchSize(200, () => undefined);
  while (batchSize.isRising()) batchSize.begin()();
  return batchSize;
}

/** Starts the pipeline of a lane. The test controls what the broker delivers, and whether records are confirmed. */
function startPipeline(
  pool: Pool,
  {
    handle = noteRow,
    batchSize = fullBatchSize(),
    isConfirming = false,
    lane = {},
    others = [],
  }: {
    handle?: (note: Note, context: AttemptContext) => Note | Promise<Note>;
    batchSize?: BatchSize;
    isConfirming?: boolean;
    lane?: Partial<Lane>;
    others?: AnyKind[];
  },
) {
  const waiting: ConsumeMessage[] = [];
  /** Number of deliveries in each group. */
  const taken: number[] = [];
  let wake: (() => void) | undefined;
  let isClosed = false;
  let ended: Error | undefined;
  /** The actions of the pipeline, in order. Notes are identified by their text. */
  const did: string[] = [];
  const published: Publication[] = [];
  const subscription: QueueOptions['subscription'] = {
    async next(limit) {
      while (waiting.length === 0 && !isClosed && !ended) await new Promise<void>((resolve) => (wake = resolve));
      if (ended) throw ended;
      const group = isClosed ? [] : waiting.splice(0, limit);
      if (group.length > 0) taken.push(group.length);
      return group;
    },
    fail(error) {
      ended = error;
      wake?.();
    },
    acknowledge(deliveries) {
      for (const { content } of deliveries) {
        const messages = [JSON.parse(content.toString())].flat() as { data?: Note }[];
        did.push(`acknowledge ${messages.map((one) => one.data?.text ?? 'a ticket').join(', ')}`);
      }
    },
  };
  const noted = defineKind({
    name: 'note',
    data: Type.Object({ text: Type.String() }),
    table: 'notes',
    columns: ['text'],
    handle: (note, context) => {
      did.push(`run ${note.text}`);
      return handle(note, context);
    },
  });
  let isBlocked = false;
  let settledGroups = 0;
  /** Number of attempts in each commit. */
  const settled: number[] = [];
  let limiter: Limiter<Message> | undefined;
  const recording: { records: unknown; confirm: () => void; refuse: (error: Error) => void }[] = [];
  const kinds = kindsOf(noted, ...others);
  const lanes = lanesOf(kinds);
  const tables = createTables({ pool, kinds, lanes, logger });
  const context: PipelineContext = {
    ...outletOn((publications) => Promise.resolve(void published.push(...publications)), kinds, 100),
    ...{ pool, tables, kinds, lanes, batchSize, metrics, logger },
    lane: { ...laneOf('primary'), ...lane },
    decide: createDecide(kinds, () => retryPolicyOf(5, '100ms')),
    maxAttemptsOf: () => 5,
    hold: createOutageHold({ limit: 1_000, cutOff: never, logger, onOutage: () => undefined }),
    record: (records) =>
      records.length === 0 || isConfirming
        ? Promise.resolve()
        : new Promise((resolve, reject) => void recording.push({ records, confirm: resolve, refuse: reject })),
    openSession: () => expect.unreachable('these handlers send no queries'),
    stores: NO_STORES,
    isAnswering: () => Promise.resolve(true),
    blockage: () => (isBlocked ? 'alarm' : undefined),
    timeout: 60_000,
    cutOff: never,
    wakeUps: createWakeUps(),
    keeper: createLeaseKeeper({ leaseTime: 600_000, handlerTimeout: 60_000, outageHold: 60_000 }),
    workerFor: () => expect.unreachable('no lease expires here'),
    onLimiter: (opened) => (limiter = opened),
    onHold: (hold) => did.push(hold ? `hold for ${hold.service}` : 'go on'),
    onSettled: () => (settledGroups += 1),
    ...{ trust: TRUST, ttl: 3_600_000 },
    events: createEvents([metricsListener(metrics), { settled: ({ length }) => settled.push(length) }], logger),
  };
  const running = runLane(context, queueFeed({ subscription, batchWait: 1 }));
  return {
    ...{ did, taken, settled, recording, published, tables, ended: running },
    settledGroups: () => settledGroups,
    limiter: () => limiter,
    deliver(...deliveries: ConsumeMessage[]) {
      waiting.push(...deliveries);
      wake?.();
    },
    block: () => (isBlocked = true),
    endSubscription: (error: Error) => subscription.fail(error),
    close() {
      isClosed = true;
      wake?.();
    },
  };
}
