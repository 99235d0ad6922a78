// Remembers in the data folder what `start` needs to know after `broker: false` was added to a config or removed from it.
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export function readBrokerHistory(folder: string, hasBroker: boolean, env: NodeJS.ProcessEnv) {
  const [logMark, leftMark] = [join(folder, 'attempt_log_in_destination'), join(folder, 'rabbitmq', 'left')];
  const logsInDestination = !env.ATTEMPT_LOG_URL && (!hasBroker || existsSync(logMark));
  return {
    /** The attempt log stays in the destination when the project gets a broker. */
    logsInDestination,
    /** The broker of an earlier start has to run once more, so that the processes can check that it is empty. */
    isLeaving: !hasBroker && existsSync(join(folder, 'rabbitmq')) && !existsSync(leftMark),
    noteStart(): void {
      if (logsInDestination) writeFileSync(logMark, '');
      if (hasBroker) rmSync(leftMark, { force: true });
    },
    noteLeft: () => writeFileSync(leftMark, ''),
  };
}
