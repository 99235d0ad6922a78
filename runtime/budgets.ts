// How many connections our processes open to the destination. `doctor`, `start` and the tests of the manual take their numbers from here.

/** The defaults of `DESTINATION_CONNECTIONS`, and its minimum. */
export const BUDGETS = { consumer: 20, web: 12, smallest: 5 };

/** A consumer runs up to `processes` child processes for its quarantine. Each has its own budget. */
export const QUARANTINE = { processes: 2, connections: 3 };

/** Returns the most connections that these processes open to the destination. */
export const mostConnections = (
  consumers: number,
  webProcesses: number,
  { consumer, web }: Record<'consumer' | 'web', number> = BUDGETS,
) => ({
  connections: consumers * consumer + webProcesses * web,
  inQuarantine: consumers * QUARANTINE.processes * QUARANTINE.connections,
});
