// The one way in which letters leave us, for retries, redrives and returns alike: record the sends, publish, and record the answers.
import { confirmSends, type NewSend, startSends, withdrawSends } from '../store/sends.ts';
import type { Query } from '../../messages/steps.ts';
import type { Hazard } from '../../rabbitmq/hazards/hazard.ts';
import type { Refused } from './target.ts';

/**
 * The broker's answer to a publication. `warning` describes a change that we had to make to it. After an `error`, it may or may not be in
 * its queue.
 */
export type Answer = { isConfirmed: true; warning?: string } | Refused | { waitsFor: Hazard } | { error: unknown };

interface Way<Some> {
  query: Query;
  /** How long to keep the bodies of letters that go to their service, in milliseconds. */
  keepFor: number;
  /** Resolves with an answer for each send, in the same order. */
  publish: (sends: readonly Some[]) => Promise<Answer[]>;
}

/** A letter that has changed since the caller read it is not published, and gets no answer. */
export async function transmit<Some extends NewSend>(
  sends: readonly Some[],
  { query, keepFor, publish }: Way<Some>,
): Promise<Map<Some, Answer>> {
  const started = await startSends(query, sends, keepFor);
  const answers = new Map<Some, Answer>();
  const [confirmed, declined]: [Some[], Some[]] = [[], []];
  for (const [n, answer] of (await publish(started)).entries()) {
    const send = started[n] as Some;
    answers.set(send, answer);
    if ('isConfirmed' in answer) confirmed.push(send);
    else if (!('error' in answer)) declined.push(send);
  }
  await confirmSends(query, confirmed);
  await withdrawSends(query, declined);
  return answers;
}
