/** Draws everything that a run does. The plan depends only on the seed, but the timing of a run does not. */
import { isWhole } from '../form.ts';
import { createRandom, type Random, seedFor } from '../random.ts';
import { createFamilyPlanner, type Family } from './families.ts';
import { type Fault, FAULTS, FAULTS_OF_BROKER } from './faults.ts';
import { addressOf, contentOf, type Job, outgoingOf, secretOf } from './kinds.ts';
import type { Item } from './mirror.ts';
import {
  drawKinds,
  type KindPlan,
  OPTIONS,
  rulesOf,
  shortKindOf,
  TIMES,
  uniqueKindOf,
  waitingKindsOf,
} from './options.ts';
import { stepsOf } from './versions.ts';
import { drawSurroundings } from './surroundings.ts';
import {
  byPublisher,
  COMMON_WAYS,
  type Fate,
  type FateRule,
  FATES,
  type Planned,
  type Series,
  type Way,
  WAYS,
} from './planned.ts';

/** Milliseconds over which a round spreads its messages, row changes and faults. */
const ROUND = 6_000;
const FAULTS_PER_ROUND = 4;
const GROUPS_PER_LANE = isWhole ? 20 : 5;
const MONTH = 30 * 86_400_000;

export interface RowChange extends Pick<Item, 'tenant' | 'name'> {
  after: number;
  behavior: Item['behavior'] | 'is deleted';
}

export interface Round {
  series: Series[];
  families: Family[];
  rows: RowChange[];
  faults: { after: number; fault: Fault; lane: string }[];
}

export function drawPlan(seed: number) {
  const random = createRandom(seed);
  // Unless a kind names lane `primary`, the new version puts a kind with a default lane first.
  const kinds = drawKinds(random, seed % 2 === 0 ? 'primary' : 'lane0');
  const lanes = [...new Map(kinds.map((kind) => [kind.lane, kind])).values()];
  const surroundings = drawSurroundings(seed);
  let hasBroker = surroundings.beginsWithBroker;
  const { mixed, uniform, edits, backlog, single } = createSeriesPlanner(random, kinds, () => hasBroker);
  const ofWaits = createRandom(seedFor(seed, 'waits'));
  const members = createSeriesPlanner(ofWaits, kinds, () => hasBroker, 'w');
  const { families, longWait } = createFamilyPlanner(ofWaits, kinds, members.single, members.available);
  const ofUnique = createRandom(seedFor(seed, 'unique'));
  const unique = uniqueKindOf(ofUnique);
  const { repeats, single: singleUnique } = createSeriesPlanner(ofUnique, [unique], () => hasBroker, 'u');
  const ofShort = createRandom(seedFor(seed, 'short'));
  const short = shortKindOf(ofShort);
  const { rush } = createSeriesPlanner(ofShort, [short], () => hasBroker, 's');
  const debounced = kinds.filter(({ debounce }) => debounce !== 'none');
  const round = (faults: Fault[]): Round => ({
    series: [
      ...lanes.flatMap(({ lane }) => times(GROUPS_PER_LANE, () => mixed(lane))),
      ...debounced.flatMap((kind) => times(3, () => edits(kind))),
      ...kinds.filter(({ priority }) => priority).map(backlog),
      ...times(3, () => repeats(unique)).flat(),
      rush(short),
    ],
    families: families(ROUND, isWhole || faults.length === 0 ? 'all' : 'half'),
    rows: times(hasBroker ? 40 : 0, () => drawRowChange(random)).sort((a, b) => a.after - b.after),
    faults: faults.map((fault) => ({
      after: Math.round(random.between(0.2, 0.6) * ROUND),
      fault,
      lane: pick(random, lanes).lane,
    })),
  });

  /** More work than the limit of a lane allows. For a rate, it also exceeds what the checker tolerates. */
  function burst(kind: KindPlan): Series[] {
    const { total, perGroup } = rulesOf(kind);
    const limit = total ?? perGroup;
    if (!limit) return [];
    const count = limit.perSecond ? (limit.perSecond * 16) / (kind.steps ? stepsOf(kind, 'old').steps.length : 1) : 12;
    const job = { takes: limit.perSecond ? 0 : 400 };
    return total
      ? times(count, () => uniform(kind, [job]))
      : [
          uniform(
            kind,
            times(count, () => job),
          ),
        ];
  }

  const calm = round([]);
  calm.series.push(...lanes.flatMap(burst));
  // These arrive together, so some are replaced however slow the machine is.
  for (const kind of debounced) calm.series.push({ after: 0, messages: edits(kind, 'sendIn').messages });
  const withTimeout = kinds.filter(({ timeout }) => timeout);
  const keptForever = kinds.filter(({ keep }) => !keep);
  const all = random.shuffle(Object.keys(FAULTS) as Fault[]);
  // The short form divides the faults between its halves. The whole form has all that are possible in both.
  const early = all
    .filter((fault) => hasBroker || !FAULTS_OF_BROKER.includes(fault))
    .slice(0, isWhole ? undefined : FAULTS_PER_ROUND);
  const late = random.shuffle(all.filter((fault) => isWhole || !early.includes(fault)));
  const roundsOf = (faults: Fault[]) =>
    times(Math.ceil(faults.length / FAULTS_PER_ROUND), () => round(faults.splice(0, FAULTS_PER_ROUND)));
  const crash = (fate: Fate) => single(pick(random, keptForever), fate, { untilAllowed: 'crashes', failures: 0 });
  const firstHalf = {
    calm,
    longWait: longWait(),
    long: single(pick(random, withTimeout), 'stored', { untilAllowed: 'waits' }),
    aborted: (['canceled while running', 'aborted with cancelIn', 'erased while running'] as const).map((fate) =>
      single(pick(random, withTimeout), fate),
    ),
    uncommitted: uniform(pick(random, keptForever), [{}, {}], 'sendIn'),
    /** The first handler of each series waits until it is allowed to end. */
    interrupted: lanes
      .filter(({ order, limit }) => order !== 'none' && limit !== 'total.rate')
      .flatMap((kind) => times(2, () => uniform(kind, [{ untilAllowed: 'waits' }, {}]))),
    /** These kill each process that runs them. One is sent before the switch, and one during it. */
    crashing: [crash('dead'), crash('redriven')] as const,
    earlyRounds: roundsOf(early),
    duringSwitch: lanes.map(({ lane }) => mixed(lane)),
  };
  hasBroker = true;
  return {
    ...firstHalf,
    kinds: [...kinds, unique, short, ...Object.values(waitingKindsOf(kinds))],
    surroundings,
    lateRounds: roundsOf(late),
    /** Only the new version accepts their data. */
    ahead: times(3, () => ({
      ...singleUnique(unique, 'stored', { uniqueKey: 'ahead', needsNewSchema: true }),
      isFromSql: true,
      delay: MONTH,
    })),
    uncommittedAtSource: uniform(pick(random, keptForever), [{}, {}], 'sendIn at the source'),
  };
}
export type Plan = ReturnType<typeof drawPlan>;

