// Describes which queues the kinds of a config want to read in one virtual host.
import { type Desk, rivalOf } from '../../rabbitmq/claims.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import { byCoverage, chooseAmong } from '../../rabbitmq/hazards/copies.ts';
import { isServed } from '../../rabbitmq/hazards/hazard.ts';
import type { Reading } from '../../rabbitmq/hazards/reading.ts';
import type { Survey, View } from '../../rabbitmq/survey.ts';
import { realName } from '../../rabbitmq/topology.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { type Match, matchesIn, type Selection } from './matches.ts';
import type { EvidenceOf } from './verdict.ts';

export const deskOf = ({ prefix, replication }: BrokerSettings): Desk => ({
  prefix,
  home: replication.management.vhost,
});

/** Returns the matches that belong to this kind. If the patterns of several kinds match a queue, only one of them reads it. */
export const matchesOfKind = (
  { kind, readerOf }: ReadQueue,
  survey: Survey,
  selection: Selection,
  evidenceOf: EvidenceOf,
): Match[] => matchesIn(survey, selection, evidenceOf).filter(({ queue }) => readerOf(queue.name)?.name === kind.name);

/** Describes the other readers of a named dead-letter queue, which we need to find its hazards. */
export function readersOf(read: ReadQueue, rabbitmq: BrokerSettings, { survey }: View): Reading['readers'] {
  if (!survey || !read.kind.sendsBack) return undefined;
  const { desk, namedIn } = selectionOf(read, rabbitmq);
  return { desk, isReadInstead: (queue) => namedIn(survey).has(queue) };
}

export function selectionOf({ beside, retriesOf, readerOf }: ReadQueue, rabbitmq: BrokerSettings): Selection {
  const desk = deskOf(rabbitmq);
  const named = beside.flatMap(({ queue, kind }) =>
    queue.patterns ? [] : { name: realName(rabbitmq, queue.name), holdsLetters: kind.sendsBack !== undefined },
  );
  function namedIn(survey: Survey): ReadonlySet<string> {
    const coverage = byCoverage(survey);
    const free = named
      .flatMap(({ name, holdsLetters }) => (holdsLetters ? name : []))
      .filter((name) => !isServed(survey.queues.get(name)) && !rivalOf(survey, name, desk))
      .sort((a, b) => Number(retriesOf(b)) - Number(retriesOf(a)) || coverage(a, b));
    return chooseAmong(survey, free);
  }
  return {
    ...{ desk, namedIn, retriesOf },
    patterns: beside.flatMap(({ queue }) => queue.patterns ?? []),
    isLeft: (queue) => readerOf(queue) === undefined,
    isNamed: (queue) => named.some(({ name }) => name === queue),
  };
}
