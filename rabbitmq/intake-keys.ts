// Decides whether a sender has to publish a message to an intake queue, and with which routing key.
import { PRIMARY_LANE } from '../messages/lanes.ts';
import { NO_MESSAGE } from './descriptions.ts';
import { type Publish, UnroutableError } from './publisher.ts';
import { ticketsNow } from './tickets.ts';
import { INTAKE_KEY, LONGEST_KEY, NOWHERE, orderedKey } from './topology.ts';

export interface Sending {
  kind: string;
  /** Undefined if the sender knows only the name of the kind. */
  isOrdered: boolean | undefined;
  /** True for scheduled messages and commands, which must not overtake each other even if the kind is unordered. */
  needsIntake: boolean;
}

/** Resolves with undefined if the message goes to the queue of its lane. Rejects with a `BrokerUnavailableError`. */
export type IntakeKeyOf = (sending: Sending) => Promise<string | undefined>;

/** How long to cache that a kind is not ordered, in milliseconds. */
const UNBOUND_FOR = 1_000;

/**
 * Consumers bind a routing key for each ordered kind, so the broker knows which kinds are ordered. Asking it only needs the permission to
 * publish. The cache lasts as long as the connection of `publish`, which closes if a publication fails.
 */
export function createIntakeKeys(publish: Publish): IntakeKeyOf {
  const answers = new Map<string, { isBound: Promise<boolean>; until: number }>();

  /** Publishes a ticket that names no message. The broker returns it unless it reaches a queue. */
  const isRouted = (routingKey: string): Promise<boolean> =>
    publish(ticketsNow([{ ...NO_MESSAGE, lane: PRIMARY_LANE }]).map((ticket) => ({ ...ticket, routingKey }))).then(
      () => true,
      (error: unknown) => {
        if (error instanceof UnroutableError) return false;
        throw error;
      },
    );

  function isBound(key: string): Promise<boolean> {
    const known = answers.get(key);
    if (known && performance.now() < known.until) return known.isBound;
    const ask = async () => {
      // An alternate exchange accepts any key, so every key would look bound and its messages would miss their lane. A second probe detects that.
      if (await isRouted(key)) return !(await isRouted(NOWHERE));
      answer.until = performance.now() + UNBOUND_FOR;
      return false;
    };
    const answer = { isBound: ask(), until: Infinity };
    answers.set(key, answer);
    return answer.isBound;
  }

  return async ({ kind, isOrdered, needsIntake }) => {
    const key = orderedKey(kind);
    if (isOrdered) return key;
    // A message and its commands take the same route, whatever their senders know about the kind.
    const mayBeBound = (isOrdered === undefined || needsIntake) && Buffer.byteLength(key) <= LONGEST_KEY;
    if (mayBeBound && (await isBound(key))) return key;
    return needsIntake ? INTAKE_KEY : undefined;
  };
}
