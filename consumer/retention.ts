import { learnTables } from '../db/destination/descriptions.ts';
import { PARTS, type Rules } from '../db/destination/retention/parts.ts';
import { type Pass, takeStep } from '../db/destination/retention/step.ts';
import { grantFor } from '../db/grants.ts';
import { type Pool, withClient } from '../db/pool.ts';
import { idOfName } from '../messages/body.ts';
import { type AnyKind, type AttachedTable, hasTable, type Kinds, namesOf } from '../messages/kind.ts';
import { auditRetentionOf, hasRetention, retentionOf, shortestRetentionOf } from '../messages/retention.ts';
import { pause } from '../runtime/abort.ts';
import { keepRunning } from '../runtime/keep-running.ts';
import type { Logger } from '../runtime/logger.ts';
import type { ConsumerMetrics } from './observers/metrics.ts';

/** Milliseconds. A failure that needs an operator, such as a missing permission, is logged once a minute. */
const BACKOFF = { shortest: 1_000, longest: 60_000 };
/** Milliseconds between two looks at a pass that is not due, or that another consumer works on. */
const LOOKS = { shortest: 1_000, longest: 60_000 };
/** A pass begins ten times within the shortest retention, and at least once a day. */
const PASSES = { perRetention: 10, longestInterval: 24 * 3_600_000 };

interface RetentionContext {
  pool: Pool;
  kinds: Kinds;
  attached: readonly AttachedTable[];
  metrics: Pick<ConsumerMetrics, 'retentionDeleted' | 'retentionEnded'>;
  stop: AbortSignal;
  logger: Logger;
}

/**
 * Deletes what is older than `keep` allows, in turns with the other consumers. Without a retention, it runs no statement. Resolves when `stop`
 * is aborted and never rejects.
 */
export async function runRetention({ pool, kinds, attached, metrics, stop, logger }: RetentionContext): Promise<void> {
  if (!hasRetention(kinds)) return;
  const pass = passOf(kinds, attached);
  for (const table of PARTS) metrics.retentionDeleted.inc({ table }, 0);
  const session = async (works: () => void) => {
    while (!stop.aborted) {
      const step = await takeStep(pool, pass).catch((error: unknown) => explain(error, pool));
      works();
      const { deleted, endedAt, dueIn = 0 } = step ?? {};
      if (deleted) metrics.retentionDeleted.inc({ table: deleted.part }, deleted.rows);
      if (step) metrics.retentionEnded.set((endedAt?.getTime() ?? 0) / 1_000);
      await pause(Math.min(Math.max(dueIn, deleted ? 1 : LOOKS.shortest), LOOKS.longest), stop);
    }
  };
  await keepRunning(session, {
    stop,
    backoff: BACKOFF,
    onFailure: (err) => logger.warn({ err }, 'deleting old messages failed and will be repeated'),
  });
}

/** Rejects with the error, and adds the remedy if a permission is missing. */
async function explain(cause: unknown, pool: Pool): Promise<never> {
  const grant = await withClient(pool, (client) => grantFor(cause, client));
  throw grant === undefined ? cause : new Error(`retention lacks a permission: ${grant}`, { cause });
}

/** A change of the config begins a new pass at once. A table that a pattern has matched does not. */
export function passOf(kinds: Kinds, attached: readonly AttachedTable[]): Pass {
  const configured = [...kinds.values()].filter(({ matched }) => !matched);
  let matched: AttachedTable[] | undefined;
  return {
    id: idOfName(JSON.stringify(rulesOf(kinds, configured, attached))),
    interval: Math.min(shortestRetentionOf(kinds) / PASSES.perRetention, PASSES.longestInterval),
    async rules(client, isFirst) {
      if (isFirst || !matched) matched = await learnTables(client, kinds);
      return rulesOf(kinds, [...kinds.values()], [...attached, ...matched]);
    },
  };
}

function rulesOf(kinds: Kinds, some: readonly AnyKind[], targets: readonly AttachedTable[]): Rules {
  const finite = (time: number) => (time === Infinity ? null : time);
  return {
    kinds: some.flatMap((kind) => {
      const { stored, discarded } = retentionOf(kinds, kind);
      const stays = kind.plugins?.some(({ keepsMessages }) => keepsMessages);
      return namesOf(kind).map((name) => ({
        kind: name,
        stored: stays ? null : finite(stored),
        deleted: stays || keepsDeletedRows(kind, targets) ? null : finite(stored),
        discarded: stays ? null : finite(discarded),
        history: finite(stored),
      }));
    }),
    unknown: finite(retentionOf(kinds).discarded),
    audit: finite(auditRetentionOf(kinds)),
  };
}

/**
 * If the table of a kind keeps a row after its deletion, so must `messages`. Otherwise, `verify` would report the row as surplus, and a
 * new row with the same key would collide with it.
 */
function keepsDeletedRows(kind: AnyKind, targets: readonly AttachedTable[]): boolean {
  const own = targets.filter((target) => target.kind.name === kind.name);
  return hasTable(kind) && (own.length === 0 || own.some(({ deletes }) => deletes === 'keep'));
}
