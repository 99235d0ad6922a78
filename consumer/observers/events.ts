import type { DeadAttempt, Listener } from '../../messages/listener.ts';
import type { Attempt } from '../../messages/message.ts';
import type { Logger } from '../../runtime/logger.ts';
import { createWarningLimit } from './warnings.ts';

/** Error logs are throttled to this interval per listener and event, in milliseconds. */
const ERROR_INTERVAL = 10_000;

/** Returns one emit function per event, which calls the listeners and logs their errors. */
export function createEvents(listeners: readonly Listener[], logger: Logger) {
  function emitterOf<Event extends keyof Listener>(event: Event) {
    type Subject = Parameters<Required<Listener>[Event]>[0];
    const calls = listeners.flatMap((listener) => {
      const listen = listener[event] as ((subject: Subject) => unknown) | undefined;
      return listen ? guarded(listen.bind(listener), (err) => logger.error({ err, event }, 'a listener failed')) : [];
    });
    return (subject: Subject): void => {
      for (const call of calls) call(subject);
    };
  }
  const settled = emitterOf('settled');
  const dead = emitterOf('dead');
  return {
    received: emitterOf('received'),
    started: emitterOf('started'),
    ended: emitterOf('ended'),
    settled: (attempts: readonly Attempt[]): void => {
      if (attempts.length > 0) settled(attempts);
      for (const attempt of attempts) if (attempt.outcome.state === 'dead') dead(attempt as DeadAttempt);
    },
  };
}
export type Events = ReturnType<typeof createEvents>;

function guarded<Subject>(listen: (subject: Subject) => unknown, report: (error: unknown) => void) {
  const mayReport = createWarningLimit(ERROR_INTERVAL);
  const onError = (error: unknown) => {
    if (mayReport()) report(error);
  };
  return (subject: Subject): void => {
    try {
      const result = listen(subject);
      if (result instanceof Promise) result.catch(onError);
    } catch (error) {
      onError(error);
    }
  };
}
