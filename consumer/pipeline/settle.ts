import { escapeAttempt, writeOrEscape } from '../../db/destination/messages/encoding.ts';
import { settle } from '../../db/destination/messages/settle.ts';
import { dependsOnOthers, InvalidValueError, isDatabaseError, lacksCharacter, refusalOf } from '../../db/errors.ts';
import { isolateRefused, type Pool, withClient } from '../../db/pool.ts';
import { storableText } from '../../messages/failure.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Attempt } from '../../messages/message.ts';
import { type Group, joined, orderCopies } from '../../tables/copy/order.ts';
import { changesCopy } from '../../tables/copy/parts.ts';
import { ALL_SINKS, rejectsKey } from '../../tables/copy/write.ts';
import type { Needs } from '../context.ts';
import type { CopyProgress } from '../tasks/waiting-copies.ts';
import { needsStore, type OnRefusal, type Stores } from './stores.ts';

export interface SettleContext extends Needs<'pool' | 'hold' | 'decide'> {
  /** The lane's share of `pool`, for statements that a locked table of its kinds can block. */
  lanePool?: Pool;
  /** Used to identify copied tables, which foreign key actions must not modify. */
  kinds?: Kinds;
  stores: Stores;
  /** Gets the attempts whose `store` has thrown `Unavailable`. They are not settled. */
  onRefusal?: OnRefusal;
  /** If omitted, a copied row gets no extra attempts while it waits for other rows. */
  copies?: CopyProgress;
}

interface Refusal {
  text: string;
  dependsOnOthers: boolean;
  lacksParent: boolean;
  isInvalidValue?: boolean;
}

/**
 * Writes attempt outcomes to the destination in one transaction. If the database rejects a row, the batch is split until that row is
 * isolated. The bad row is dead-lettered and the rest are stored. The result omits messages that another process advanced concurrently, and
 * messages whose commit response was lost. Rejects with a `DestinationOutageError` on an outage. `earlier` resolves once the preceding
 * batches have committed, since rows in this batch may reference their rows.
 */
export async function settleAttempts(
  attempts: readonly Attempt[],
  context: SettleContext,
  earlier?: Promise<unknown>,
): Promise<Attempt[]> {
  if (!attempts.some(needsStore)) return settleWithoutStores(attempts, context, earlier);
  // Attempts without `store` go first, because a `store` may refer to their rows.
  const withoutStores = attempts.filter((attempt) => !needsStore(attempt));
  const others = await settleWithoutStores(withoutStores, context, earlier);
  const { settled, failed } = await context.stores.run(attempts.filter(needsStore), context.onRefusal);
  return [...others, ...settled, ...(await settleAttempts(failed, context))];
}

async function settleWithoutStores(
  attempts: readonly Attempt[],
  context: SettleContext,
  earlier?: Promise<unknown>,
): Promise<Attempt[]> {
  const { lanePool: pool = context.pool, kinds = new Map(), hold, copies } = context;
  const settled: Attempt[] = [];
  const refused: { item: Attempt; reason: Refusal }[] = [];
  const blaming = (some: readonly Attempt[]) => (error: unknown) => ALL_SINKS.blame(pool, some, error);
  const commit = async (some: readonly Attempt[], together?: Group): Promise<void> => {
    const run = (escaped: readonly Attempt[]) =>
      settle(pool, escaped, { kinds, sinks: ALL_SINKS, together }).catch(blaming(escaped));
    // If the database cannot encode a character, retry a single attempt with its text escaped. Let a batch fail so that it gets split,
    // because the character may be in a handler's result, which we don't escape.
    const moved = await hold(() => (some.length > 1 ? run(some) : writeOrEscape(some, escapeAttempt, run)));
    copies?.note(moved);
    settled.push(...moved);
  };
  const isolate = async (some: readonly Attempt[], write: (some: readonly Attempt[]) => Promise<void>) => {
    const isolated = await isolateRefused(some, write, refusalOfRows);
    refused.push(...isolated);
  };

  async function write(some: readonly Attempt[]): Promise<void> {
    try {
      await commit(some);
    } catch (error) {
      if (!dependsOnOthers(error)) throw error;
      if (earlier) {
        await earlier;
        earlier = undefined;
        await write(some);
      } else if (some.length > 1 && some.some(changesCopy)) await writeInOrder(some);
      else throw error;
    }
  }

  /** Writes copied rows in dependency order. Bisecting the batch instead would split rows that must commit together, and is slow if most fail. */
  async function writeInOrder(some: readonly Attempt[]): Promise<void> {
    const { groups, blocked } = await hold(() =>
      orderCopies(pool, some.filter(changesCopy), kinds).catch(blaming(some)),
    );
    for (const { attempt, reason } of blocked)
      refused.push({ item: attempt, reason: { text: reason, dependsOnOthers: true, lacksParent: false } });
    const commitTogether = (group: Group) => commit(group.attempts, group);
    for (const { item, reason } of await isolateRefused(groups, (all) => commitTogether(joined(all)), refusalOfError))
      if (reason.dependsOnOthers) refused.push(...item.attempts.map((attempt) => ({ item: attempt, reason })));
      // One row in the group is invalid, and the other rows have to wait for it.
      else await isolate(item.attempts, commit);
    const others = some.filter((attempt) => !changesCopy(attempt));
    await isolate(others, commit);
  }

  await isolate(attempts, write);
  if (refused.length === 0) return settled;
  const needless = new Set<Attempt>();
  for (const { item, reason } of refused)
    if (item.outcome.state === 'deleted' && changesCopy(item) && !reason.dependsOnOthers)
      if (await hold(() => withClient(pool, (client) => rejectsKey(client, item)))) needless.add(item);
  const failed = refused.map(({ item, reason }): Attempt => {
    const { outcome } = item;
    if (needless.has(item) && outcome.state === 'deleted')
      return { ...item, outcome: { ...outcome, deletion: { ...outcome.deletion, isFollowed: false } } };
    const message = storableText(`the destination database rejected the row: ${reason.text}`);
    // Messages arrive out of order, so retry: the referenced row, or the change that frees up a unique value, may still be in flight.
    const waitsForRow = reason.lacksParent || (reason.dependsOnOthers && item.message.version !== undefined);
    // A value may name a new table whose copy is about to be created, so it gets one retry.
    const waitsForTable = reason.isInvalidValue && changesCopy(item) && item.message.attempt === 0;
    const kind = waitsForRow || waitsForTable ? 'transient' : 'refused_by_endput';
    const idleFor = changesCopy(item) ? copies?.idleFor(item.message.attempt + 1) : undefined;
    return { ...item, outcome: context.decide(item.message, { kind, message }, undefined, idleFor) };
  });
  return [...settled, ...(await settleAttempts(failed, context))];
}

/**
 * Returns why the database rejected a batch, or undefined if the error counts as an outage. A batch of only failed attempts writes no results, so it
 * can only be to blame for a character that the database cannot encode. In a batch of one, such characters are already escaped.
 */
const refusalOfRows = (error: unknown, some: readonly Attempt[]): Refusal | undefined =>
  some.every(({ outcome }) => outcome.error) && !(some.length > 1 && lacksCharacter(error))
    ? undefined
    : refusalOfError(error);

function refusalOfError(error: unknown): Refusal | undefined {
  const text = refusalOf(error);
  return text === undefined
    ? undefined
    : {
        text,
        dependsOnOthers: dependsOnOthers(error),
        lacksParent: isDatabaseError(error, 'foreign_key_violation'),
        isInvalidValue: error instanceof InvalidValueError,
      };
}
