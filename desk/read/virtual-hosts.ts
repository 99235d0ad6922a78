// Reads the dead-letter queues of all virtual hosts that a kind selects. Each virtual host has its own reader and connection, so a failure
// in one does not stop the others.
import type { DeskContext } from '../context.ts';
import { learnVirtualHosts } from '../store/origins.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { ManagementError } from '../../rabbitmq/management.ts';
import {
  isRefusedVirtualHost,
  listVirtualHosts,
  matchesNoVirtualHost,
  mayNotEnter,
  unmatchedAmong,
} from '../../rabbitmq/virtual-hosts.ts';
import { follow, pause, unlessAborted } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { keepRunning } from '../../runtime/keep-running.ts';
import { createHostWatchers } from '../watch/host-watchers.ts';
import type { TalliedQueue } from '../../rabbitmq/foreign/tally.ts';
import { managementOfQueue } from '../../rabbitmq/foreign/inspect.ts';
import { createPauseCheck } from './pause.ts';
import { consumeMatches } from './pattern-reader.ts';
import { needsManagement } from '../plan/matches.ts';
import { kindIn, kindsOfOtherHosts, readQueueOf } from '../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';

/**
 * How often to list the virtual hosts, in milliseconds. A kind without `virtualHosts` may have letters from others under an earlier config,
 * and checks for those less often.
 */
const LIST_INTERVAL = 5_000;
const LEARN_INTERVAL = 30_000;
/** The broker logs each refused connection, so we double the pause after each refusal, up to this many milliseconds. */
const LONGEST_PAUSE = 300_000;
/** The pause between the starts of two readers, in milliseconds. It spreads out their first surveys. */
const STAGGER = 50;

interface Reader {
  end: AbortController;
  ended: Promise<void>;
}

/**
 * `onProblem` gets the reason why we cannot list the virtual hosts. `onFailing` gets the source of each virtual host, and whether its
 * reader has a problem.
 */
export async function consumeVirtualHosts(
  base: TalliedQueue,
  context: DeskContext,
  onProblem: (problem: string | undefined) => void,
  onFailing: (source: string, isFailing: boolean) => void,
): Promise<void> {
  const { kinds, pool, stop } = context;
  const { rabbitmq } = context.configuration;
  const { virtualHosts: patterns } = base.queue;
  const logger = context.logger.child({ kind: base.kind.name });
  const isPaused = createPauseCheck(base.kind, context);
  const watchers = createHostWatchers(base, context);
  const readers = new Map<string, Reader>();
  /** When each virtual host first refused us, and when to try it again. */
  const refusals = new Map<string, { since: number; nextAt: number }>();
  /** We warn about patterns that match no virtual host, but only after the first listing. */
  let unchecked = patterns ?? [];

  /** A virtual host that we have never entered may be closed to us on purpose, so its refusal is not a problem of the consumer. */
  async function mayEnter(name: string, kind: AnyKind): Promise<boolean> {
    const [now, refusal] = [performance.now(), refusals.get(name)];
    if (refusal && now < refusal.nextAt) return false;
    try {
      await (await connectTo(readQueueOf(kinds, kind, rabbitmq).queue, rabbitmq, `consumer: ${kind.name}`)).close();
    } catch (error) {
      if (!isRefusedVirtualHost(error)) throw error;
      if (!refusal) logger.warn(mayNotEnter(name));
      const since = refusal?.since ?? now;
      refusals.set(name, { since, nextAt: now + Math.min(LONGEST_PAUSE, now - since) });
      return false;
    }
    refusals.delete(name);
    return true;
  }

  function startReader(name: string, kind: AnyKind): void {
    const read = watchers.watch(kind);
    const end = new AbortController();
    const { signal, release } = follow(stop, end.signal);
    const problems = new Map<object, string | undefined>();
    function report(owner: object, problem: string | undefined): void {
      problems.set(owner, problem && `virtual host ${name}: ${problem}`);
      const found = end.signal.aborted ? undefined : [...problems.values()].find(Boolean);
      context.onProblem(end, found);
      onFailing(read.queue.source, found !== undefined);
    }
    const own = { ...context, logger: context.logger.child({ vhost: name }), stop: signal, onProblem: report };
    const ended = consumeMatches(read, own, { isPaused, neighbors: () => readers.size }, (problem) =>
      report(read, problem),
    );
    readers.set(name, {
      end,
      ended: ended.finally(() => {
        release();
        report(read, undefined);
      }),
    });
  }

  async function stopReader(name: string, { end, ended }: Reader): Promise<void> {
    end.abort();
    await ended;
    readers.delete(name);
  }

  async function update(wanted: readonly string[], entered: ReadonlySet<string>): Promise<void> {
    const management = managementOfQueue(base.queue, rabbitmq);
    const listed = await unlessAborted(listVirtualHosts(management, wanted, base.queue.leave), stop);
    onProblem(undefined);
    for (const pattern of unmatchedAmong(unchecked, listed)) logger.warn(matchesNoVirtualHost(pattern));
    unchecked = [];
    for (const [name, reader] of readers) if (!listed.includes(name)) await stopReader(name, reader);
    for (const name of listed) {
      const kind = kindIn(kinds, base.kind, name, rabbitmq);
      if (stop.aborted || readers.has(name) || !(entered.has(kind.name) || (await mayEnter(name, kind)))) continue;
      startReader(name, kind);
      await pause(STAGGER, stop);
    }
  }

  async function session(works: () => void): Promise<void> {
    while (!stop.aborted) {
      if (!context.isConsuming()) {
        await pause(STAGGER, stop);
        continue;
      }
      const entered = new Set((await unlessAborted(learnVirtualHosts(pool, kinds), stop)).keys());
      for (const kind of kindsOfOtherHosts(kinds, base.kind)) watchers.watch(kind);
      if (patterns) await update(patterns, entered);
      works();
      await pause(patterns ? LIST_INTERVAL : LEARN_INTERVAL, stop);
    }
  }

  function onFailure(error: unknown): void {
    if (patterns) onProblem(error instanceof ManagementError ? needsManagement(error.message) : reasonOf(error));
  }

  try {
    await Promise.all([
      keepRunning(session, { stop, onFailure }),
      patterns ? undefined : consumeMatches(base, context, { isPaused, neighbors: () => 1 }, onProblem),
    ]);
  } finally {
    await Promise.all([...readers].map(([name, reader]) => stopReader(name, reader)));
    await watchers.stop();
  }
}
