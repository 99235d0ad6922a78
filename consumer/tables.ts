import { postponeMessages } from '../db/destination/messages/messages.ts';
import { explainTableError, probeDestination, probeTable, purposeOf, statementsOf } from '../db/destination/probes.ts';
import type { How } from '../db/destination/sinks/sink.ts';
import { tableOf } from '../db/destination/sinks/table.ts';
import { isDatabaseError, isTableError, TableError } from '../db/errors.ts';
import { withClient } from '../db/pool.ts';
import { type AnyKind, appearsLater, hasTable, namesOf, type TableKind } from '../messages/message-kind.ts';
import type { Attempt, Message } from '../messages/message.ts';
import type { AttachedTable } from '../messages/source-table.ts';
import type { Task } from '../runtime/tasks.ts';
import { ALL_SINKS } from '../tables/copy/write.ts';
import { createDescriptions, type DescriptionsOptions } from './descriptions.ts';
import { type Hold, PROBES } from './limiter.ts';
import type { OutageHold } from './outage/hold.ts';
import { settleAttempts } from './settle.ts';

/** A kind whose table currently rejects all rows. */
interface Blocked {
  kind: TableKind;
  /** The error in parentheses, and its remedy. */
  explanation: string;
  since: Date;
  /** The statement that fails even without rows. Undefined if only a row shows the error, for example in a trigger. */
  how: How | undefined;
  /** When the next message may try the table, if there is no statement to probe it with. */
  triesAt: number;
}

type Stopped = Pick<Blocked, 'kind' | 'explanation' | 'since'>;

/** Milliseconds after which an error that only a row can show is forgotten. Other consumers must have stored the messages. */
const BLOCK_TTL = 3 * PROBES.longest;

/**
 * Confines a problem with a table, such as a revoked permission, to its kind. Messages of that kind wait in the destination without using up attempts,
 * so other kinds continue even if they share the lane.
 */
