import { advance, lockKeyed } from '../db/destination/scheduler/keyed-schedules.ts';
import { insertRuns } from '../db/destination/scheduler/schedules.ts';
import { inTransaction, type Pool } from '../db/pool.ts';
import type { Lanes } from '../messages/lanes.ts';
import type { Kinds } from '../messages/message-kind.ts';
import { idOfSchedule, isRecurring, runOf } from '../messages/runs.ts';

/** Resolves with the ID of the run. */
export function runSchedule(
  pool: Pool,
  kinds: Kinds,
  lanes: Lanes,
  name: string,
  { key, scheduledAt = new Date() }: { key?: string; scheduledAt?: Date },
): Promise<string> {
  const [kind, lane] = [kinds.get(name), lanes.of(name)];
  return inTransaction(pool, async (client) => {
    if (key === undefined) {
      if (!isRecurring(kind)) throw new TypeError(`the config has no kind "${name}" with a schedule`);
      return (await insertRuns(client, [runOf(kind, lane, scheduledAt)])).join();
    }
    const schedule = kind && (await lockKeyed(client, { kind, lane }, idOfSchedule(kind, key)));
    if (!schedule) throw new TypeError(`kind "${name}" has no schedule with the key "${key}"`);
    return (await advance(client, { kind, lane }, [{ schedule, runAt: scheduledAt.getTime() }])).join();
  });
}