const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make);
const pick = <T>(random: Random, values: readonly T[]): T => random.oneOf(values as [T, ...T[]]);

function drawRowChange(random: Random): RowChange {
  const n = Math.floor(random.between(0, 24));
  const behavior = random.oneOf<RowChange['behavior']>([
    'succeeds',
    'succeeds',
    'is slow',
    'fails once',
    'is invalid',
    'is deleted',
    'is deleted',
  ]);
  return { after: random.between(0, ROUND), tenant: `tenant${n % 3}`, name: `row${n}`, behavior };
}

function createSeriesPlanner(random: Random, kinds: readonly KindPlan[], hasBroker: () => boolean, prefix = '') {
  const available = (way: Way): Way => (hasBroker() || way === 'http' || way === 'webhook' ? way : 'sendIn');
  let [messages, groups] = [0, 0];
  const uses = new Map<Fate, number>();
  const usesOf = (fate: Fate) => uses.get(fate) ?? 0;

  function drawFate(way: Way, kind: KindPlan): Fate {
    const possible = Object.entries<FateRule>(FATES)
      .filter(([, { due, needs }]) => !(due && way === 'follow-up') && (needs?.(way, kind) ?? true))
      .filter(([, { needs }]) => hasBroker() || needs !== byPublisher)
      .map(([fate]) => fate as Fate);
    if (way !== 'follow-up' && random.chance(0.1)) return 'delayed';
    if (random.chance(0.7)) return 'stored';
    // Prefers the rarest fate, because some are only possible for a few messages.
    const [fate = 'stored'] = random.shuffle(possible).sort((a, b) => usesOf(a) - usesOf(b));
    uses.set(fate, usesOf(fate) + 1);
    return fate;
  }

  function plan(kind: KindPlan, group: string, way: Way, fate: Fate, more: Partial<Job> = {}): Planned {
    const { end, due, isEdited = false, job: ofFate }: FateRule = FATES[fate];
    const name = `${prefix}m${(messages += 1)}`;
    const death = random.oneOf([
      'fails',
      'is invalid',
      kind.sink !== 'table' ? 'is invalid in store' : 'is invalid',
    ] as const);
    const dies = end !== 'stored' && end !== 'canceled' && !due && !ofFate?.awaitsAbort;
    const job: Job = {
      name,
      group,
      secret: secretOf(name),
      failures: random.chance(0.15) ? random.oneOf([1, 1, 2]) : 0,
      takes: random.oneOf([0, 5, 20, 200]),
      ...(dies && { untilAllowed: death, failsInStoreDead: random.chance(0.3) }),
      ...(kind.priority && { priority: random.oneOf([-10_000, 0, 1, 10_000]) }),
      ...ofFate,
      ...more,
    };
    return {
      name,
      group,
      way,
      // A series uses only `sendIn`, only SQL, or both in turn.
      isFromSql: way === 'sendIn' && prefix === '' && [false, true, messages % 2 === 0, messages % 2 === 1][groups % 4],
      fate,
      end,
      job,
      kind: kind.name,
      lane: kind.lane,
      attempt: job.failures + 1,
      content: contentOf({ ...job, isEdited }),
      secret: job.secret,
      ...(kind.steps && { lookedUp: addressOf(name) }),
      isHidden: kind.hide,
      keepsResult: kind.keepsResult,
      isErased: fate.startsWith('erased'),
      priority: job.priority ?? 0,
      ...(job.debounceKey && { debounceKey: job.debounceKey }),
      ...(job.uniqueKey && { uniqueKey: job.uniqueKey }),
      ...(kind.timeout && { timeout: TIMES.timeout }),
      ...(kind.storeDead && dies && { storeDead: job.failsInStoreDead ? 'fails' : 'writes' }),
      keep: kind.keep ? TIMES.keep : Infinity,
      sentAt: 0,
      ...(due && { delay: due === 'soon' ? Math.round(random.between(500, 3_000)) : MONTH }),
    };
  }

  /** The follow-ups of an ordered group share a group, because they have to keep its order. */
  function addFollowUp(parent: Planned, isOrdered: boolean, kind: KindPlan): void {
    const child = plan(
      kind,
      `after-${isOrdered ? parent.group : parent.name}`,
      'follow-up',
      drawFate('follow-up', kind),
    );
    parent.followUp = { ...child, parent: parent.name };
    parent.job.followUp = outgoingOf(child);
  }

  return {
    available,
    /** Order is only promised within one way in, so a group keeps its way. It mixes the kinds of its lane that accept this way. */
    mixed: (lane: string): Series => {
      const group = `g${(groups += 1)}`;
      const ofLane = kinds.filter((kind) => kind.lane === lane);
      const { inlet, name } = pick(random, ofLane);
      const way = available(random.oneOf<Way>([...COMMON_WAYS, inlet, inlet, inlet]));
      const accepting = ofLane.filter((kind) => way !== inlet || kind.name === name);
      const next = pick(random, kinds);
      const messages = times(random.oneOf([1, 2, 4, 6]), () => {
        const kind = pick(random, accepting);
        const message = plan(kind, group, way, drawFate(way, kind));
        if (kind.followUps !== 'none' && random.chance(0.3)) addFollowUp(message, 'onDead' in rulesOf(kind), next);
        return message;
      });
      return { after: random.between(0, ROUND), messages };
    },
    /** Messages of one kind that succeed at their first attempt. */
    uniform: (kind: KindPlan, jobs: Partial<Job>[], way = available('outbox')): Series => {
      const group = `g${(groups += 1)}`;
      return { after: 0, messages: jobs.map((job) => plan(kind, group, way, 'stored', { failures: 0, ...job })) };
    },
    single: (kind: KindPlan, fate: Fate, job?: Partial<Job>, way: Way = 'sendIn') =>
      plan(kind, `${prefix}g${(groups += 1)}`, way, fate, job),
    /** Messages with one debounce key, which spans two groups. */
    edits: (kind: KindPlan, way = available(random.oneOf<Way>([...COMMON_WAYS, kind.inlet]))): Series => {
      const debounceKey = `g${(groups += 1)}`;
      const fates: Fate[] = ['stored', 'stored', 'stored', 'stored', 'dead', 'erased'];
      if (kind.timeout) fates.push('canceled while running');
      const messages = random
        .shuffle(fates)
        .map((fate) =>
          plan(kind, debounceKey + random.oneOf(['a', 'b']), way, fate, { debounceKey, takes: random.oneOf([0, 400]) }),
        );
      return { after: random.between(0, ROUND / 2), messages, gaps: fates.map(() => random.oneOf([0, 100, 600])) };
    },
    /** Two senders that race to send messages with one unique key, in any way. */
    repeats: (kind: KindPlan): Series[] => {
      const uniqueKey = `${prefix}g${(groups += 1)}`;
      const after = random.between(0, ROUND / 2);
      return ['a', 'b'].map((sender) => {
        const messages = times(4, () => {
          const way = available(random.oneOf<Way>([...COMMON_WAYS, 'sendIn', 'sendIn', kind.inlet]));
          const fate = random.oneOf<Fate>(['stored', 'stored', 'stored', 'delayed', 'dead']);
          const message = plan(kind, uniqueKey + sender, way, fate, { uniqueKey, takes: random.oneOf([0, 400]) });
          return { ...message, isFromSql: way === 'sendIn' && random.chance(0.5) };
        });
        return { after, messages, gaps: messages.map(() => random.oneOf([0, 300, 1_200])) };
      });
    },
    /** Many short jobs at once. The slow pairs among them take all slots, so that the jobs behind them return to the queue. */
    rush: (kind: KindPlan): Series => {
      const group = `${prefix}g${(groups += 1)}`;
      const messages = Array.from({ length: 80 }, (_, n) =>
        plan(kind, group, 'sendIn', random.chance(0.2) ? drawFate('sendIn', kind) : 'stored', {
          takes: n % 20 < 16 ? 5 : 500,
        }),
      );
      return { after: random.between(0.1, 0.5) * ROUND, messages };
    },
    /** Messages with priorities that are sure to wait together. */
    backlog: (kind: KindPlan): Series => {
      const group = `g${(groups += 1)}`;
      const messages = times(12, () => ({
        ...plan(kind, group, 'sendIn', 'stored', { debounceKey: null }),
        // Priorities only apply among jobs that have been placed.
        isFromSql: groups % 2 === 1,
        backlog: group,
      }));
      return { after: random.between(0, ROUND), messages };
    },
  };
}

