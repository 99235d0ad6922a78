// The first step of a letter's way. Starts a reader for each kind of dead letters, and beside it the watcher of that kind's sends.
import { createReadiness } from '../../rabbitmq/foreign/readiness.ts';
import { queuesToRead } from '../../rabbitmq/foreign/served.ts';
import { createTasks } from '../../runtime/tasks.ts';
import type { DeskContext } from '../context.ts';
import { endedCausesTask } from '../known/cleanup.ts';
import { watcherOf } from '../watch/watcher.ts';
import { consumeNamedQueue } from './named-queue.ts';
import { consumeVirtualHosts } from './virtual-hosts.ts';

/** Runs until the consumer stops. `onState` gets the reason why the readers are not ready, or undefined once they are. */
export async function readDeadLetterQueues(
  context: DeskContext,
  onState: (problem: string | undefined) => void,
): Promise<void> {
  const readings = queuesToRead(context, 'dead letters');
  const sources = readings.map(({ queue }) => queue.source);
  const { reporterOf, setFailing } = createReadiness(sources, context.registry, onState);
  const watchers = createTasks(context.logger);
  for (const read of readings) watchers.start(watcherOf(read, read.tallies, context));
  watchers.start(endedCausesTask(context));
  await Promise.all(
    readings.map((read) => {
      const onProblem = reporterOf(read.queue.source);
      return read.queue.patterns
        ? consumeVirtualHosts(read, context, onProblem, setFailing)
        : consumeNamedQueue(read, context, onProblem);
    }),
  ).finally(watchers.stop);
}
