// The letters that a consumer sends together, and what happens to those that cannot go now.
import { noteWaitForQueue } from '../store/sends.ts';
import { Unavailable } from '../../messages/failure.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import type { Query } from '../../messages/steps.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { describeHazard, type Hazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import type { Broker } from './broker.ts';
import { type Due, sendOf } from './due.ts';
import { type Failed, returnFailed } from './failed.ts';
import type { Refused } from './target.ts';

/** A letter that has waited for its queue for this many milliseconds returns to the desk, so that an operator can decide again. */
const LONGEST_WAIT = 24 * 3_600_000;

export type Batch = ReturnType<typeof createBatch>;

export function createBatch(kind: AnyKind, query: Query, broker: Broker) {
  const failed: (Failed & { due: Due })[] = [];

  /** Returns a letter to the desk when the batch ends. */
  function fail(due: Due, state: Failed['state'], why: string, queue?: string): void {
    failed.push({ due, send: sendOf(due, queue), state, why, body: due.body, error: due.standing.error });
  }

  /** The letters of a queue form a group, so they all wait while one of them probes the queue. */
  function hold(due: Due, queue: string, obstacle: Hazard): void {
    const why = describeHazard(obstacle);
    if (due.standing.age >= LONGEST_WAIT) fail(due, 'not_sent', `it has waited for a day, because ${why}`, queue);
    else due.resolve({ error: new Unavailable(`queue ${shownName(queue, kind)} (${why})`, { scope: 'group' }) });
  }

  return {
    ...{ query, broker, fail, hold },

    /** A retry waits for a missing queue, because its service may declare it when it starts. */
    refuse(due: Due, { refusal, isMissing }: Refused, queue?: string): void {
      if (due.origin === 'retry' && isMissing)
        hold(due, due.letter.death.queue ?? '', hazard('wait', refusal, 'Start its service'));
      else fail(due, 'not_sent', refusal, queue);
    },

    /** Shows in the operations of these letters why they wait for a queue, or that they no longer do. */
    async noteWaits(letters: readonly Due[], queue: string, obstacle: Hazard | undefined): Promise<void> {
      const reason = obstacle && describeHazard(obstacle);
      const outdated = letters.flatMap(({ standing: { operation, waitsFor } }) =>
        operation !== null && waitsFor !== (reason ?? null) ? operation : [],
      );
      for (const operation of new Set(outdated))
        await noteWaitForQueue(query, operation, shownName(queue, kind), reason);
    },

    async end(): Promise<void> {
      await returnFailed(query, kind, failed);
      for (const { due, send } of failed) due.resolve({ queue: send.queue ?? '' });
    },
  };
}
