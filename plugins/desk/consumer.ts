// The background work of a consumer that has a kind of dead letters.
import { once } from 'node:events';
import type { ConsumerPart } from '../../consumer/plugin.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { orphansTask } from './desk-kind.ts';
import { migrationTasks } from './migrations/letters.ts';

export const runLetterTasks: ConsumerPart = async (context) => {
  const { logger, onState, stop } = context;
  onState(undefined);
  const tasks = createTasks(logger);
  tasks.start(orphansTask(context), ...migrationTasks(context));
  if (!stop.aborted) await once(stop, 'abort');
  await tasks.stop();
};
