import { postponeMessages } from '../../db/destination/messages/messages.ts';
import {
  explainTableError,
  probeDestination,
  probeTable,
  purposeOf,
  statementsOf,
} from '../../db/destination/probes.ts';
import type { How } from '../../db/destination/sinks/sink.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { isDatabaseError, isTableError, TableError } from '../../db/errors.ts';
import { withClient } from '../../db/pool.ts';
import { type AnyKind, appearsLater, hasTable, namesOf, type TableKind } from '../../messages/message-kind.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import type { AttachedTable } from '../../messages/source-table.ts';
import type { Task } from '../../runtime/tasks.ts';
import { ALL_SINKS } from '../../tables/copy/write.ts';
import type { OutageHold } from '../outage/hold.ts';
import { type Hold, PROBES } from '../pipeline/limiter.ts';
import { settleAttempts } from '../pipeline/settle.ts';
import { createDescriptions, type DescriptionsOptions } from './descriptions.ts';

/** A kind whose table currently rejects all rows. */
interface Blocked {
  kind: TableKind;
  /** The error message in parentheses, followed by the suggested fix. */
  explanation: string;
  since: Date;
  /** The type of write that fails even with zero rows. Undefined if the error only occurs with a real row, as with a failing trigger. */
  how: How | undefined;
  /** When to let a message through to test whether the table accepts rows again. Only used if a statement without rows cannot test that. */
  triesAt: number;
}

type Stopped = Pick<Blocked, 'kind' | 'explanation' | 'since'>;

/** A table is unblocked if no message retries it for this long (ms). By then, other consumers have presumably stored the waiting messages. */
const BLOCK_TTL = 3 * PROBES.longest;

/**
 * Isolates a table problem, such as a revoked permission, to the affected kind. That kind's messages wait in the destination without using
 * up attempts, while other kinds keep running, even in the same lane.
 */
export function createTables(options: DescriptionsOptions & { onChange?: () => void }) {
  const { pool, lanes, logger, onChange } = options;
  const blocked = new Map<string, Blocked>();
  /** Kinds whose table does not match a description yet. Only rows that depend on that description have to wait. */
  let unfit = new Map<string, Stopped>();
  const all = (): Stopped[] => [...new Map<string, Stopped>([...blocked, ...unfit]).values()];
  let holds: ReadonlyMap<string, Hold & { explanation: string }> = new Map();

  /** Looks up a blocked kind by its name or one of its aliases. */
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

  /** Probes the statements that these attempts use to find the one that fails, then blocks the kind. */
  async function diagnose(attempts: readonly Attempt[], kind: TableKind, error: unknown): Promise<void> {
    for (const how of new Set(attempts.flatMap((attempt) => ALL_SINKS.statementOf(attempt) ?? []))) {
      const explanation = await probe(kind, how);
      if (!explanation) continue;
      block(kind, explanation, how);
      return;
    }
    block(kind, await withClient(pool, (client) => explainTableError(client, kind, error)), undefined);
  }

  /** The caller must judge the postponed messages again so that their tickets get published. */
  async function postpone(messages: readonly Message[], hold: OutageHold): Promise<void> {
    const delay = Math.min(
      ...messages.map(({ kind }) => delaySince((blockOf(kind) ?? unfit.get(kind))?.since ?? new Date())),
    );
    await hold(() => postponeMessages(pool, messages, delay));
  }

  /** Like `settleAttempts`, but attempts on a blocked table are postponed and omitted from the result. */
  const settle: typeof settleAttempts = async (attempts, context, earlier) => {
    // Check again here, because the quarantine runs messages without calling `admits`.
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
          // Check our own tables first. If they fail too, this is an outage and not a problem with one kind's table.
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
     * Loads the pattern-matched tables and probes each kind's statements. A failing update or delete statement only logs a warning, because
     * the source may never update or delete a row.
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
    /** Whether the message's handler may run. If its table is failing and only a real write can show recovery, lets an occasional message through. */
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
    /** Explains which tables are blocked and why, or returns undefined if none is. */
    notReady: (): string | undefined => all().map(describe).join('; ') || undefined,
    /** Maps each lane to its longest-blocked table. Returns the same Map instance until something changes. */
    holds: () => holds,
  };
}
export type Tables = ReturnType<typeof createTables>;

const describe = ({ kind, explanation }: Stopped): string => `cannot ${purposeOf(kind, 'insert', true)} ${explanation}`;

/** Retry delay for a postponed message, in milliseconds. The delay grows the longer the table stays blocked. */
const delaySince = (since: Date): number =>
  Math.round(Math.min(PROBES.longest, Math.max(PROBES.shortest, (Date.now() - since.getTime()) / 4)));

/** Maps a lock timeout to null, meaning that the probe was inconclusive. */
function unlessLocked(error: unknown): null {
  if (isDatabaseError(error, 'lock_not_available')) return null;
  throw error;
}
