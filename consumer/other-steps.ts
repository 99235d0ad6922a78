// During a deploy or after a rollback, a message may have been begun by a version of its kind with other steps. A consumer that lacks one of
// them leaves the message to others, and spends no attempt.
import { type Declined, noteDeclined } from '../db/destination/steps/declined.ts';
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

  function warn({ message: { kind, messageId }, steps }: Declined): void {
    if (!mayWarn(kind)) return;
    logger.warn(
      { kind, message_id: messageId, steps },
      'leaving messages to a consumer that has their steps. If these were renamed or removed, add them to formerSteps',
    );
  }

  async function decline(verdicts: Verdicts): Promise<void> {
    const leased: Declined[] = [];
    for (const message of verdicts.run.splice(0)) {
      const kind = kinds.get(message.kind);
      const steps = kind && message.progress ? unknownSteps(kind, message.progress) : [];
      const isDeclined = steps.length > 0;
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

  return {
    beforeRunning: (verdicts) => (verdicts.run.some(({ progress }) => progress) ? decline(verdicts) : undefined),
  };
}
