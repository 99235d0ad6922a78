import { expirationOf } from '../../messages/retention.ts';
import { recordInQueue, written, type WrittenRecords } from '../../rabbitmq/attempt-records.ts';
import { deadLetter } from '../../rabbitmq/publications.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';
import { type RetryTransport, ticketsFor } from '../../rabbitmq/tickets.ts';
import type { ConsumerSetup } from '../configuration.ts';
import type { Outlet } from '../pipeline/after-settling.ts';
import { createTally } from './tally.ts';

/** A message does not advance until these listeners have its last attempt. After a crash, any records that they may have missed are replayed. */
export type RecordListener = (records: WrittenRecords, publish: Publish, stop: AbortSignal) => Promise<void>;

export interface OutletContext extends Pick<ConsumerSetup, 'kinds' | 'trust' | 'maxAttemptsOf' | 'ttl'> {
  recordListeners: readonly RecordListener[];
  /** Ends a listener's wait for room in a queue. */
  ending: AbortSignal;
}

/** Publishes records, tickets and dead letters. */
export function brokerOutlet(publish: Publish, transport: RetryTransport, context: OutletContext) {
  const { kinds, trust, ttl, recordListeners, ending } = context;
  const outlet: Outlet = {
    async record(records) {
      if (records.length === 0) return;
      const all = written(records);
      await Promise.all(recordListeners.map((listen) => listen(all, publish, ending)));
    },
    recordAgain: recordInQueue(publish, ttl),
    tally: createTally(publish, context),
    announce: (due, { dead = [], mayBeLost } = {}) =>
      publish([
        ...ticketsFor(due, transport, trust.user).map((one) => (mayBeLost ? { ...one, mandatory: false } : one)),
        ...dead.map((letter) => deadLetter(letter, expirationOf(kinds, letter.kind))),
      ]),
  };
  return { ...outlet, publish };
}
