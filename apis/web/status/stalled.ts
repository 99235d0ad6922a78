// The rule for the work that standstills.ts has found.
import type { Standstill } from '../../../db/destination/status/waiting-work.ts';
import { intakeQueue, laneQueue, quarantineQueue } from '../../../rabbitmq/topology.ts';
import type { Facts } from './facts.ts';
import { type Fields, overIf, rule, STANDSTILL } from './rule.ts';

const QUEUES = [laneQueue, intakeQueue, quarantineQueue];
const CHECK_CONSUMERS = 'Check the logs of the consumers, and restart one that hangs.';

const PLACES = {
  queue: [
    'queue',
    'It has messages, but no consumer. Start the process that reads it, or delete it if you no longer need them.',
  ],
  intake: ['queue', `Its consumer takes no messages. ${CHECK_CONSUMERS}`],
  lane: [
    'lane',
    `Messages are due, but none is running. A consumer must have this lane and its kinds. ${CHECK_CONSUMERS}`,
  ],
  overdue: ['lane', `A message is overdue, and the sweeper has not queued it again. ${CHECK_CONSUMERS}`],
  kind: ['kind', 'Messages wait, but no running consumer has this kind. Deploy a config that has it.'],
  letters: ['kind', `Letters are due, but no consumer sends them back. ${CHECK_CONSUMERS}`],
  operation: ['operation', 'Check the logs of the web processes, or cancel it.'],
  waits: ['queue', `No consumer checks the waits of steps, so they last until their deadlines. ${CHECK_CONSUMERS}`],
} as const satisfies Record<Standstill['place'], [keyof Fields, string]>;

/** Whether another problem already says why this work waits. */
function isExplained({ place, name }: Standstill, { lanes, kinds, standstills = [] }: Facts): boolean {
  if (place === 'waits') return lanes.every(({ consumers }) => !consumers);
  if (place === 'letters' && standstills.some((one) => one.place === 'kind' && one.name === name)) return true;
  if (place === 'kind' || place === 'letters') return kinds.some(({ kind, lane }) => kind === name && !lane?.consumers);
  if (place === 'queue') {
    const unread = lanes.filter((lane) => lane.consumers === 0 && lane.kinds.length > 0);
    return unread.some((lane) => QUEUES.some((queueOf) => name.endsWith(queueOf(lane.name).unprefixed)));
  }
  if (place === 'overdue' && standstills.some((one) => one.place === 'lane' && one.name === name)) return true;
  const lane = PLACES[place][0] === 'lane' ? lanes.find((one) => one.name === name) : undefined;
  return lane !== undefined && lane.kinds.length > 0 && (!lane.consumers || lane.waits_for !== null);
}

/** Omits the name of a kind, because publishers can send any. */
const subjectOf = ({ lane, queue, operation }: Fields): string =>
  lane ? `lane ${lane}` : queue ? `queue ${queue}` : operation ? `operation ${operation}` : 'this kind';

export const stalled = rule<Fields>({
  severity: 'problem',
  find: (facts) =>
    (facts.standstills ?? []).flatMap((one) => {
      const [subject, detail] = PLACES[one.place];
      const inLane = subject === 'lane' ? facts.lanes.find(({ name }) => name === one.name)?.kinds : [];
      const kinds = subject === 'kind' ? [one.name] : (inLane ?? []);
      return isExplained(one, facts) ? [] : { kinds, [subject]: one.name, since: one.since.toISOString(), detail };
    }),
  summary: (stored) => `The work of ${subjectOf(stored)} stands still`,
  absence: (_, { standstills }) => overIf(standstills),
  over: (stored) => `the work of ${subjectOf(stored)} no longer stands still`,
  causes: STANDSTILL,
});
