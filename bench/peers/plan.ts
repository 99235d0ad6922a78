/** What `make bench WHAT=peers` measures, and the options that select a part of it. */
import { parseArgs } from 'node:util';

/** The columns of the table. */
export const CONTENDERS = {
  ours: 'this system',
  'no-broker': 'this system without a broker',
  bullmq: 'BullMQ',
  'bullmq-postgres': 'BullMQ on PostgreSQL',
  'graphile-worker': 'Graphile Worker',
  'pg-boss': 'pg-boss',
  amqplib: 'amqplib',
  shovel: 'a shovel',
  debezium: 'Debezium',
  native: 'logical replication',
};
export type Contender = keyof typeof CONTENDERS;
export const isOurs = (contender: Contender): boolean => contender === 'ours' || contender === 'no-broker';

/** The work that the programs in `programs/` do for a row. */
export interface Workload {
  /** `bulk` sends 1,000 messages per call. `queue` does the same with a plain AMQP client. */
  via: 'call' | 'bulk' | 'http' | 'webhook' | 'queue' | 'transaction';
  /** The number of calls in flight, by default 1. */
  senders?: number;
  /** Each transaction sends an array of this many messages. */
  perTransaction?: number;
  /** A fixed number of messages per second. */
  rate?: number;
  /** The messages have three priorities in turn. */
  hasPriorities?: boolean;
  /** The option with which our kind inserts a row per message. Peers use a statement per message for `store`, and otherwise one per batch. */
  writes?: 'store' | 'storeMany' | 'table';
  /** The peers also commit a message's insert together with its completion, as we always do. */
  isTransactional?: boolean;
  /** One in this many messages fails its first attempt. */
  failEvery?: number;
  /** Pauses between messages, and measures their latency instead of their rate. */
  isLowLoad?: boolean;
  isOrdered?: boolean;
  /** Every 100 messages are the children of a parent, which continues after them. With `results`, it also adds up what they return. */
  joins?: 'ends' | 'results';
  /** The consumer runs this many handlers at a time, and each waits 20 ms. */
  slots?: number;
  /** A fixed number of messages per round. */
  messages?: number;
  /** Counts database transactions instead of timing messages. Without a `rate`, nothing is sent. */
  isCounted?: boolean;
  /** The number of kinds or queues, by default 1. Only the first one gets messages. */
  kinds?: number;
}

export interface MessageRow extends Workload {
  name: string;
  title: string;
  contenders: Contender[];
}

const QUEUES: Contender[] = ['ours', 'bullmq', 'graphile-worker', 'pg-boss', 'amqplib'];
const IN_POSTGRES: Contender[] = ['ours', 'graphile-worker', 'pg-boss'];
const JOBS: Contender[] = [...IN_POSTGRES, 'no-broker', 'bullmq-postgres'];
const COPIERS: Contender[] = ['ours', 'debezium', 'native'];
const ARRAYS = { via: 'transaction', perTransaction: 1_000 } as const;
const FLOWS = { via: 'bulk', messages: 10_000 } as const;
const row = (title: string, contenders: Contender[], workload: Workload) => ({ title, contenders, ...workload });

const typical = (slots: number) =>
  row(`a backlog of jobs that wait 20 ms, ${slots} slots`, JOBS, { ...ARRAYS, slots, messages: 200 * slots });

/** The most jobs per second that these slots can run, because each job waits 20 ms. */
export const limitOf = ({ slots = NaN }: Workload): number => (slots * 1_000) / 20;

