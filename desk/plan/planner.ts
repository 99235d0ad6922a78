// Tells a consumer which queues the patterns of a kind take, and updates that list with each survey.
import type { Pool } from '../../db/pool.ts';
import { noteTakenAgain } from '../store/given-back-queues.ts';
import { noteReaders, readSeenQueues } from '../store/seen-queues.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import { STATISTICS_LAG, type Survey } from '../../rabbitmq/survey.ts';
import { hashOfQueue, type ReadQueue, sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { hasAnnounced } from './evidence.ts';
import type { Match } from './matches.ts';
import { type Count, createObserver } from './observer.ts';
import { matchesOfKind, selectionOf } from './selection.ts';

export function createPlanner(read: ReadQueue, rabbitmq: BrokerSettings, pool: Pool) {
  const { queue: place } = read;
  const selection = selectionOf(read, rabbitmq);
  const observe = createObserver({ ...selection, place, pool, stores: true });
  /** When each queue first appeared in a survey, according to `performance.now()`. */
  let listedAt = new Map<string, number>();

  /**
   * Returns the time from which we trust the evidence about a queue. The statistics need a few seconds to show a program that polls a new
   * one.
   */
  function knownAt({ queue, isExact, evidence }: Match, { seesPollers }: Survey): number {
    const needsTime = seesPollers && !isExact && !evidence.isTaken;
    return needsTime ? (listedAt.get(queue.name) ?? Infinity) + STATISTICS_LAG : -Infinity;
  }

  return {
    /**
     * Call this once for each survey. `free` lists the queues that we may read now. A survey that begins at `nextAt` or later may add new
     * queues.
     */
    async plan(survey: Survey, count: Count) {
      const evidenceOf = await observe(survey, count);
      listedAt = new Map([...survey.queues.keys()].map((name) => [name, listedAt.get(name) ?? survey.takenAt]));
      const matches = matchesOfKind(read, survey, selection, evidenceOf);
      const open = matches.filter(({ obstacle, evidence }) => !obstacle && !evidence.mayBePolled);
      const takenAgain = open.filter((match) => match.evidence.givenBack && knownAt(match, survey) <= survey.takenAt);
      await noteTakenAgain(
        pool,
        takenAgain.map(({ queue }) => sourceOfQueue(queue.name, place)),
      );
      const young = open.map((match) => knownAt(match, survey)).filter((at) => at > survey.takenAt);
      return {
        matches,
        free: open.flatMap((match) => (knownAt(match, survey) > survey.takenAt ? [] : match.queue.name)),
        nextAt: young.reduce((earliest, at) => Math.min(earliest, at), Infinity),
      };
    },

    /** Call this if AMQP has counted a consumer of the queue. We record it as another program, unless it may be our own hanging connection. */
    async isOfAnotherProgram(name: string): Promise<boolean> {
      const id = hashOfQueue(place, name);
      if (hasAnnounced((await readSeenQueues(pool, [id])).get(id))) return false;
      await noteReaders(pool, [id]);
      return true;
    },
  };
}
