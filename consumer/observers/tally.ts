import { type Attempt, messageAfter } from '../../messages/message.ts';
import { type RecordContext, recordOfAttempt } from '../../messages/record.ts';
import { type Tally, tallyAnnouncement } from '../../rabbitmq/attempt-records.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';

/** How long attempts are counted before they are announced, in milliseconds. */
const INTERVAL = 200;

/**
 * Returns a function that counts successful attempts without a record, and announces their number for each source and kind, so that the rates of the
 * feed include them. Nothing waits for that. The counts are lost if no web process listens, or if the consumer ends first.
 */
export function createTally(publish: Publish, context: Omit<RecordContext, 'record'>) {
  const tallies = new Map<string, Tally>();
  /** True until the broker has answered, so that a listener that hangs cannot make announcements pile up. */
  let isBusy = false;

  function schedule(): void {
    if (isBusy || tallies.size === 0) return;
    isBusy = true;
    setTimeout(announce, INTERVAL).unref();
  }
  function announce(): void {
    const next = () => {
      isBusy = false;
      schedule();
    };
    const announcements = [...tallies.values()].map(tallyAnnouncement);
    tallies.clear();
    publish(announcements).then(next, next);
  }

  return (attempts: readonly Attempt[]): void => {
    for (const attempt of attempts) {
      const { source, kind, cycle } = attempt.message;
      const key = `${source}\n${kind}`;
      let tally = tallies.get(key);
      if (!tally) {
        // The record of a deletion has no origin.
        const record = recordOfAttempt(attempt, messageAfter(attempt), context);
        tally = { attempts: 0, first: 0, example: { ...record, origin: { system: source } } };
        tallies.set(key, tally);
      }
      tally.attempts += 1;
      if (cycle === 0) tally.first += 1;
    }
    schedule();
  };
}
