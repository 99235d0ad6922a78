// An outage of the broker is one problem, however many queues and processes notice it.
import type { Facts } from './facts.ts';
import type { Finding, ProblemType } from './rule.ts';

/** Without queues of our own, only those of other programs reveal an outage. */
export const isBrokerDown = ({ lanes, balance }: Pick<Facts, 'lanes' | 'balance'>): boolean =>
  lanes.some(({ consumers }) => consumers === null) ||
  (balance?.sources ?? []).some(({ received }) => received?.queues.some((queue) => queue.broker_is_down));

/** During an outage, these problems repeat its connection error, or give advice that cannot help. */
const SYMPTOMS: readonly ProblemType[] = [
  'not_ready',
  'queue_unavailable',
  'queue_left_alone',
  'retries_waiting',
  'redrive_waiting',
];

/** Notifications do not use this, because they must not report a hidden problem as resolved. See `causes` in rule.ts. */
export const withoutSymptoms = (found: Finding[]): Finding[] =>
  found.some(({ type }) => type === 'broker_unavailable')
    ? found.filter(({ type }) => !SYMPTOMS.includes(type))
    : found;