/** Returns the ways, fates, sorts of parents and values of options that none of these messages has. */
export function missingFeatures({ kinds }: Plan, messages: readonly Planned[]): string[] {
  const used = messages.map(({ way, isFromSql, fate, kind, wait }): Record<string, unknown> => ({
    parent: wait?.awaited.length && `${kind} by ${way}`,
    way,
    isFromSql,
    fate,
    ...kinds.find(({ name }) => name === kind),
  }));
  const parent = ['plain', 'grouped', 'ordered', 'debounced'].flatMap((kind) => [
    `${kind} by sendIn`,
    `${kind} by publisher`,
  ]);
  return Object.entries<readonly (string | boolean)[]>({
    ...OPTIONS,
    unique: [true],
    way: WAYS,
    isFromSql: [true],
    fate: Object.keys(FATES),
    parent,
  }).flatMap(([feature, values]) =>
    values
      .filter((value) => !used.some((one) => one[feature] === value))
      .map((value) => `${feature}: ${String(value)}`),
  );
}

export function describePlan({ kinds, earlyRounds, lateRounds, surroundings }: Plan): string {
  const rounds = [...earlyRounds, ...lateRounds];
  const describeRound = ({ series, faults }: Round, n: number) => {
    const names = series.flatMap(({ messages }) => messages.map(({ name }) => name));
    const events = faults.map(({ fault, after, lane }) => `${fault.replace('a lane', lane)} at ${after} ms`);
    return `round ${n + 1}, from ${names[0] ?? ''}: ${events.join(', ')}`;
  };
  const describeKind = (kind: KindPlan) =>
    Object.entries(kind)
      .map((option) => option.join('='))
      .join(' ');
  return [JSON.stringify(surroundings), ...kinds.map(describeKind), ...rounds.map(describeRound)].join('\n');
}
