// Divides `DESTINATION_CONNECTIONS` among the parts of a process.
import { createBudget, type Limit, limitOf, type Share } from '../budget.ts';
import { CONNECTIONS } from '../pool.ts';

const databaseOf = (url: string) => /^postgres(?:ql)?:\/\/[^/?#]*\/?([^?#]*)/.exec(url)?.[1];

/** Whether the attempt log counts toward the budget. Compares only the names of the databases, because a server can have many addresses. */
export const isLogInDestination = (urls: { destinationUrl: string; attemptLogUrl: string }): boolean =>
  databaseOf(urls.attemptLogUrl) === databaseOf(urls.destinationUrl);

const partOf = (whole: number, divisor: number, least = 1): number => Math.max(least, Math.floor(whole / divisor));

function openBudget(size: number) {
  const budget = createBudget(size);
  const share = (max: number, ...common: Limit[]): Share => ({ budget, limits: [limitOf(max), ...common] });
  return { budget, share };
}

/**
 * Whatever a user's code or table can block counts toward one limit, which leaves connections for polls, leases and the attempt log. Neither
 * `query` nor `store` can use up that limit, so other results can still be settled. `listeners` is the number of connections for wake-ups.
 */
export function consumerShares(size: number, listeners = 1) {
  const { budget, share } = openBudget(size);
  const forLanes = size - listeners - partOf(size, 6);
  // A lane that hangs in both its handlers and its writes gets one of the spare connections, so two is the minimum.
  const lanes = limitOf(forLanes, Math.max(2, Math.ceil(forLanes / 3)));
  const forUsers = forLanes - partOf(forLanes, 5);
  const userLimit = () => limitOf(forUsers, Math.ceil(forUsers / 3));
  const [queries, stores] = [userLimit(), userLimit()];
  budget.roles = { lock: share(1, lanes), outer: share(1, lanes), inner: share(1) };
  return {
    own: share(partOf(size, 4, CONNECTIONS)),
    listen: share(listeners),
    attemptLog: share(partOf(size, 4)),
    /** Creates the shares of one lane. */
    lane() {
      const settling = share(CONNECTIONS, lanes);
      const store: Share = { budget, limits: [...settling.limits, stores] };
      return { query: share(CONNECTIONS, lanes, queries), store, settling };
    },
  };
}
export type ConsumerShares = ReturnType<typeof consumerShares>;

/** Slow work leaves connections for requests and health checks. One more is left for what a transaction may wait for. */
export function webShares(size: number) {
  const { budget, share } = openBudget(size);
  const outer = limitOf(size - 1);
  const slow = limitOf(outer.max - partOf(size, 4));
  const third = partOf(size, 3);
  // A comparison can hold its lock for hours, so operations need a second one.
  budget.roles = { lock: share(Math.max(2, third), slow, outer), outer: share(1, outer), inner: share(1) };
  return {
    requests: { ...share(partOf(size, 2, 3), outer), failsFast: true },
    kinds: { ...share(third, outer), failsFast: true },
    attemptLog: { ...share(third), failsFast: true },
    tasks: share(Math.max(2, third), outer),
    totals: share(2, outer),
    commands: share(Math.max(2, third), slow, outer),
    verify: share(Math.min(2, third), slow, outer),
    notifier: share(Math.min(3, third), outer),
  };
}
