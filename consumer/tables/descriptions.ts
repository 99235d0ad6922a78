import { setTimeout } from 'node:timers/promises';
import pLimit from 'p-limit';
import { registerKinds } from '../../db/destination/kinds.ts';
import { registerLanes } from '../../db/destination/lanes.ts';
import { readOrigin } from '../../db/destination/messages/bodies.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { contentOf, contentOfOrigin } from '../../messages/content.ts';
import { hasTable, namesOf, type TableKind } from '../../messages/message-kind.ts';
import type { Message } from '../../messages/message.ts';
import type { SentDescription } from '../../rabbitmq/descriptions.ts';
import { inTime } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/errors.ts';
import {
  applyKept,
  creatorOf,
  followsSources,
  keepDescription,
  type KeptDescription,
  keySinceOf,
  learnFrom,
  listDescriptions,
} from '../../tables/schema/descriptions.ts';
import { refusalOfOwnSource } from '../../tables/schema/own-source.ts';
import type { Needs } from '../context.ts';
import { PROBES } from '../pipeline/limiter.ts';

/** In milliseconds. */
const TIMES = {
  /** How long a lane waits for a table's description before postponing its rows. Postponing costs several times as much as storing them. */
  wait: 3_000,
  /** Report a schema change that takes this long, even if nothing has failed. */
  longChange: 30_000,
  /** How often to poll for a description that another consumer may have received. */
  search: 50,
  /** How often to reload the descriptions when no rows are waiting. */
  refresh: 3_000,
  /** A pending description is dropped if no row has needed it for this long. */
  needed: 3 * PROBES.longest,
};
/** Limits concurrent DDL, which can take minutes, so that pool connections remain free for attempts. */
const APPLIED_AT_ONCE = 2;

export interface DescriptionsOptions extends Needs<'pool' | 'kinds' | 'lanes' | 'logger'> {
  /** False when `MIGRATE=off`. */
  migrates?: boolean;
  /** The lanes that this consumer serves. If omitted or empty, all lanes are served. */
  served?: readonly string[];
}

/** A description that hasn't been applied to its destination table yet. */
interface Pending {
  kind: TableKind;
  since: number;
  /** When a row last needed this description. */
  neededAt: number;
  /** The highest version of any row that needs this description. */
  version: number;
  /** Why the description could not be applied. */
  failure?: { state: 'busy' | 'refused'; reason: string };
  hasBegun?: boolean;
  /** Set while the description is queued or being applied. Never rejects. */
  applying?: Promise<void> | undefined;
}

/**
 * Stores the table descriptions sent by sources, and derives kinds for pattern-matched tables. For copies with the `create` option, also
 * creates or alters the destination table. `onUnfit` receives a map from each stalled kind to the reason its rows must wait.
 */
