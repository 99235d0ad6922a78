// Follows the connections that consume a queue from one survey to the next. Everything here is pure, and times are in milliseconds.

export interface Generation {
  /** A deploy is complete once none of these connections is left. */
  former: ReadonlySet<string>;
  /** The connections that have joined since, oldest first. Each has the time of the last survey that lacked it. */
  newcomers: ReadonlyMap<string, number>;
  /** When a survey last showed one of the former connections. */
  formerSeenAt: number;
  /** When a connection last joined. */
  joinedAt: number;
  surveyedAt: number;
}

/** Newcomers that have run beside the former consumers for this long were added to scale up, and are not part of a rolling restart. */
export const SETTLED_AFTER = 15 * 60_000;

export type Replacement = Pick<Generation, 'newcomers' | 'formerSeenAt'>;

const begin = (connections: readonly string[], at: number): Generation => ({
  former: new Set(connections),
  newcomers: new Map(),
  formerSeenAt: at,
  joinedAt: at,
  surveyedAt: at,
});

/** A queue without consumers keeps its generation, because a deploy may stop the old service before it starts the new one. */
export function advance(
  before: Generation | undefined,
  connections: readonly string[],
  at: number,
): { generation: Generation | undefined; replacement?: Replacement } {
  if (connections.length === 0) return { generation: before && { ...before, surveyedAt: at } };
  if (!before) return { generation: begin(connections, at) };
  const added = connections.filter((one) => !before.former.has(one));
  const newcomers = new Map(
    added.map((one) => [one, before.newcomers.get(one) ?? before.surveyedAt] as const).sort(([, a], [, b]) => a - b),
  );
  if (added.length === connections.length)
    return { generation: begin(connections, at), replacement: { newcomers, formerSeenAt: before.formerSeenAt } };
  const joinedAt = added.some((one) => !before.newcomers.has(one)) ? at : before.joinedAt;
  if (at - joinedAt >= SETTLED_AFTER) return { generation: begin(connections, at) };
  return { generation: { former: before.former, newcomers, formerSeenAt: at, joinedAt, surveyedAt: at } };
}
