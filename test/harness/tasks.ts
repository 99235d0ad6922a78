// Lets a test run the periodic work of the services in its worker, instead of waiting for their intervals.
import { subscribe } from 'node:diagnostics_channel';
import { type Task, type Tasks, TASKS_CHANNEL } from '../../runtime/tasks.ts';

const running = new Set<Tasks>();
subscribe(TASKS_CHANNEL, (message) => {
  const tasks = message as Tasks;
  running.add(tasks);
  tasks.signal.addEventListener('abort', () => running.delete(tasks));
});

/** Runs the named tasks of all services, one name after the other. Rejects if a run fails, or if no service has such a task. */
export async function runTasks(...names: string[]): Promise<void> {
  for (const name of names) {
    const counts = await Promise.all([...running].map((tasks) => tasks.runNow(name)));
    if (!counts.some(Boolean)) throw new Error(`no service in this worker has a task named "${name}"`);
  }
}

/** Runs a task that belongs to no service, and repeats it for as long as it asks to go on at once. */
export async function runTask(task: Task | undefined): Promise<void> {
  if (!task) throw new Error('the config does not need this task');
  const { signal } = new AbortController();
  while ((await task.runOnce(signal))?.nextIn === 0);
}
