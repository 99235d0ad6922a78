// Notices when the destination comes back without commits that we have acknowledged. A failover or a restore loses the latest commits, so it
// is enough to remember one message of each recent batch.
import { noteLoss } from '../../db/destination/recovery/losses.ts';
import { rowsOf } from '../../db/pool.ts';
import { RUNNING_DATABASE_ID } from '../../db/same-database.ts';
import type { Listener } from '../../messages/listener.ts';
import { shortestRetentionOf } from '../../messages/retention.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';

const INTERVAL = 5_000;

/** A message's position before an attempt that was committed, and the time of that commit. */
type Sample = { id: string; cycle: number; attempt: number; at: number };

const CHECK = `
  select ${RUNNING_DATABASE_ID} as server, exists (
    select from json_to_recordset($1) as s (id uuid, cycle integer, attempt integer)
     where (select (m.cycle, m.attempt) > (s.cycle, s.attempt) from ingestion.messages m where message_id = s.id) is not true) as "isMissing"`;

export function watchForLostCommits({ pool, kinds, logger }: Needs<'pool' | 'kinds' | 'logger'>): {
  listener: Listener;
  task: Task;
} {
  const retention = shortestRetentionOf(kinds);
  const samples: Sample[] = [];
  let server: string | undefined;
  return {
    listener: {
      settled(attempts) {
        const message = attempts.findLast(({ outcome }) => outcome.state !== 'waiting')?.message;
        if (message)
          samples.push({ id: message.messageId, cycle: message.cycle, attempt: message.attempt, at: Date.now() });
      },
    },
    task: {
      name: 'lost commits',
      interval: INTERVAL,
      isIdle: () => samples.length <= 1,
      async runOnce() {
        server ??= (await rowsOf<{ id: string }>(pool, `select ${RUNNING_DATABASE_ID} as id`))[0]?.id;
        const checked = samples.length;
        const unexpired = samples.filter(({ at }) => Date.now() - at < retention / 2);
        const [found] = await rowsOf<{ server: string; isMissing: boolean }>(pool, CHECK, [JSON.stringify(unexpired)]);
        // While the server stays the same, a message is only missing if it was deleted on purpose.
        if (found?.isMissing && found.server !== server) await noteLoss(pool, 'destination', logger);
        server = found?.server;
        // The latest sample stays, because a standby can be far behind.
        samples.splice(0, found?.isMissing ? checked : checked - 1);
      },
    },
  };
}
