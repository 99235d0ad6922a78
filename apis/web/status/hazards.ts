// Problems with RabbitMQ's queues: the hazards of other programs' queues, and policies that drop our own messages.
import { MAX_HELD_LETTERS } from '../../../messages/foreign-death.ts';
import { type Lanes, PRIMARY_LANE } from '../../../messages/lanes.ts';
import type { BrokerSettings } from '../../../rabbitmq/declare.ts';
import { describeHazard, type Hazard } from '../../../rabbitmq/hazards/hazard.ts';
import { ignoreManagementError, listQueues } from '../../../rabbitmq/management.ts';
import { findConflicts, readPolicies } from '../../../rabbitmq/policies.ts';
import { consumerTopology, intakeTopology, orderedLanesOf, ownName, quorumQueue } from '../../../rabbitmq/topology.ts';
import { counted } from '../../../runtime/progress.ts';
import type { Facts } from './facts.ts';
import { overIf, rule } from './rule.ts';
import type { Note } from './schema.ts';

const queuesIn = ({ balance }: Facts) => (balance?.sources ?? []).flatMap(({ received }) => received?.queues ?? []);

const sentenceOf = (hazard: Hazard): string =>
  `${describeHazard(hazard).replace(/^./, (first) => first.toUpperCase())}.`;

function detailOf(hazards: readonly Hazard[] = [], verdict: Hazard['verdict']): { detail?: string } {
  const texts = hazards.filter((one) => one.verdict === verdict).map(sentenceOf);
  return texts.length > 0 ? { detail: texts.join(' ') } : {};
}

export const queueUnavailable = rule({
  severity: 'problem',
  section: 'balance',
  find: (facts) =>
    queuesIn(facts).flatMap(({ name, state, hazards, kind }) =>
      state === 'readable'
        ? []
        : { kinds: kind === undefined ? [] : [kind], queue: name, state, ...detailOf(hazards, 'refuse') },
    ),
  summary: ({ queue, state }) => `Queue ${queue} is ${state}`,
  absence: (_, { balance }) => overIf(balance),
  over: ({ queue }) => `queue ${queue} is no longer unavailable`,
  causes: ['broker_unavailable'],
});

export const queueLeftAlone = rule({
  severity: 'warning',
  section: 'balance',
  find: (facts) =>
    queuesIn(facts).flatMap(({ name, hazards }) => {
      const { detail } = detailOf(hazards, 'wait');
      return detail ? { kinds: [], queue: name, detail } : [];
    }),
  summary: ({ queue }) => `Queue ${queue} is not being read`,
  absence: ({ queue }, facts) =>
    overIf(facts.balance && !queuesIn(facts).some(({ name, state }) => name === queue && state !== 'readable')),
  over: ({ queue }) => `queue ${queue} is being read again`,
});

export const queueFlooded = rule({
  severity: 'problem',
  find: ({ balance, floods }) =>
    (balance?.sources ?? []).flatMap(({ source, received }) => {
      const flood = floods?.find((one) => one.source === source);
      if (!flood) return [];
      const detail = `Redrive or discard its letters. Reading continues once we hold fewer than ${MAX_HELD_LETTERS.toLocaleString('en-US')}.`;
      return (received?.queues ?? []).map(({ name }) => ({
        kinds: [flood.kind],
        queue: name,
        count: flood.letters,
        detail,
      }));
    }),
  summary: ({ queue, count }) =>
    `We hold ${counted(count, 'letter')} from queue ${queue}, and leave the rest in RabbitMQ`,
  absence: (_, { balance, floods }) => overIf(balance && floods),
  over: ({ queue }) => `we are below the limit of letters from queue ${queue} again`,
  many: ['We have reached the limit of letters from # queues', 'we are below the limit of letters from # queues again'],
});

export const neverDied = rule({
  severity: 'warning',
  find: ({ queueNotices = [] }) =>
    queueNotices.flatMap((one) =>
      one.is === 'never died' ? { kinds: [], queue: one.queue, count: one.messages, detail: one.remedy } : [],
    ),
  summary: ({ queue, count }) => `We hold ${counted(count, 'message')} of queue ${queue} that never died`,
  absence: (_, { queueNotices }) => overIf(queueNotices),
  over: ({ queue }) => `we no longer hold messages of queue ${queue} that never died`,
});

export const redriveWaiting = rule({
  severity: 'warning',
  find: ({ waitingRedrives = [] }) =>
    waitingRedrives.map(({ id, kinds, queues, onlyLetters, waitsFor }) => ({
      kinds,
      operation: id,
      ...(onlyLetters && queues.length > 0 && { queues }),
      detail: `${waitsFor}.`,
    })),
  summary: ({ operation }) => `Redrive ${operation} waits`,
  text: ({ operation, detail }) => `Redrive ${operation} waits, because ${detail}`,
  absence: () => 'over',
  over: ({ operation }) => `redrive ${operation} no longer waits`,
  causes: ['broker_unavailable'],
});

export const harmfulPolicy = rule({
  severity: 'problem',
  find: ({ policyLosses = [] }) => (policyLosses.length > 0 ? [{ kinds: [], detail: policyLosses.join('. ') }] : []),
  summary: () => 'A policy of RabbitMQ lets our queues drop messages',
  text: ({ detail }) => `RabbitMQ can drop our messages: ${detail}`,
  absence: (_, { policyLosses }) => overIf(policyLosses),
  over: () => 'no policy of RabbitMQ lets our queues drop messages',
});

/** The hazards that do not keep us from reading, and the queues that a pattern leaves alone. */
export function notesOfQueues(facts: Facts, isShown: (queue: string | undefined) => boolean = () => true): Note[] {
  const hazards = queuesIn(facts)
    .filter(({ name }) => isShown(name))
    .flatMap((queue) => queue.hazards?.filter(({ verdict }) => verdict === 'go on') ?? []);
  const notices = (facts.queueNotices ?? []).flatMap((one) =>
    one.is === 'note' && isShown(one.queue) ? one.text : [],
  );
  const since = facts.now.toISOString();
  return [...hazards.map(sentenceOf), ...notices].map((text) => ({ code: 'queue_hazard', text, since }));
}

/** Describes the policies that let our own queues lose messages. Resolves with undefined if the management API is unavailable. */
export async function readPolicyLosses(
  { prefix, replication }: BrokerSettings,
  lanes: Lanes,
): Promise<string[] | undefined> {
  const policies = await readPolicies(replication.management).catch(ignoreManagementError);
  if (!policies?.length) return policies && [];
  // Only consumers know the delays and the bound queues, so ask the broker for those. Its version makes no difference to the conflicts.
  const broker = { prefix, major: 4 };
  const listed = await listQueues(replication.management, `^\\Q${prefix}\\E(wait_\\d+|from_.+)$`);
  const names = listed.map(({ name }) => name.slice(prefix.length));
  const ttlDelays = names.flatMap((name) => (name.startsWith('wait_') ? Number(name.slice('wait_'.length)) : []));
  const topology = consumerTopology(broker, { ttlDelays, delayedExchange: false }, [...lanes.all.keys()]);
  const bound = names.flatMap((name) => (name.startsWith('from_') ? quorumQueue(broker, ownName(name)) : []));
  const intake = intakeTopology(broker, lanes, [...new Set([PRIMARY_LANE, ...orderedLanesOf(lanes)])]);
  const queues = [...topology.queues, ...intake.queues, ...bound];
  return findConflicts({ ...topology, queues }, policies).flatMap(({ isLoss, advice }) => (isLoss ? advice : []));
}
