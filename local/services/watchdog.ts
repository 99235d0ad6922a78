// Test runners end their workers with a signal, so no `exit` handler runs. Only another process can clean up after that.
import { spawn } from 'node:child_process';
import { observeGroups } from './process.ts';

/**
 * Each line of input lists the current process groups, and the input ends when the parent does. SIGINT comes first, because PostgreSQL needs
 * a clean shutdown to release its shared memory. A dying server can still write a file, so the removal is repeated if it fails.
 */
const SCRIPT = `
groups=
while read -r line; do groups=$line; done
for group in $groups; do
  kill -s INT "$group"
  for second in 1 2 3; do kill -s 0 -- "-$group" && sleep 1; done
  kill -s KILL -- "-$group" && sleep 1
done
rm -rf -- "$1" || { sleep 3; rm -rf -- "$1"; }`;

/**
 * Once this process has ended in any way, ends all children of `startProcess` and deletes `folder`. Returns a function that cancels this.
 * The watchdog has its own process group, so that it survives Ctrl-C.
 */
export function startWatchdog(folder: string): () => void {
  const watchdog = spawn('/bin/sh', ['-c', SCRIPT, 'order-ingestion-watchdog', folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // The servers also work without a watchdog.
  watchdog.on('error', () => undefined);
  watchdog.stdin.on('error', () => undefined);
  watchdog.unref();
  // End the newest group first. If epmd ended before RabbitMQ, a starting node would launch another one as a daemon.
  const stopObserving = observeGroups((groups) => void watchdog.stdin.write(`${groups.toReversed().join(' ')}\n`));
  return () => {
    stopObserving();
    watchdog.kill('SIGKILL');
  };
}
