// Divides `DESTINATION_CONNECTIONS` among the parts of a process.
import { createBudget, type Limit, limitOf, type Share, type Size } from '../budget.ts';
import { CONNECTIONS } from '../pool.ts';

const databaseOf = (url: string) => /^postgres(?:ql)?:\/\/[^/?#]*\/?([^?#]*)/.exec(url)?.[1];

/** Whether the attempt log counts toward the budget. Compares only the names of the databases, because a server can have many addresses. */
export const isLogInDestination = (urls: { destinationUrl: string; attemptLogUrl: string }): boolean =>
  databaseOf(urls.attemptLogUrl) === databaseOf(urls.destinationUrl);

const partOf = (whole: number, divisor: number, least = 1): number => Math.max(least, Math.floor(whole / divisor));

/** A number that follows the budget's size. */
type Part = (size: number) => number;

function openBudget(wanted: Size) {
  const budget = createBudget(wanted);
  const { size } = budget.connections;
  const limit = (max: Part, spare: Part = () => 0) =>
    limitOf(
      () => max(size()),
      () => spare(size()),
    );
  const share = (max: Part | number, ...common: Limit[]): Share => ({
    budget,
    limits: [limit(typeof max === 'number' ? () => max : max), ...common],
  });
  return { budget, limit, share };
}

/**
 * Whatever a user's code or table can block counts toward one limit, which leaves connections for polls, leases and the attempt log. Neither
 * `query` nor `store` can use up that limit, unless it is 1, so other results can still be settled.
 */
export function consumerShares(wanted: Size) {
  const { budget, limit, share } = openBudget(wanted);
  const listeners: Part = (size) => (size > 2 ? 1 : 0);
  const forLanes: Part = (size) => size - listeners(size) - partOf(size, 6);
  const forUsers: Part = (size) => Math.max(1, forLanes(size) - partOf(forLanes(size), 5));
  // A lane that hangs in both its handlers and its writes gets one of the spare connections, so two is the minimum.
  const lanes = limit(forLanes, (size) => Math.max(2, Math.ceil(forLanes(size) / 3)));
  const userLimit = () => limit(forUsers, (size) => Math.ceil(forUsers(size) / 3));
  const [queries, stores] = [userLimit(), userLimit()];
  budget.roles = { outer: share(1, lanes), send: share(CONNECTIONS, lanes) };
  return {
    own: share((size) => partOf(size, 4, CONNECTIONS)),
    listen: share(listeners),
    attemptLog: share((size) => partOf(size, 4)),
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
export function webShares(wanted: Size) {
  const { budget, limit, share } = openBudget(wanted);
  const outer = limit((size) => size - 1);
  const slow = limit((size) => Math.max(1, outer.max - partOf(size, 4)));
  const third =
    (least = 1, most = Infinity): Part =>
    (size) =>
      Math.min(most, partOf(size, 3, least));
  budget.roles = { lock: share(third(2), slow, outer), outer: share(1, outer) };
  return {
    requests: { ...share((size) => partOf(size, 2, 3), outer), failsFast: true },
    kinds: { ...share(third(), outer), failsFast: true },
    attemptLog: { ...share(third()), failsFast: true },
    tasks: share(third(2), outer),
    totals: share(2, outer),
    commands: share(third(2), slow, outer),
    verify: share(third(1, 2), slow, outer),
    notifier: share(third(1, 3), outer),
  };
}
