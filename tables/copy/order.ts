import type { Kinds } from '../../messages/message-kind.ts';
import type { Attempt } from '../../messages/message.ts';
import { inTransaction, type Pool } from '../../db/pool.ts';
import { findNeeds, type Need, type Spare } from './needs.ts';
import { partsOf } from './parts.ts';

/** Attempts whose changes must be written in a single statement. */
export interface Group {
  attempts: Attempt[];
  /** Rows that hold a unique value that another row needs. Before the statement runs, we free that value by setting a column to a temporary one. */
  parked: ({ attempt: Attempt } & Spare)[];
}

interface Order {
  /** In dependency order. Adjacent groups can be merged. */
  groups: Group[];
  /** Attempts that depend, directly or transitively, on a missing change. */
  blocked: { attempt: Attempt; reason: string }[];
}

/** Orders the changes to copied tables so that they satisfy the destination's constraints. Read-only. */
export const orderCopies = (pool: Pool, attempts: readonly Attempt[], kinds: Kinds): Promise<Order> =>
  inTransaction(pool, async (client) =>
    orderOf(attempts, await findNeeds(client, await partsOf(client, attempts), kinds)),
  );

export const joined = (groups: readonly Group[]): Group => ({
  attempts: groups.flatMap(({ attempts }) => attempts),
  parked: groups.flatMap(({ parked }) => parked),
});

function orderOf(attempts: readonly Attempt[], needs: readonly Need[]): Order {
  const needsOf = new Map(attempts.map((attempt) => [attempt, [] as Need[]]));
  for (const need of needs) needsOf.get(need.attempt)?.push(need);
  const order: Order = { groups: [], blocked: [] };
  const blocked = new Set<Attempt>();
  const isUnmet = ({ other }: Need) => !other || blocked.has(other);
  const othersOf = (attempt: Attempt) => (needsOf.get(attempt) ?? []).flatMap(({ other }) => other ?? []);
  for (const members of componentsOf(attempts, othersOf)) {
    const own = members.flatMap((attempt) => needsOf.get(attempt) ?? []);
    const unmet = own.find(isUnmet);
    if (unmet) {
      for (const attempt of members) blocked.add(attempt);
      for (const attempt of members)
        order.blocked.push({ attempt, reason: (needsOf.get(attempt)?.find(isUnmet) ?? unmet).reason });
      continue;
    }
    const inside = new Set(members);
    const parked = own.flatMap(({ other, spare }) =>
      spare !== undefined && other?.outcome.state === 'stored' && inside.has(other) ? { attempt: other, ...spare } : [],
    );
    order.groups.push({ attempts: members, parked });
  }
  return order;
}

/** Returns a graph's strongly connected components in dependency order (Tarjan's algorithm). Iterative, because a long chain of rows could overflow the stack. */
function componentsOf<Node>(nodes: readonly Node[], targetsOf: (node: Node) => Node[]): Node[][] {
  const components: Node[][] = [];
  /** Visited nodes not yet assigned to a component. */
  const open: Node[] = [];
  /** Maps each visited node to its index in `open`, or to Infinity once the node is assigned to a component. */
  const positions = new Map<Node, number>();
  const path: { position: number; lowest: number; targets: Node[] }[] = [];
  const visit = (node: Node) => {
    positions.set(node, open.length);
    path.push({ position: open.length, lowest: open.length, targets: targetsOf(node) });
    open.push(node);
  };
  for (const root of nodes) {
    if (!positions.has(root)) visit(root);
    for (let step = path.at(-1); step; step = path.at(-1)) {
      const target = step.targets.pop();
      if (target !== undefined) {
        const position = positions.get(target);
        if (position === undefined) visit(target);
        else step.lowest = Math.min(step.lowest, position);
        continue;
      }
      path.pop();
      const previous = path.at(-1);
      if (previous) previous.lowest = Math.min(previous.lowest, step.lowest);
      if (step.lowest < step.position) continue;
      const component = open.splice(step.position);
      for (const node of component) positions.set(node, Infinity);
      components.push(component);
    }
  }
  return components;
}
