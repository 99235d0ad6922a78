// Decides who may use a connection next. All pools of a process draw on one budget, each through a share that keeps it from taking everything.
import { isDebugged } from '../runtime/debugger.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { createConnections } from './connections.ts';

/** Limits how many connections one or more shares use at the same time. */
export interface Limit {
  readonly max: number;
  /** The last `spare` connections go only to shares that use none, so that a few shares that hang cannot take them. */
  readonly spare: number;
  used: number;
}
/** The numbers are functions, because a budget can shrink. */
export const limitOf = (max: () => number, spare = () => 0): Limit => ({
  get max() {
    return max();
  },
  get spare() {
    return spare();
  },
  used: 0,
});

export interface Share {
  budget: Budget;
  /** The share's own limit, followed by those that it has in common with others. */
  limits: readonly [Limit, ...Limit[]];
  /** If true, a wait times out even while the database responds, as an HTTP request needs. */
  failsFast?: boolean;
}

/**
 * Work under a `lock` may be slow, so it must leave connections for requests. An `outer` transaction stays open during single statements
 * and writes to the attempt log, and would deadlock if both connections came from one share.
 */
export type Role = 'lock' | 'outer' | 'send';

export interface Budget {
  connections: ReturnType<typeof createConnections>;
  roles: Partial<Record<Role, Share>>;
  /** Waits for a turn, and resolves with the function that ends it. Its argument says whether the database has responded. */
  take: (share: Share, owner?: object) => Promise<(hasResponded: boolean) => void>;
  /** Rejects the waits of this owner. */
  dismiss: (owner: object, error: Error) => void;
}

/** A wait fails once the database has not responded to anyone for this many milliseconds. */
const SILENCE = 5_000;
/** Silence is counted in ticks of this many milliseconds, so that a stall of this process does not count. */
const TICK = 250;

interface Waiter {
  owner: object | undefined;
  since: number;
  grant: () => void;
  reject: (error: Error) => void;
}

const hasRoom = ({ limits }: Share): boolean =>
  limits.every(({ max, spare, used }) => max - used > (limits[0].used > 0 ? spare : 0));

/** The most connections of a process, or a function that derives them from the number that the server allows. */
export type Size = number | ((allowed: number) => number);

export function createBudget(wanted: Size): Budget {
  const connections = createConnections(typeof wanted === 'number' ? () => wanted : wanted);
  const { size } = connections;
  /** The shares take turns in the order of this map. */
  const queues = new Map<Share, Waiter[]>();
  let [used, tick, respondedAt] = [0, 0, 0];
  let timer: NodeJS.Timeout | undefined;

  function grantTurns(): void {
    for (const [share, queue] of queues) {
      if (used >= size()) return;
      if (!hasRoom(share)) continue;
      queue.shift()?.grant();
      queues.delete(share);
      if (queue.length > 0) queues.set(share, queue);
    }
  }

  function rejectWhere(isOver: (waiter: Waiter, share: Share) => boolean, error: Error): void {
    for (const [share, queue] of queues) {
      const left: Waiter[] = [];
      for (const waiter of queue)
        if (isOver(waiter, share)) waiter.reject(error);
        else left.push(waiter);
      if (left.length > 0) queues.set(share, left);
      else queues.delete(share);
    }
  }

  function onTick(): void {
    if (!isDebugged()) tick += 1;
    const oldest = tick - responseTimeout(SILENCE) / TICK;
    rejectWhere(
      ({ since }, { failsFast = false }) => since < oldest && (failsFast || respondedAt < oldest),
      new Error('timeout exceeded when trying to connect'),
    );
    timer = queues.size > 0 ? timer?.refresh() : undefined;
  }

  function count({ limits }: Share, change: number): void {
    used += change;
    for (const limit of limits) limit.used += change;
  }

  return {
    connections,
    roles: {},
    take: (share, owner) =>
      new Promise((resolve, reject) => {
        const grant = () => {
          count(share, 1);
          resolve((hasResponded) => {
            if (hasResponded) respondedAt = tick;
            count(share, -1);
            grantTurns();
          });
        };
        if (used < size() && hasRoom(share)) grant();
        else {
          const queue = queues.get(share) ?? [];
          queue.push({ owner, since: tick, grant, reject });
          queues.set(share, queue);
          timer ??= setTimeout(onTick, TICK).unref();
        }
      }),
    dismiss: (owner, error) => rejectWhere((waiter) => waiter.owner === owner, error),
  };
}

/** The share of a pool that has a budget to itself. */
export const soleShare = (max: number): Share => ({
  budget: createBudget(max),
  limits: [limitOf(() => max)],
  failsFast: true,
});

/** Counts a connection that belongs to no pool. `work` must open it, and close it before it settles. */
export async function withRoom<T>(share: Share, work: () => Promise<T>): Promise<T> {
  const endTurn = await share.budget.take(share);
  const free = await share.budget.connections.reserve();
  try {
    return await work();
  } finally {
    free();
    endTurn(false);
  }
}