/** In the order of the published tables. */
export const ROWS = {
  'typical-10': typical(10),
  'typical-100': typical(100),
  'send-in': row('20 senders, one job per transaction (`sendIn`)', JOBS, { via: 'transaction', senders: 20 }),
  'send-in-latency': row('about 40 jobs/s', JOBS, { via: 'transaction', isLowLoad: true }),
  'send-in-arrays': row('1,000 jobs per transaction (`sendIn` with an array)', JOBS, ARRAYS),
  'store-transactional': row(
    'one insert per job, committed with its completion (`store`)',
    ['ours', 'no-broker', 'pg-boss'],
    { ...ARRAYS, writes: 'store', isTransactional: true },
  ),
  transactions: row('10 jobs/s', JOBS, { via: 'transaction', rate: 10, isCounted: true }),
  'idle-consumer': row('an idle consumer with one kind', JOBS, { via: 'transaction', isCounted: true }),
  idle: row('idle with six kinds', IN_POSTGRES, { via: 'http', kinds: 6, isCounted: true }),
  backlog: row('backlog with three priorities', IN_POSTGRES, { ...ARRAYS, hasPriorities: true, messages: 500_000 }),
  'old-snapshot': row('500 jobs/s under an old snapshot', IN_POSTGRES, {
    via: 'transaction',
    perTransaction: 50,
    hasPriorities: true,
    rate: 500,
    messages: 300_000,
  }),
  send: row('100 senders, one message per call', QUEUES, { via: 'call', senders: 100 }),
  'ten-senders': row('10 senders, one message per call', QUEUES, { via: 'call', senders: 10 }),
  single: row('one sender that waits for each call', QUEUES, { via: 'call' }),
  bulk: row('1,000 messages per call (`sendMany`)', QUEUES, { via: 'bulk' }),
  latency: row('from call to handler at low load', QUEUES, { via: 'call', isLowLoad: true }),
  http: row('HTTP, 100 senders', ['ours', 'bullmq'], { via: 'http', senders: 100 }),
  webhooks: row('signed webhooks, 100 senders', ['ours', 'bullmq'], { via: 'webhook', senders: 100 }),
  store: row('one insert per message (`store`), where the others use no transaction', QUEUES, {
    via: 'bulk',
    writes: 'store',
  }),
  'store-many': row('one insert per batch (`storeMany`)', [...IN_POSTGRES, 'amqplib'], {
    via: 'bulk',
    writes: 'storeMany',
  }),
  queue: row('from an existing queue to a table', ['ours', 'amqplib'], { via: 'queue', writes: 'table' }),
  retries: row('every third message fails once', ['ours', 'bullmq', 'pg-boss'], { via: 'bulk', failEvery: 3 }),
  ordered: row('1,000 ordered groups, 1% fail once', ['ours', 'pg-boss'], {
    via: 'bulk',
    writes: 'table',
    isOrdered: true,
    failEvery: 100,
  }),
  flows: row('100 parents wait for 100 children each', ['ours', 'bullmq'], { ...FLOWS, joins: 'ends' }),
  'flows-results': row('100 parents add up the results of 100 children each', ['ours', 'bullmq'], {
    ...FLOWS,
    joins: 'results',
  }),
  copy: { contenders: COPIERS },
  writers: { contenders: COPIERS },
};

/** The headings of the published tables, by their first row. */
export const HEADINGS: Record<string, string> = {
  'typical-10': 'jobs in PostgreSQL',
  backlog: 'a backlog and an old snapshot',
  send: 'messages through RabbitMQ',
  copy: 'copying a table',
};

/** Reads the options, which bench/README.md describes. Throws if one is invalid. */
export function planOf(args: string[]) {
  const text = { type: 'string' } as const;
  const options = { rows: text, only: text, rounds: text, seconds: text, size: text, scale: text };
  const { values } = parseArgs({ args, options });
  const numberOf = (option: keyof typeof values, fallback: number) => {
    const value = Number(values[option] ?? fallback);
    if (!(value > 0 && Number.isFinite(value))) throw new RangeError(`--${option} must be a positive number`);
    return value;
  };
  const namesOf = (option: 'rows' | 'only', all: string[]) => {
    const names = values[option]?.split(',').map((name) => name.trim().toLowerCase().replace(' ', '-')) ?? all;
    const unknown = names.find((name) => !all.includes(name));
    if (unknown !== undefined) throw new RangeError(`--${option}: "${unknown}" is not one of ${all.join(', ')}`);
    return names;
  };
  const names = namesOf('rows', Object.keys(ROWS));
  const only = namesOf('only', Object.keys(CONTENDERS));
  const isSelected = (name: string, contender: Contender) =>
    names.includes(name) && (only.includes(contender) || (isOurs(contender) && only.includes('ours')));
  const rows = Object.entries(ROWS)
    .map(([name, row]) => ({ ...row, name, contenders: row.contenders.filter((one) => isSelected(name, one)) }))
    .filter(({ contenders }) => contenders.length > 0);
  if (rows.length === 0) throw new RangeError('None of the contenders in --only takes part in these rows');
  const scale = numberOf('scale', 1);
  const size = Math.ceil(numberOf('size', 200_000) * scale);
  return {
    rows,
    rounds: Math.ceil(numberOf('rounds', 3)),
    /** The intended length of a round. */
    seconds: numberOf('seconds', 2) * scale,
    /** A fixed number of messages per round, which overrides `seconds`. */
    messages: values.size === undefined ? undefined : size,
    scale,
    tableRows: size,
    /** Only a run without options replaces the tables in the manual. */
    isFull: args.length === 0,
  };
}
export type Plan = ReturnType<typeof planOf>;

/** Returns the number of messages in a round. Unless the row or an option fixes it, it follows from the contender's `rate`. */
export const sizeOf = ({ messages }: Pick<Workload, 'messages'>, plan: Plan, rate = 0): number =>
  plan.messages ?? Math.ceil(messages ? messages * plan.scale : rate * plan.seconds);
