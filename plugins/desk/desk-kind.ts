// The command `desk` stores its letters under a fixed kind name. If a config replaces that command, it must use the same name, or no
// consumer can send those letters.
import type { PartContext } from '../../consumer/plugin.ts';
import { readConfigs } from '../../db/destination/configs.ts';
import { holdsLetters, readVirtualHostNames } from '../../desk/store/origins.ts';
import { isRunning, versionIn } from '../../messages/config-summary.ts';
import { baseKindName, DESK_KIND } from '../../messages/virtual-hosts.ts';
import type { Task } from '../../runtime/tasks.ts';

/** In milliseconds. */
const INTERVAL = 10_000;

const ORPHANED =
  `this database holds letters of the command desk, which no running config can retry or redrive. Add name: '${DESK_KIND}' to your ` +
  'deadLettersOf, or return them with desk --give-back';

/** Reports the desk's letters as a problem while no consumer has their kind. */
export function orphansTask({ kinds, pool, logger, isConsuming, onProblem }: PartContext): Task | undefined {
  let wasOrphaned = false;
  async function areOrphaned(): Promise<boolean> {
    const names = new Set([DESK_KIND, ...(await readVirtualHostNames(pool)).keys()]);
    const unknown = [...names].filter((name) => baseKindName(name) === DESK_KIND && !kinds.get(name));
    if (unknown.length === 0 || !(await holdsLetters(pool, unknown))) return false;
    const others = (await readConfigs(pool)).filter((config) => config.role === 'consumer' && isRunning(config));
    return kinds.get(DESK_KIND) !== undefined || !others.some((config) => versionIn(config, { names: [DESK_KIND] }));
  }
  const task: Task = {
    name: 'letters of the desk',
    interval: 1_000,
    async runOnce() {
      if (!isConsuming()) return undefined;
      const isOrphaned = await areOrphaned();
      const problem = kinds.get(DESK_KIND)
        ? `kind ${DESK_KIND} has letters of other virtual hosts, so it needs the option patterns`
        : ORPHANED;
      if (isOrphaned && !wasOrphaned) logger.error(problem);
      onProblem(task, isOrphaned ? problem : undefined);
      wasOrphaned = isOrphaned;
      return { nextIn: INTERVAL };
    },
  };
  return kinds.get(DESK_KIND)?.inVirtualHost ? undefined : task;
}
