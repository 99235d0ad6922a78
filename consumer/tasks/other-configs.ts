// Cleans up after a deploy or a rollback, in which another config has put our kinds into other lanes, or has given our lanes other rules.
import { CONFIGS_WAKE_UP } from '../../db/destination/check.ts';
import { glanceAtConfigs, readConfigs } from '../../db/destination/configs.ts';
import { refreshPauses } from '../../db/destination/pauses.ts';
import { collectMessages } from '../../db/destination/scheduler/regroup.ts';
import { readRules } from '../../db/destination/scheduler/rules.ts';
import { isRunning, type KnownConfig, versionIn } from '../../messages/config-summary.ts';
import { type AnyKind, namesOf } from '../../messages/message-kind.ts';
import { unlessAborted } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import type { RuleKeeper } from '../scheduler/rules.ts';

/** In milliseconds. */
const INTERVAL = 5_000;
/** The second pass finds the messages whose senders were committing during the first one. */
const PASSES = 2;

/** `register` stores this config's lanes and kinds again, so that `sendIn` stops filling the other lanes. */
export function otherConfigsTask(
  { pool, kinds, lanes, rules, wakeUps }: Needs<'pool' | 'kinds' | 'lanes' | 'wakeUps'> & { rules: RuleKeeper },
  served: readonly string[],
  register: (stop: AbortSignal) => Promise<unknown>,
): Task {
  let seen: string | null = null;
  let passesLeft = 0;
  let isSettled = false;

  const moves = (config: KnownConfig, kind: AnyKind) =>
    ![undefined, lanes.of(kind.name)].includes(versionIn(config, { names: namesOf(kind) })?.lane);

  /** Resolves with false if some messages have to wait for another pass. */
  async function collect(stop: AbortSignal): Promise<boolean> {
    const configs = await readConfigs(pool);
    const names = [...kinds.values()].flatMap((kind) => {
      const others = configs.filter((config) => moves(config, kind));
      const isOurs = served.includes(lanes.of(kind.name)) && !others.some(isRunning);
      return isOurs && others.length > 0 ? namesOf(kind) : [];
    });
    if (names.length === 0) return true;
    await register(stop);
    return collectMessages(pool, names, { kinds, lanes, stored: await readRules(pool) }, stop);
  }

  async function runOnce(stop: AbortSignal): Promise<void> {
    const { stamp, hasPauses } = await glanceAtConfigs(pool);
    if (stamp !== seen) passesLeft = PASSES;
    seen = stamp;
    if (passesLeft > 0) await rules.watchOthers();
    if (passesLeft > 0 && (await collect(stop))) passesLeft -= 1;
    if (hasPauses) await refreshPauses(pool);
    isSettled = passesLeft === 0 && !hasPauses;
  }

  return wakeUps.resting(CONFIGS_WAKE_UP, {
    name: 'other configs',
    isIdle: () => isSettled,
    interval: INTERVAL,
    restFactor: 10,
    waitsFirst: true,
    runOnce: (stop) => unlessAborted(runOnce(stop), stop),
  });
}
