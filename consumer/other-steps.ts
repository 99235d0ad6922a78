// During a deploy or after a rollback, a message may have been begun by a version of its kind with other steps. A consumer that lacks one of
// them leaves the message to others, and spends no attempt.
import { type Declined, excludeOlderConsumers, noteDeclined } from '../db/destination/steps/declined.ts';
import { hasBuiltInHandler } from '../messages/around.ts';
import type { Message } from '../messages/message.ts';
import { unknownSteps } from '../messages/saved-steps.ts';
import type { Needs } from './context.ts';
import { createWarningLimit } from './observers/warnings.ts';
import { type PublishContext, wakeUpsFor } from './pipeline/after-settling.ts';
import type { Extension } from './pipeline/extension.ts';
import type { Verdicts } from './pipeline/judge.ts';
import { postponeRuns } from './scheduler/postpone.ts';

type Context = Pick<PublishContext, 'kinds' | 'announce'> & Needs<'pool' | 'hold' | 'logger'>;

export function declineOtherSteps(context: Context): Extension {
  const { kinds, pool, hold, logger } = context;
  const mayWarn = createWarningLimit();
  let areOlderExcluded = false;

  /** Built-in steps are the same in every release. */
  function hasUserSteps({ kind: name }: Message): boolean {
    const kind = kinds.get(name);
    return kind?.steps !== undefined && !hasBuiltInHandler(kind);
  }

  function warn({ message: { kind, messageId }, steps }: Declined): void {
    if (!mayWarn(kind)) return;
    logger.warn(
      { kind, message_id: messageId, steps },
      steps.length > 0
        ? 'leaving messages to a consumer that has their steps. If these were renamed or removed, add them to formerSteps'
        : 'leaving messages with steps to the consumers of release 1.5.0. Upgrade or stop those',
    );
  }

  async function decline(verdicts: Verdicts): Promise<void> {
    if (!areOlderExcluded && verdicts.run.some(hasUserSteps) && (await hold(() => excludeOlderConsumers(pool))))
      areOlderExcluded = true;
    const leased: Declined[] = [];
    for (const message of verdicts.run.splice(0)) {
      const kind = kinds.get(message.kind);
      const steps = kind && message.progress ? unknownSteps(kind, message.progress) : [];
      const isDeclined = steps.length > 0 || (!areOlderExcluded && hasUserSteps(message));
      const isLeased = message.state !== 'new' && message.placement !== undefined;
      // A message from the broker joins the scheduler first, where it needs no tickets, and can be canceled.
      (isDeclined && !isLeased ? verdicts.accept : verdicts.run).push(message);
      if (isDeclined && isLeased) leased.push({ message, steps });
    }
    if (leased.length === 0) return;
    leased.forEach(warn);
    await postponeRuns(context, verdicts, await hold(() => noteDeclined(pool, leased)));
    await context.announce(wakeUpsFor(leased.map(({ message }) => message)));
  }

  const needsCheck = (message: Message) =>
    message.progress !== undefined || (!areOlderExcluded && hasUserSteps(message));
  return { beforeRunning: (verdicts) => (verdicts.run.some(needsCheck) ? decline(verdicts) : undefined) };
}
