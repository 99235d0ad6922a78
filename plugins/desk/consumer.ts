// Runs the desk in a consumer that has a kind of dead letters.
import { once } from 'node:events';
import type { ConsumerPart } from '../../consumer/plugin.ts';
import { deploysTask } from '../../desk/deploys/task.ts';
import { readDeadLetterQueues } from '../../desk/read/readers.ts';
import { senderTask } from '../../desk/send/sender.ts';
import { stoppedRetriesTask } from '../../desk/send/stopped.ts';
import { expiryTask } from '../../desk/store/expiry.ts';
import { fieldsTask } from '../../desk/search/rebuild.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { orphansTask } from './desk-kind.ts';

export const runDesk: ConsumerPart = async (context) => {
  const { logger, onState, stop } = context;
  const tasks = createTasks(logger);
  const sender = senderTask(context);
  context.keepRunningWhile(sender.hasWork);
  tasks.start(
    sender,
    stoppedRetriesTask(context),
    orphansTask(context),
    fieldsTask(context),
    deploysTask(context),
    expiryTask(context.pool, context.kinds, context.isConsuming),
  );
  try {
    await readDeadLetterQueues(context, onState);
    // The readers return at once if this consumer serves none of their lanes.
    if (!stop.aborted) await once(stop, 'abort');
  } finally {
    await tasks.stop();
  }
};