export function createTables(options: DescriptionsOptions & { onChange?: () => void }) {
  const { pool, lanes, logger, onChange } = options;
  const blocked = new Map<string, Blocked>();
  /** The kinds whose tables do not fit a description yet. Only the rows that need it wait. */
  let unfit = new Map<string, Stopped>();
  const all = (): Stopped[] => [...new Map<string, Stopped>([...blocked, ...unfit]).values()];
  let holds: ReadonlyMap<string, Hold & { explanation: string }> = new Map();

  /** `name` may be an alias. */
  const blockOf = (name: string): Blocked | undefined =>
    blocked.size === 0 ? undefined : [...blocked.values()].find(({ kind }) => namesOf(kind).includes(name));

  const changed = (): void => {
    const byLane = new Map<string, Hold & { explanation: string }>();
    for (const { kind, since, explanation } of all().reverse())
      byLane.set(lanes.of(kind.name), { service: `table ${tableOf(kind)}`, since, explanation });
    holds = byLane;
    onChange?.();
  };
  const onStopped = (one: Stopped): void => {
    logger.error({ kind: one.kind.name }, `${describe(one)}. Until then, they wait without using up attempts`);
    changed();
  };
  const onResumed = (kind: string): void => {
    logger.info({ kind }, 'the table of a kind is no longer blocked, its messages continue');
    changed();
  };
  const block = (kind: TableKind, explanation: string, how: How | undefined): void => {
    const before = blocked.get(kind.name);
    const since = before?.since ?? new Date();
    const now = { kind, explanation, since, how, triesAt: Date.now() + delaySince(since) };
    blocked.set(kind.name, now);
    if (before?.explanation === explanation) return;
    onStopped(now);
  };
  const release = (name: string): void => {
    if (blocked.delete(name)) onResumed(name);
  };
  const descriptions = createDescriptions(options, (reasons) => {
    const before = unfit;
    unfit = new Map();
    for (const [kind, reason] of reasons)
      unfit.set(kind.name, { kind, explanation: `(${reason})`, since: before.get(kind.name)?.since ?? new Date() });
    for (const [name, now] of unfit) if (before.get(name)?.explanation !== now.explanation) onStopped(now);
    for (const name of before.keys()) if (!unfit.has(name)) onResumed(name);
  });
  const probe = (kind: TableKind, how: How) =>
    withClient(pool, (client) => probeTable(client, ALL_SINKS, kind, how)).catch(unlessLocked);

  /** Probes the statements that these attempts use to find the failing one, and blocks the kind. */
  async function diagnose(attempts: readonly Attempt[], kind: TableKind, error: unknown): Promise<void> {
    for (const how of new Set(attempts.flatMap((attempt) => ALL_SINKS.statementOf(attempt) ?? []))) {
      const explanation = await probe(kind, how);
      if (!explanation) continue;
      block(kind, explanation, how);
      return;
    }
    block(kind, await withClient(pool, (client) => explainTableError(client, kind, error)), undefined);
  }

  /** Makes messages wait. The caller has to judge them again, which publishes their tickets. */
  async function postpone(messages: readonly Message[], hold: OutageHold): Promise<void> {
    const delay = Math.min(
      ...messages.map(({ kind }) => delaySince((blockOf(kind) ?? unfit.get(kind))?.since ?? new Date())),
    );
    await hold(() => postponeMessages(pool, messages, delay));
  }

  /** Like `settleAttempts`. Attempts whose table takes no rows are postponed, and left out of the result. */
  const settle: typeof settleAttempts = async (attempts, context, earlier) => {
    // A quarantine runs its messages without asking `admits`.
    const early = attempts.filter(({ message }) => !descriptions.admits(message)).map(({ message }) => message);
    if (early.length > 0) {
      await postpone(early, context.hold);
      const admitted = attempts.filter(({ message }) => !early.includes(message));
      return settle(admitted, context, earlier);
    }
    const hold: OutageHold = (operation) =>
      context.hold(() =>
        operation().catch(async (error: unknown) => {
          if (!isTableError(error) || !attempts.some(ALL_SINKS.statementOf)) throw error;
          // A problem with our own tables is an outage.
          await probeDestination(pool);
          throw new TableError(error.message, { cause: error });
        }),
      );
    try {
      const settled = await settleAttempts(attempts, { ...context, hold }, earlier);
      for (const { kind, how } of blocked.values())
        if (
          !how &&
          settled.some((attempt) => namesOf(kind).includes(attempt.message.kind) && ALL_SINKS.statementOf(attempt))
        )
          release(kind.name);
      return settled;
    } catch (error) {
      if (!(error instanceof TableError)) throw error;
      const kindOf = (attempt: Attempt) =>
        ALL_SINKS.statementOf(attempt) && 'kind' in attempt.outcome && hasTable(attempt.outcome.kind)
          ? attempt.outcome.kind
          : undefined;
      const kinds = [...new Set(attempts.map(kindOf))];
      const [kind] = kinds;
      if (kind && kinds.length === 1) {
        await context.hold(() => diagnose(attempts, kind, error.cause));
        const messages = attempts.map(({ message }) => message);
        await postpone(messages, context.hold);
        return [];
      }
      const settled: Attempt[] = [];
      for (const one of kinds) {
        const ofKind = attempts.filter((attempt) => kindOf(attempt) === one);
        settled.push(...(await settle(ofKind, context, earlier)));
      }
      return settled;
    }
  };

  return {
    settle,
    postpone,
    receive: descriptions.receive,
    prepare: descriptions.prepare,
    /**
     * Learns the matched tables, and probes the statements of these kinds. A failing statement for changed or deleted source rows
     * only causes a warning, because there may never be such a row.
     */
    async check(kinds: readonly AnyKind[], attached: readonly AttachedTable[]): Promise<void> {
      await descriptions.open();
      for (const kind of kinds.filter(hasTable).filter((one) => !appearsLater(one)))
        for (const [n, how] of statementsOf(ALL_SINKS, kind, attached).entries()) {
          const explanation = await probe(kind, how);
          if (!explanation) continue;
          if (n > 0) logger.warn({ kind: kind.name }, `cannot ${purposeOf(kind, how, false)} ${explanation}`);
          else {
            block(kind, explanation, how);
            break;
          }
        }
    },
    isBlocked: (kind: string): boolean => blocked.has(kind),
    /** Whether the handler of a message may run. If only a row can show that its table works again, one message at a time is admitted. */
    admits(message: Message): boolean {
      if (!descriptions.admits(message)) return false;
      const one = blockOf(message.kind);
      if (!one) return true;
      if (one.how || Date.now() < one.triesAt) return false;
      one.triesAt = Date.now() + delaySince(one.since);
      return true;
    },
    task: {
      name: 'blocked tables',
      interval: PROBES.shortest,
      waitsFirst: true,
      async runOnce() {
        await descriptions.watch();
        for (const { kind, how, triesAt } of [...blocked.values()]) {
          if (!how) {
            if (Date.now() > triesAt + BLOCK_TTL) release(kind.name);
            continue;
          }
          const explanation = await probe(kind, how).catch(() => null);
          if (explanation === undefined) release(kind.name);
          else if (explanation) block(kind, explanation, how);
        }
      },
    } satisfies Task,
    /** Undefined if no table is blocked. */
    notReady: (): string | undefined => all().map(describe).join('; ') || undefined,
    /** The table that has been blocked the longest in each lane. It is the same map until something changes. */
    holds: () => holds,
  };
}
export type Tables = ReturnType<typeof createTables>;

const describe = ({ kind, explanation }: Stopped): string => `cannot ${purposeOf(kind, 'insert', true)} ${explanation}`;

/** Milliseconds until a message that has to wait comes back. The longer its table has been blocked, the less often it does. */
const delaySince = (since: Date): number =>
  Math.round(Math.min(PROBES.longest, Math.max(PROBES.shortest, (Date.now() - since.getTime()) / 4)));

/** Turns a lock timeout into null, because it does not show whether the table works. */
function unlessLocked(error: unknown): null {
  if (isDatabaseError(error, 'lock_not_available')) return null;
  throw error;
}
