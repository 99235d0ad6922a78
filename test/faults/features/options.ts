/**
 * The options that a seed deals to lanes and kinds. To add one, list its values here and pass it to `defineKind` in `kinds.ts`. The test
 * then requires that messages run with each value. If the option changes what is correct, add its rule to the checker.
 */
import type { LaneRules } from '../checker/history.ts';
import type { Random } from '../random.ts';

/** In milliseconds. They are as short as a busy machine allows. `keep` has to cover `handlerTimeout` plus `outageHold`. */
export const TIMES = { lease: 10_000, handlerTimeout: 30_000, outageHold: 5_000, keep: 35_000, timeout: 3_600_000 };

/** The kinds of a lane share these options. A value that is listed twice is dealt twice as often. */
const LANE_OPTIONS = {
  order: ['none', 'none', 'grouped', 'block', 'block', 'pass'],
  limit: ['none', 'none', 'total.concurrency', 'total.rate', 'perGroup.concurrency', 'perGroup.rate'],
} as const;

const KIND_OPTIONS = {
  /** Every kind also accepts messages from the publisher, the outbox and `sendIn`. */
  inlet: ['http', 'webhook', 'queue'],
  sink: ['store', 'storeMany', 'table'],
  steps: [false, false, true],
  followUps: ['none', 'handler', 'store'],
  keep: [false, false, true],
  keepsResult: [true, true, false],
  hide: [false, true],
  timeout: [false, true, false],
  storeDead: [true, false],
} as const;

/** Debouncing and priorities rule out order, so they get three more lanes. Two of these have each feature, so every pair of features meets. */
const JOB_OPTIONS = {
  debounce: ['none', '0s', '300ms'],
  priority: [false, true, true],
  order: ['none', 'grouped', 'grouped'],
  limit: ['total.concurrency', 'total.concurrency', 'perGroup.concurrency'],
  keep: [false, true, true],
  timeout: [false, true, true],
} as const;

/** The kinds with steps take these in turn. Each says what the new version does in addition to adding a step. See `versions.ts`. */
const FORMER_STEPS = ['none', 'renamed', 'removed'] as const;

const DEALT = { ...JOB_OPTIONS, ...LANE_OPTIONS, ...KIND_OPTIONS };
export const OPTIONS = { ...DEALT, formerSteps: FORMER_STEPS };

const LIMITS = {
  none: {},
  'total.concurrency': { total: { concurrency: 3 } },
  'total.rate': { total: { perSecond: 10 } },
  'perGroup.concurrency': { perGroup: { concurrency: 2 } },
  'perGroup.rate': { perGroup: { perSecond: 2 } },
};

const [LANES, KINDS, JOBS] = [6, 9, 3];

type Options = Readonly<Record<string, readonly unknown[]>>;
type Dealt<Some extends Options> = { [Name in keyof Some]: Some[Name][number] };
export type KindPlan = Dealt<typeof DEALT> & {
  name: string;
  lane: string;
  waits?: boolean;
  unique?: boolean;
  /** The concurrency of each consumer. */
  slots?: number;
  formerSteps?: (typeof FORMER_STEPS)[number] | undefined;
};

const isPossible = ({ order, limit, followUps, sink, keep, inlet }: KindPlan): boolean =>
  (limit !== 'perGroup.rate' || order !== 'none') &&
  (limit !== 'perGroup.concurrency' || order === 'grouped') &&
  (followUps !== 'store' || sink !== 'table') &&
  // Idempotency keys would have to expire as quickly as the messages, for all kinds.
  !(keep && inlet === 'http');

const isPlain = ({ order, limit, timeout }: KindPlan) => order === 'none' && limit === 'none' && !timeout;

/** Every seed uses every value, in other combinations. At least one kind does without the scheduler. */
export function drawKinds(random: Random, firstLane: string): KindPlan[] {
  for (;;) {
    const lanes = deal(random, LANE_OPTIONS, LANES);
    const own = deal(random, { ...KIND_OPTIONS, debounce: ['none'], priority: [false] } as const, KINDS);
    const kinds = lanes.flatMap((shared, index) =>
      own.flatMap((options, n) =>
        n % LANES === index
          ? [{ name: `kind${n}`, lane: index === 0 ? firstLane : `lane${index}`, ...shared, ...options }]
          : [],
      ),
    );
    const jobs = deal(random, { ...KIND_OPTIONS, ...JOB_OPTIONS }, JOBS);
    const all: KindPlan[] = [...kinds, ...jobs.map((options, n) => ({ name: `job${n}`, lane: `job${n}`, ...options }))];
    for (const [n, kind] of all.filter(({ steps }) => steps).entries())
      kind.formerSteps = FORMER_STEPS[n % FORMER_STEPS.length];
    if (all.every(isPossible) && all.some(isPlain)) return all;
  }
}

/** It rules out order and debouncing, so it has a lane of its own. */
export const uniqueKindOf = (random: Random): KindPlan => ({
  ...{
    name: 'unique',
    lane: 'unique',
    unique: true,
    debounce: 'none',
    limit: 'none',
    inlet: 'http',
    followUps: 'none',
  },
  ...{ keep: false, keepsResult: true, steps: false, storeDead: false, hide: false },
  ...{ order: random.oneOf(['none', 'grouped']), sink: random.oneOf(KIND_OPTIONS.sink) },
  ...{ priority: random.chance(0.5), timeout: random.chance(0.5) },
});

/** Only the jobs of such a lane are leased ahead. */
export const shortKindOf = (random: Random): KindPlan => ({
  ...uniqueKindOf(random),
  ...{ name: 'short', lane: 'short', slots: 2, unique: false, order: 'none', priority: false },
});

/** The kinds whose first step waits. Each shares the lane and most options of a drawn kind. */
export function waitingKindsOf(drawn: readonly KindPlan[]) {
  function like(name: string, fits: (kind: KindPlan) => boolean, more?: Partial<KindPlan>): KindPlan {
    const model = drawn.find(fits);
    if (!model) throw new Error(`no drawn kind is ${name}`);
    return { ...model, name, waits: true, steps: true, inlet: 'webhook', followUps: 'handler', keep: false, ...more };
  }
  return {
    plain: like('plain', isPlain, { formerSteps: 'renamed' }),
    grouped: like('grouped', ({ order }) => order === 'grouped', { timeout: true, formerSteps: 'none' }),
    ordered: like('ordered', ({ order }) => order === 'block', { formerSteps: 'none' }),
    debounced: like('debounced', ({ debounce }) => debounce !== 'none', { formerSteps: 'removed' }),
    expiring: like('expiring', isPlain, { keep: true, keepsResult: true, formerSteps: 'none' }),
  };
}

function deal<Some extends Options>(random: Random, options: Some, count: number): Dealt<Some>[] {
  const hands = Array.from({ length: count }, (): Record<string, unknown> => ({}));
  for (const [name, values] of Object.entries(options))
    for (const [n, hand] of random.shuffle(hands).entries()) hand[name] = values[n % values.length];
  return hands as Dealt<Some>[];
}

export const rulesOf = ({ order, limit }: KindPlan): LaneRules => ({
  ...((order === 'block' || order === 'pass') && { onDead: order }),
  ...LIMITS[limit],
});
