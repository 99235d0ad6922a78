import type { Message } from '../../messages/message.ts';
import { supersede } from '../tables/supersede.ts';
import { ticketsOf } from './after-settling.ts';
import type { Attempts, AttemptsContext } from './attempt.ts';
import { idOf, type Rows } from './feed.ts';
import type { Named } from './in-flight.ts';
import type { Verdicts } from './judge.ts';

/** The pipeline and the quarantine differ only in these steps. Each judged message ends up in one of the first five. */
export interface NextSteps {
  run: (messages: Message[]) => void;
  done: (messageIds: readonly string[]) => void;
  judge: (messages: readonly Named[]) => Promise<void> | void;
  /** Judges messages again, because another process has changed them. */
  again: (messageIds: readonly string[]) => Promise<void> | void;
  /** Judges messages again after a pause. */
  defer: (messages: readonly Named[]) => void;
  inBackground: (work: Promise<unknown>) => void;
}

type Lists = Omit<Verdicts, 'unrecorded'>;

/** Returns a function that judges messages, and acts on each verdict. */
export function createDispatch(context: AttemptsContext, attempts: Attempts, next: NextSteps) {
  const done = (messages: readonly Message[]) => next.done(messages.map(idOf));
  const actions: { [Verdict in keyof Lists]: (some: Lists[Verdict]) => Promise<void> | void } = {
    claimed: next.defer,
    finish: (some) => next.inBackground(attempts.finish(some).then(() => done(some))),
    early: (some) => next.inBackground(context.announce(ticketsOf(some, context)).then(() => done(some))),
    newer: (some) => next.inBackground(supersede(some, context).then(next.judge)),
    stale(messageIds) {
      context.metrics.stale.inc(messageIds.length);
      next.done(messageIds);
    },
    unknown(messageIds) {
      const some = { messages: messageIds.length, message_ids: messageIds.slice(0, 10) };
      context.logger.warn(some, 'ignoring tickets for messages that the destination database does not have');
      next.done(messageIds);
    },
    wakeUps: done,
    passedOn: done,
    run: next.run,
    async accept(some) {
      const missed = await attempts.accept(some);
      done(some.filter(({ messageId }) => !missed.includes(messageId)));
      if (missed.length > 0) await next.again(missed);
    },
  };
  const act = async <Verdict extends keyof Lists>(verdict: Verdict, some: Lists[Verdict]) => actions[verdict](some);
  const names = Object.keys(actions) as (keyof Lists)[];

  return async (messages: readonly Named[], rows?: Rows): Promise<void> => {
    const verdicts = await attempts.examine(messages, rows);
    await Promise.all(names.filter((name) => verdicts[name].length > 0).map((name) => act(name, verdicts[name])));
  };
}
