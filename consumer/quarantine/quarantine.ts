import { readPausedLanes } from '../../db/destination/lanes.ts';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { MAX_BODY_BYTES } from '../../messages/body.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { backoffDelay, pause } from '../../runtime/abort.ts';
import { CLAIM_INTERVAL } from '../claims.ts';
import { assembleAttempts, type LaneContext } from '../lane.ts';
import { createOtherKinds, type OtherKinds } from '../other-kinds.ts';
import { createActivities } from '../pipeline/activities.ts';
import type { RunHandler } from '../pipeline/extension.ts';
import type { Member } from '../pipeline/feed.ts';
import type { End } from '../pipeline/handlers.ts';
import { PROBES } from '../pipeline/limiter.ts';
import { createDispatch } from '../pipeline/verdicts.ts';
import type { Leases } from '../scheduler/leases.ts';
import { createSuspectLeases } from '../scheduler/suspects.ts';
import { countingCrash, ruleOutOtherCauses, type Suspects } from './suspicion.ts';

/** How long to spend running suspects as one batch, in ms. Any that remain are quarantined individually. */
const TIME_FOR_BATCH = 2_000;

export interface QuarantineHooks {
  /** Once this is aborted, the quarantine takes no more suspects. */
  stop: AbortSignal;
  /** Called before each handler starts, and before other code of a kind that may crash. */
  onHandler?: () => void;
  /** Wraps the processing of each batch inside an application. A result of false means: leave the batch, and stop. */
  guard?: (work: () => Promise<boolean>, mayHaveCrashed: boolean) => Promise<boolean>;
}

export type OpenSuspects = (
  context: LaneContext & { stop: AbortSignal; leases: Leases; otherKinds: OtherKinds },
) => AsyncIterable<Suspects> | Iterable<Suspects>;

/** Runs a feed's suspects one at a time, to find which message crashes the process. Resolves when the feed has no more. */
export async function emptyQuarantine(given: LaneContext & QuarantineHooks, open: OpenSuspects): Promise<void> {
  const { pool, hold, lanes, events, cutOff, stop, guard } = given;
  const leases = createSuspectLeases(given);
  const otherKinds = createOtherKinds(given, given.lane.name);
  const context = { ...given, leases, otherKinds, isQuarantine: true, onRisk: given.onHandler };
  const attempts = assembleAttempts(context, leases);
  /** The number of consecutive handlers that hit an unavailable service. */
  let refusals = 0;
  /** Messages in the current batch whose handlers have started. */
  let started: Message[] = [];
  const stopSampling = context.sampler?.add({ list: () => started, needsClaim: () => true });

  /** Acts on all verdicts except `run`. Messages that neither run nor are finished have to be judged again. */
  async function judge(all: readonly Member[]) {
    started = [];
    const found = { toRun: [] as Message[], finished: new Set<string>(), isDeferred: false };
    const nothing = () => undefined;
    const activities = createActivities(nothing);
    const dispatch = createDispatch(context, attempts, {
      run: (messages) => (found.toRun = messages),
      done: (messageIds) => messageIds.forEach((id) => found.finished.add(id)),
      defer: () => (found.isDeferred = true),
      judge: nothing,
      again: nothing,
      inBackground: activities.run,
    });
    const byId = new Map<string, Member[]>();
    for (const one of all) byId.set(one.messageId, [...(byId.get(one.messageId) ?? []), one]);
    await dispatch([...byId].map(([messageId, members]) => ({ messageId, members, redelivered: true })));
    await activities.until(activities.isIdle);
    return found;
  }

  async function run(message: Message, instead?: RunHandler): Promise<End> {
    events.received([message]);
    context.onHandler?.();
    started.push(message);
    const end = await attempts.run(message, (_, result) => result, instead);
    refusals = end && 'unavailable' in end ? refusals + 1 : 0;
    return end;
  }

  /**
   * Runs messages in sequence, without counting crashes, and settles them together. Few messages cause a crash, so this is much faster than
   * isolating each one. Resolves with the unfinished messages.
   */
  async function clearInnocent(members: readonly Member[]): Promise<Member[]> {
    const { toRun, finished } = await judge(members);
    const paused = await hold(() => readPausedLanes(pool));
    const ended: Attempt[] = [];
    const until = performance.now() + TIME_FOR_BATCH;
    for (const message of toRun) {
      // Skip large bodies, which would accumulate in memory until the batch is settled.
      if (paused.has(lanes.of(message.kind)) || (message.largeBytes ?? 0) > MAX_BODY_BYTES) continue;
      const end = cutOff.aborted || performance.now() > until ? undefined : await run(message);
      if (end === undefined || 'unavailable' in end) break;
      ended.push(end);
    }
    const { settled } = await attempts.conclude(ended);
    return members.filter(({ messageId }) => !finished.has(messageId) && !settled.includes(messageId));
  }

  /** Resolves with false if the message must be judged again, or if its handler was interrupted. */
  async function processAlone(member: Member, suspects: Suspects): Promise<boolean> {
    const { toRun, finished, isDeferred } = await judge([member]);
    const [message] = toRun;
    if (isDeferred) await pause(CLAIM_INTERVAL, cutOff);
    if (!message) return finished.size > 0;
    // Messages that merely waited in a paused lane are also quarantined after two consumer crashes. Respect the pause.
    if ((await hold(() => readPausedLanes(pool))).has(lanes.of(message.kind))) {
      if (message.state === 'new' && (await hold(() => insertAllWaiting(pool, [message]))).length === 0) return false;
    } else {
      const refusalsBefore = refusals;
      const end = await countingCrash(message, context, async (instead) => {
        const end = await run(message, instead);
        if (!end || 'unavailable' in end) return end;
        const { settled, refused } = await attempts.conclude([end]);
        const [refusal] = refused.values();
        if (refusal) refusals = refusalsBefore + 1;
        return settled.length > 0 ? end : refusal;
      });
      // If the service is unavailable, the handler did not crash, so the message can wait in its lane.
      if (!end || !('unavailable' in end)) return end !== undefined;
    }
    await suspects.retryLater?.(message);
    return true;
  }

  async function processBatch(suspects: Suspects, members: Member[]): Promise<boolean> {
    const [only] = members;
    let rest: Member[] = [];
    if (members.length > 1) rest = suspects.mayHaveCrashed ? members : await clearInnocent(members);
    else
      while (only && !suspects.isLost?.(only) && !(await processAlone(only, suspects)))
        if (cutOff.aborted) return false;
    started = [];
    await suspects.done(rest);
    return true;
  }

  try {
    for await (const suspects of open(context)) {
      const refusalsBefore = refusals;
      const members = await suspects.read();
      // This comes before the guard, which suspends all lanes.
      if (guard && members.length === 1 && members[0]) await ruleOutOtherCauses(members[0].messageId, context, stop);
      const work = () => processBatch(suspects, members);
      if (!(await (guard?.(work, suspects.mayHaveCrashed) ?? work()))) return;
      // If a service was unavailable, the next message will probably call it too, so back off just like a held lane.
      if (refusals > refusalsBefore) await pause(backoffDelay(refusals, PROBES), stop);
    }
  } finally {
    stopSampling?.();
    attempts.close();
    leases.close();
  }
}
