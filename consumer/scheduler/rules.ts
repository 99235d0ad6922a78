// Keeps the stored lane rules in sync with the config. During a rolling restart, consumers with different configs run side by side. For
// limits, the most recently started consumer wins. For ordering, the strictest setting wins.
import { isDeepStrictEqual } from 'node:util';
import { strictnessOf, warnOfOrderChanges } from '../../db/destination/scheduler/changes.ts';
import {
  findMoves,
  kindsOf,
  moveMessages,
  placeAgain,
  type Placing,
  sampleMoves,
} from '../../db/destination/scheduler/regroup.ts';
import {
  confirmRules,
  hasOrderedMessages,
  limitsOf,
  readRules,
  registerRules,
  type StoredRules,
} from '../../db/destination/scheduler/rules.ts';
import { type Lane, laneOf, lanesInUse } from '../../messages/lanes.ts';
import type { Listener } from '../../messages/listener.ts';
import type { Attempt } from '../../messages/message.ts';
import { unlessAborted } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import { createWarningLimit } from '../observers/warnings.ts';
import { readAtStartup } from '../quarantine/reading.ts';

/** How often, in ms, a consumer marks the lane rules stored in the destination as still in use. It only marks rules that match its own config. */
const INTERVAL = 3_000;
/** Stored rules may be replaced after this many checks in which no consumer confirmed them. A timeout would wrongly expire during an outage. */
export const SILENT_ROUNDS = 4;

type Context = Needs<'pool' | 'kinds' | 'lanes' | 'logger' | 'stop'>;

/** Create one per process, and call `register` before each session. */
export function createRuleKeeper(context: Context) {
  const { pool, lanes, logger } = context;
  const startedAt = performance.now();
  /** Lanes with rules in the config or the destination. If there are none, `round` is a no-op. */
  const watched = new Set<Lane>();
  const isOrderAbandoned = createSilence();
  const areLimitsAbandoned = createSilence();
  let hasStarted = false;

  async function register(): Promise<void> {
    const stored = await readRules(pool);
    if (!hasStarted) for (const warning of await warnOfOrderChanges(pool, { ...context, stored })) logger.warn(warning);
    const changed = lanesInUse(lanes).filter((lane) => !hasRulesOf(lane, stored.get(lane.name)));
    await registerRules(pool, changed);
    for (const lane of lanesInUse(lanes)) if (changed.includes(lane) || !hasRulesOf(lane, undefined)) watched.add(lane);
    // Recompute the groups of waiting messages only at startup. Doing so after a reconnect could undo the work of a process with a newer config.
    if (!hasStarted) await readAtStartup(context, (screen) => regroup({ ...context, stored, screen }));
    hasStarted = true;
  }

  /** Starts watching the lanes to which another config has given rules, so that these end with a rollback. */
  async function watchOthers(): Promise<void> {
    const stored = await readRules(pool);
    for (const lane of lanesInUse(lanes)) if (!hasRulesOf(lane, stored.get(lane.name))) watched.add(lane);
  }

  async function loosen(lane: Lane): Promise<void> {
    if (!lane.ordered && (await hasOrderedMessages(pool, lane.name, performance.now() - startedAt))) return;
    await registerRules(pool, [lane], { mayLoosen: true });
    logger.info(
      { lane: lane.name },
      lane.ordered ? 'dead letters no longer block their groups' : 'the lane is no longer ordered',
    );
  }

  /** If no other consumer is running, `isAlone` saves the rounds of waiting for one to confirm its rules. */
  async function round({ isAlone = false } = {}): Promise<void> {
    if (watched.size === 0) return;
    const stored = await confirmRules(pool, [...watched]);
    for (const lane of watched) {
      const rules = stored.get(lane.name);
      if (!rules) continue;
      const stricter = strictnessOf(lane) - strictnessOf(rules);
      const hasLimits = isDeepStrictEqual(rules.limits, limitsOf(lane));
      if (stricter < 0 && (isAlone || isOrderAbandoned(lane, rules.orderConfirmed))) await loosen(lane);
      if (stricter > 0 || (!hasLimits && areLimitsAbandoned(lane, rules.limitsConfirmed)))
        await registerRules(pool, [lane]);
    }
  }

  return {
    register,
    round,
    watchOthers,
    task: {
      name: 'lane rules',
      interval: INTERVAL,
      waitsFirst: true,
      runOnce: (stop) => unlessAborted(round(), stop),
    } satisfies Task,
  };
}
export type RuleKeeper = ReturnType<typeof createRuleKeeper>;

/** A lane with no stored rules is unordered and unlimited. */
const hasRulesOf = (lane: Lane, stored: StoredRules | undefined): boolean =>
  strictnessOf(lane) === (stored ? strictnessOf(stored) : 0) &&
  isDeepStrictEqual(limitsOf(lane), stored?.limits ?? limitsOf(laneOf(lane.name)));

/**
 * Returns a function that detects lane rules that no consumer uses anymore. Consumers regularly confirm their rules, and the function
 * returns true after every `SILENT_ROUNDS` calls with no new confirmation.
 */
function createSilence() {
  const seen = new Map<Lane, { confirmation: string | null; rounds: number }>();
  return (lane: Lane, confirmation: string | null): boolean => {
    const before = seen.get(lane);
    const rounds = before?.confirmation === confirmation ? before.rounds + 1 : 0;
    seen.set(lane, { confirmation, rounds });
    return rounds > 0 && rounds % SILENT_ROUNDS === 0;
  };
}

async function regroup(placing: Context & Placing): Promise<void> {
  const { pool, logger, stop } = placing;
  const sampled = await sampleMoves(pool, placing);
  if (sampled.length === 0) return;
  logger.warn(
    `the config gives waiting messages of ${kindsOf(sampled)} another group or lane, so they are moved before this consumer starts. ` +
      'Stop all processes that have the previous config, because the messages that they accept are not ordered with the others',
  );
  const moves = await findMoves(pool, placing, stop);
  await moveMessages(pool, moves);
  logger.info({ messages: moves.length }, 'moved the waiting messages to their new groups and lanes');
}

/** Returns a listener that warns when an ordered message ran outside its configured group or lane. Returns [] if no kind is ordered. */
export function warnOfMisplaced({ kinds, lanes, logger }: Pick<Context, 'kinds' | 'lanes' | 'logger'>): Listener[] {
  const mayWarn = createWarningLimit();
  const placing = { kinds, lanes, stored: lanes.all };
  const check = ({ message }: Attempt): void => {
    const { messageId, kind, placement } = message;
    if (!kinds.get(kind)?.ordered || !placeAgain(message, placing)) return;
    if (!mayWarn(kind)) return;
    logger.warn(
      { message_id: messageId, kind, lane: placement?.lane },
      'a message ran in another group or lane than this config gives it, and so possibly out of order. Unless it was edited, a process ' +
        'with another config has accepted it: give all processes the same config, and then restart a consumer',
    );
  };
  return [...lanes.all.values()].some(({ ordered }) => ordered)
    ? [{ settled: (attempts) => attempts.forEach(check) }]
    : [];
}
