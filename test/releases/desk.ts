// The desk of `desk --take '*' --retry 50ms,12h`, beside the services `billing` and `mail`. All of them run in the test worker.
// The dumps of all releases since 1.7.0 are opened with this config, so keep its flags and the names of the queues.
import { createDeskSystem } from './desk-system.ts';

/** Creates an empty database and an empty virtual host. `remove` stops the desk and the services, too. */
export async function createDesk(homeName?: string) {
  const system = await createDeskSystem({ take: ['*'], retry: ['50ms', '12h'] }, { broker: true, homeName });
  return { ...system, ...system.home };
}

export type Desk = Awaited<ReturnType<typeof createDesk>>;
