// Without a broker, all messages wait in the scheduler, wake-ups are notifications, and records go straight to the attempt log.
import { OVERDUE_WAKE_UP } from '../../db/destination/check.ts';
import { hasOverdue, sweepOverdue } from '../../db/destination/messages/messages.ts';
import { usesBroker } from '../../db/destination/recovery/pairing.ts';
import { notifyLanes } from '../../db/destination/scheduler/poll.ts';
import { PRIMARY_LANE } from '../../messages/lanes.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import { shareReading } from '../../runtime/abort.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import { createTasks, type Task } from '../../runtime/tasks.ts';
import { type RecordsContext, writeRecords } from '../observers/records.ts';
import type { Outlet } from '../pipeline/after-settling.ts';
import type { Carrier, CarrierContext } from '../session.ts';
import { createAccept } from './accept.ts';

const ADOPTED_AT_ONCE = 200;

/** Nothing buffers records here, so a lane waits for the attempt log as it does for the destination. */
export function destinationOutlet(context: RecordsContext & Pick<CarrierContext, 'pool' | 'hold'>): Outlet {
  const record: Outlet['record'] = (records) => context.hold(() => writeRecords(context, records));
  return {
    record,
    recordAgain: record,
    async announce(due) {
      const lanes = due.flatMap(({ lane, dueIn = 0 }) => (dueIn > 0 ? [] : lane));
      if (lanes.length > 0) await notifyLanes(context.pool, lanes).catch(() => undefined);
    },
    spanAttributes: { 'messaging.system': 'postgresql', 'server.address': undefined, 'server.port': undefined },
  };
}

export async function workAlone(context: CarrierContext & RecordsContext, closers: Closers): Promise<Carrier> {
  const { pool, logger } = context;
  await context.attemptLog.prepare();
  const outlet = destinationOutlet(context);
  const tasks = createTasks(logger);
  closers.push('sweeper', tasks.stop);
  tasks.start(context.wakeUps.resting(OVERDUE_WAKE_UP, adoptionTask({ ...context, ...outlet })));
  // Retention asks about several queues in a row.
  const hasQueues = shareReading(
    () => usesBroker(pool),
    () => 100,
  );
  return {
    outlet,
    blockage: () => undefined,
    // During a switch, other processes use queues that we cannot see, so retention has to assume that they hold duplicates.
    readQueue: async () => ({ ready: Number(await hasQueues()), consumers: 0 }),
    readHeld: () => [],
    catchUp: () => tasks.catchUp('sweeper').then(() => context.attemptLog.expire?.()),
    run() {
      logger.info({ lanes: context.served.map(({ name }) => name) }, 'consuming');
      context.onBlocked(undefined);
      return Promise.resolve();
    },
  };
}

/** Moves messages into the scheduler that wait for a ticket from a former broker. */
function adoptionTask(context: CarrierContext & Outlet): Task {
  const accept = createAccept({ ...context, lane: { name: PRIMARY_LANE } });
  return {
    name: 'sweeper',
    interval: context.configuration.sweepInterval,
    warning: 'the search for overdue messages failed and will be repeated',
    async runOnce() {
      if (!(await hasOverdue(context.pool, 0)) || (await usesBroker(context.pool))) return undefined;
      const swept = await sweepOverdue(
        context.pool,
        { overdue: 0, limit: ADOPTED_AT_ONCE },
        async (messages, client) => {
          // Ask again inside the transaction, so that no consumer can receive their tickets in the meantime.
          if (await usesBroker(client)) return;
          await recordLastAttempts(messages, context);
          await accept(messages);
        },
      );
      return swept === ADOPTED_AT_ONCE ? { nextIn: 0 } : undefined;
    },
  };
}
