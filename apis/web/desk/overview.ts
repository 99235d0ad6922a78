// Builds the overview of some queues, for a member of teams and for `status --queue`. It has no kinds, because those count all queues.
import { scopeOf } from '../../../db/destination/dead-letters/operations.ts';
import type { Access } from '../../../desk/teams/access.ts';
import type { Ownership } from '../../../desk/teams/ownership.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { queuesOf } from '../../../rabbitmq/foreign/queue.ts';
import type { Facts } from '../status/facts.ts';
import { notesOfQueues } from '../status/hazards.ts';
import { judge } from '../status/judge.ts';
import { notesOfKnown } from '../status/known-causes.ts';
import { withoutSymptoms } from '../status/outage.ts';
import { findProblems } from '../status/problems.ts';
import type { Finding, ProblemType } from '../status/rule.ts';
import type { Overview } from '../status/schema.ts';
import { ASK_GLOBAL_USER, type QueueView } from './queue-view.ts';

/** These problems affect all queues. A member has to know that the desk stands still, but gets no details, which can name anything. */
const OF_WHOLE_DESK: readonly ProblemType[] = [
  'destination_unwritable',
  'check_failed',
  'broker_unavailable',
  'broker_blocked',
  'data_lost',
  'not_ready',
  'crashing',
];
/** These stop the reader and the sender of a kind. */
const OF_LANE: readonly ProblemType[] = ['no_consumer', 'lane_paused'];
/** These name a dead-letter queue. */
const OF_READING: readonly ProblemType[] = ['queue_unavailable', 'queue_left_alone', 'queue_flooded'];

const WITHHELD = 'ask a global user for the details.';

interface Context {
  kinds: Kinds;
  access: Access;
  ownership: Ownership;
}

export function overviewOfQueues(facts: Facts, view: QueueView, { kinds, access, ownership }: Context): Overview {
  const { member } = access;
  const ownKinds = new Set(view.queues.flatMap(({ queue }) => ownership.locate(queue).map(({ kind }) => kind)));
  const read = new Map(view.deadLetterQueues.map((one) => [one.name, one]));

  // If we cannot survey a virtual host, the finding has the name that stands for all queues of the patterns.
  const ofPatterns = queuesOf(kinds).flatMap(({ queue }) => (queue.patterns ? queue.name : []));

  function isOwnOperation(id: string): boolean {
    const redrive = facts.waitingRedrives?.find((one) => one.id === id);
    if (!redrive) return false;
    return member ? (scopeOf(redrive)?.every(access.has) ?? false) : redrive.queues.some(access.has);
  }

  function narrow(found: Finding): Finding | undefined {
    const { type, queue, source, operation, detail } = found;
    const withoutDetail = member && detail !== undefined ? { ...found, detail: WITHHELD } : found;
    const isOfOwnKind = found.kinds.length === 0 || found.kinds.some((kind) => ownKinds.has(kind));
    if (OF_WHOLE_DESK.includes(type)) return withoutDetail;
    if (OF_LANE.includes(type) || (type === 'stalled' && found.kind !== undefined))
      return isOfOwnKind ? found : undefined;
    if (ofPatterns.some((name) => name === queue)) return isOfOwnKind ? withoutDetail : undefined;
    if (operation !== undefined) return isOwnOperation(operation) ? found : undefined;
    if (type === 'known_escalated') return found.queues?.[member ? 'every' : 'some'](access.has) ? found : undefined;
    if (type === 'unbalanced')
      return view.deadLetterQueues.some((one) => one.source === source && !one.isShared) ? found : undefined;
    if (queue === undefined) return undefined;
    if (!OF_READING.includes(type)) return access.has(queue) ? found : undefined;
    const deadLetterQueue = read.get(queue);
    return deadLetterQueue?.isShared ? { ...found, detail: `${ASK_GLOBAL_USER}.` } : deadLetterQueue && found;
  }

  const dead = view.queues.reduce((sum, one) => sum + one.dead - (one.known ?? 0), 0);
  const ofLetters: Finding[] = dead > 0 ? [{ type: 'dead_letters', kinds: [], count: dead }] : [];
  const found = withoutSymptoms(findProblems(facts)).flatMap((one) => narrow(one) ?? []);
  const hazards = notesOfQueues(facts, (queue = '') =>
    read.has(queue) ? !read.get(queue)?.isShared : queue !== '' && access.has(queue),
  );
  const notes = [...hazards, ...notesOfKnown(facts, access.has)];
  return {
    as_of: facts.now.toISOString(),
    ...judge([...found, ...ofLetters]),
    foreign: 'only',
    some_queues: true,
    ...(notes.length > 0 && { notes }),
    kinds: [],
    tables: [],
  };
}
