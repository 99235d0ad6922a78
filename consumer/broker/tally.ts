import { type Attempt, messageAfter } from '../../messages/message.ts';
import { type RecordContext, recordOfAttempt } from '../../messages/record.ts';
import { type Tally, tallyAnnouncement } from '../../rabbitmq/attempt-records.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';

/** How long to accumulate counts before publishing them, in milliseconds. */
const INTERVAL = 200;

/**
 * Returns a function that counts successful but unrecorded attempts by source and kind, and publishes the counts so that the feed's rates
 * include them. This is fire-and-forget: the counts are lost if no web process is listening, or if the consumer exits first.
 */
export function createTally(publish: Publish, context: Omit<RecordContext, 'record'>) {
  const tallies = new Map<string, Tally>();
  /** Stays true until the broker responds, so that announcements can't pile up behind a hung listener. */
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
        // Set the origin explicitly, because deletion records don't have one.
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