export function createDescriptions(options: DescriptionsOptions, onUnfit: (reasons: Map<TableKind, string>) => void) {
  const { pool, kinds, lanes, logger, migrates = true, served = [] } = options;
  const isUsed = followsSources(kinds);
  const limit = pLimit(APPLIED_AT_ONCE);
  const kept = new Map<string, KeptDescription>();
  const applied = new Set<string>();
  /** Descriptions of tables whose key has changed. */
  let rekeyed: KeptDescription[] = [];
  const pending = new Map<string, Pending>();
  /** Caches which description each large row needs, because large bodies aren't loaded until the attempt runs. */
  const largeContents = new WeakMap<Message, ReturnType<typeof contentOfOrigin>>();
  let refreshedAt = 0;
  /** How many kinds existed when we last registered the lanes. If table patterns add more, we register the lanes again. */
  let registered = kinds.size;

  /** The latest check, by kind name, that a table is not being copied onto itself. Cached so that concurrent batches can share it. */
  const checks = new Map<string, { at: number; done: Promise<void> }>();
  const ownSources = new Map<string, [TableKind, string]>();

  /** Checks that a table isn't being copied onto itself. Concurrent batches share one check. */
  function checkSource(name: string, kind: TableKind): Promise<void> {
    const last = checks.get(name);
    if (last && Date.now() - last.at < TIMES.refresh) return last.done;
    const done = refusalOfOwnSource(pool, kind).then((reason) => {
      if (reason === ownSources.get(name)?.[1]) return;
      if (reason === undefined) ownSources.delete(name);
      else ownSources.set(name, [kind, reason]);
      report();
    });
    checks.set(name, { at: Date.now(), done });
    done.catch(() => checks.delete(name));
    return done;
  }

  const pendingOf = (id: string, kind: TableKind): Pending => {
    const one = pending.get(id) ?? { kind, since: Date.now(), neededAt: 0, version: 0 };
    pending.set(id, one);
    return one;
  };
  const isOverdue = ({ since, failure }: Pending) => failure?.state === 'refused' || Date.now() - since >= TIMES.wait;

  /** Whether the destination refused this schema change, and a newer one (such as a revert) has since been applied. If so, rows stop waiting for it. */
  const isObsolete = (id: string, { kind, failure }: Pending): boolean =>
    failure?.state === 'refused' &&
    kept.get(id)?.isNewest === false &&
    [...kept.values()].some(
      (other) =>
        other.isNewest &&
        creatorOf(other, kinds) === kind &&
        applied.has(other.id) &&
        other.keySince === kept.get(id)?.keySince,
    );

  /** Rows that predate a key change are never written, so their description doesn't need to be applied. */
  const isOfEarlierKey = (id: string, { kind, version }: Pending): boolean =>
    !kept.get(id)?.isNewest && version < keySinceOf(rekeyed, kind);
  const isFenced = ({ kind, source, version }: Message): boolean =>
    rekeyed.some(
      (one) =>
        one.kind === kind && one.source === source && applied.has(one.id) && version && version.number < one.keySince,
    );

  function report(): void {
    const reasons = new Map<TableKind, string>();
    for (const [id, one] of pending) {
      const isChanging = kept.has(id) && one.failure?.state !== 'refused' && Date.now() - one.since < TIMES.longChange;
      if (isChanging || !isOverdue(one) || isObsolete(id, one)) continue;
      const otherwise = kept.has(id)
        ? `table ${tableOf(one.kind)} is being changed to fit its source`
        : 'the description of their table has not arrived. Restart their source, which sends it again';
      reasons.set(one.kind, one.failure?.reason ?? otherwise);
    }
    onUnfit(new Map([...reasons, ...ownSources.values()]));
  }

  async function apply(id: string, one: Pending): Promise<void> {
    const { kind } = one;
    one.hasBegun = true;
    const result = await applyKept(pool, { id }, kind, { migrates }).catch(
      (error: unknown) => ({ state: 'busy', reason: reasonOf(error) }) as const,
    );
    one.applying = undefined;
    if (result.state === 'applied') {
      const { statements } = result;
      if (statements.length > 0) logger.info({ kind: kind.name, statements }, `${tableOf(kind)} now fits its source`);
      applied.add(id);
      pending.delete(id);
      // Reset the timers, so that queued descriptions don't become overdue while the queue is making progress.
      for (const next of pending.values()) if (next.applying && !next.hasBegun) next.since = Date.now();
    } else one.failure = result;
    report();
  }

  /**
   * Reloads the descriptions of the named kinds, or of all, and starts applying any that are pending. Failed descriptions are only retried
   * when all are reloaded.
   */
  async function refresh(names?: readonly string[]): Promise<void> {
    const wanted = names && new Set(names);
    const isReloaded = (id: string) => wanted?.has(kept.get(id)?.kind ?? '') ?? true;
    const before = [...applied].filter(isReloaded);
    const all = await listDescriptions(pool, names);
    if (!names) refreshedAt = Date.now();
    learnFrom(
      all.filter(({ kind }) => !kinds.has(kind)),
      kinds,
    );
    for (const id of kept.keys()) if (isReloaded(id)) kept.delete(id);
    for (const one of all) kept.set(one.id, one);
    rekeyed = [...kept.values()].filter(({ keySince }) => keySince > 0);
    // Trust the query result, since the destination may have been restored from a backup. Keep IDs that were added during the query.
    for (const id of before) applied.delete(id);
    for (const one of all) {
      const kind = creatorOf(one, kinds);
      if (kind && one.appliedTo === tableOf(kind)) applied.add(one.id);
      else if (kind && one.isNewest && lanes.select(served).includes(lanes.of(kind.name)))
        pendingOf(one.id, kind).neededAt = Date.now();
    }
    for (const [id, one] of pending)
      if (applied.has(id) || isOfEarlierKey(id, one) || Date.now() - one.neededAt > TIMES.needed) pending.delete(id);
      else if (kept.has(id) && (!names || !one.failure)) one.applying ??= limit(apply, id, one);
    report();
  }

  /** Returns the ID of the description that a message must wait for, if any. */
  function awaitedBy(message: Message): string | undefined {
    const content = message.largeBytes === undefined ? message.content : largeContents.get(message);
    const id = content && 'kind' in content ? content.description : undefined;
    if (id === undefined || applied.has(id) || isFenced(message)) return undefined;
    const one = pending.get(id);
    return one && isObsolete(id, one) ? undefined : id;
  }

  return {
    /** Loads the pattern-matched tables at the start of a session. */
    open: (): Promise<void> => (isUsed ? refresh() : Promise.resolve()),
    /** Resolves once the descriptions are stored, and applies them in the background. */
    receive: async (descriptions: readonly SentDescription[]): Promise<void> => {
      for (const one of descriptions) await keepDescription(pool, one);
      if (!isUsed) return;
      await refresh(descriptions.map(({ kind }) => kind));
      const { size } = kinds;
      if (size === registered) return;
      const found = [...kinds.values()].flatMap(({ name, matched }) => (matched ? { name, lane: lanes.of(name) } : []));
      const grown = new Set(found.map(({ lane }) => lane));
      // A consumer that lacks the pattern only passes on the rows of registered kinds. The next confirmation marks them as served.
      await registerKinds(
        pool,
        found.map((kind) => ({ ...kind, ordered: false, isServed: false })),
      );
      await registerLanes(
        pool,
        [...grown].map((name) => ({ name, kinds: lanes.kindsIn(name) })),
      );
      registered = size;
    },
    /** Waits briefly for the table descriptions that these messages need. Also registers kinds for their tables, if those match a config pattern. */
    prepare: async (messages: readonly Message[]): Promise<void> => {
      const needed = new Set<string>();
      for (const message of messages) {
        if (!isUsed || !message.version) continue;
        if (message.largeBytes !== undefined)
          largeContents.set(message, contentOfOrigin(message.kind, await readOrigin(pool, message.messageId), kinds));
        const content = largeContents.get(message) ?? contentOf(message, kinds);
        const id = awaitedBy(message);
        if (id === undefined || !('kind' in content) || !hasTable(content.kind)) continue;
        needed.add(id);
        const one = pendingOf(id, content.kind);
        one.neededAt = Date.now();
        one.version = Math.max(one.version, message.version.number);
      }
      for (const name of new Set(messages.map(({ kind }) => kind))) {
        const kind = kinds.get(name);
        if (kind?.copying && hasTable(kind)) await checkSource(name, kind);
      }
      const awaited = () => [...needed].flatMap((id) => pending.get(id) ?? []).filter((one) => !isOverdue(one));
      // The quarantine process never calls `watch`, so failed descriptions are retried here, too.
      if (needed.size > 0 && Date.now() - refreshedAt >= TIMES.refresh) await refresh();
      while (awaited().length > 0) {
        await refresh(awaited().flatMap(({ kind }) => namesOf(kind)));
        const applying = awaited().flatMap((one) => one.applying ?? []);
        if (applying.length > 0) await inTime(Promise.race(applying), TIMES.search);
        else if (awaited().length > 0) await setTimeout(TIMES.search);
      }
    },
    admits: (message: Message): boolean =>
      !ownSources.has(message.kind) && (!isUsed || awaitedBy(message) === undefined),
    /** Retries failed descriptions, and picks up descriptions received by other consumers. Never rejects. */
    async watch(): Promise<void> {
      for (const [name, [kind]] of ownSources) await checkSource(name, kind).catch(() => undefined);
      if (isUsed && (pending.size > 0 || Date.now() - refreshedAt >= TIMES.refresh))
        await refresh().catch((err: unknown) => logger.debug({ err }, 'the descriptions could not be read'));
    },
  };
}
