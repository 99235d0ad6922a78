// Keeps the list of the queues that the patterns of a kind take, for the consumer that reads them.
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
  const { queue: many } = read;
  const selection = selectionOf(read, rabbitmq);
  const observe = createObserver({ ...selection, place: many, pool, stores: true });
  /** When each queue first appeared in a survey, according to `performance.now()`. */
  let listedAt = new Map<string, number>();

  /** The statistics need a few seconds to show a program that polls a new queue. */
  function knownAt({ queue, isExact, evidence }: Match, { seesPollers }: Survey): number {
    const needsTime = seesPollers && !isExact && !evidence.isTaken;
    return needsTime ? (listedAt.get(queue.name) ?? Infinity) + STATISTICS_LAG : -Infinity;
  }

  return {
    /** Call this once for each survey. A survey that begins at `nextAt` or later can add queues to `free`. */
    async plan(survey: Survey, count: Count) {
      const evidenceOf = await observe(survey, count);
      listedAt = new Map([...survey.queues.keys()].map((name) => [name, listedAt.get(name) ?? survey.takenAt]));
      const matches = matchesOfKind(read, survey, selection, evidenceOf);
      const open = matches.filter(({ obstacle, evidence }) => !obstacle && !evidence.mayBePolled);
      const takenAgain = open.filter((match) => match.evidence.givenBack && knownAt(match, survey) <= survey.takenAt);
      await noteTakenAgain(
        pool,
        takenAgain.map(({ queue }) => sourceOfQueue(queue.name, many)),
      );
      const young = open.map((match) => knownAt(match, survey)).filter((at) => at > survey.takenAt);
      return {
        matches,
        free: open.flatMap((match) => (knownAt(match, survey) > survey.takenAt ? [] : match.queue.name)),
        nextAt: young.reduce((earliest, at) => Math.min(earliest, at), Infinity),
      };
    },

    /** Call this if AMQP has counted a consumer of the queue. It is stored as a reader, unless it may be a hanging connection of ours. */
    async isOfAnotherProgram(name: string): Promise<boolean> {
      const id = hashOfQueue(many, name);
      if (hasAnnounced((await readSeenQueues(pool, [id])).get(id))) return false;
      await noteReaders(pool, [id]);
      return true;
    },
  };
}
