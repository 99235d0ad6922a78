// The handler for `deadLettersOf` kinds. Its first step sends another program's dead letter back to that program's queue. If the message is
// not dead-lettered again within a waiting period, the second step marks it as stored.
import type { ConsumerConfiguration } from '../../../consumer/configuration.ts';
import { noteSending } from '../../../db/destination/dead-letters/sent-back.ts';
import { InvalidMessageError, TransientError } from '../../../messages/failure.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';
import { retentionOf } from '../../../messages/retention.ts';
import { type HandlerContext, StepDone } from '../../../messages/steps.ts';
import { resetRetries } from './dramatiq.ts';
import { keptLetterOf } from './kept.ts';
import { writeMark } from './letter.ts';
import { planReturn } from './route.ts';
import { createSender } from './sender.ts';
import { resetStamps } from './symfony.ts';

/** We give up on the broker after this fraction of `HANDLER_TIMEOUT` and report an outage. Unlike a handler timeout, that costs no attempt. */
const SHARE_OF_TIMEOUT = 2 / 3;
/** How long a dead letter can be resent, in milliseconds. The kind's `keep.stored` overrides this. */
const DEFAULT_KEEP = 7 * 24 * 3_600_000;

export function createSendBack(kind: AnyKind, { rabbitmq, handlerTimeout }: ConsumerConfiguration): AnyKind['handle'] {
  const { name, reads, sendsBack, keep } = kind;
  if (!reads || !sendsBack) throw new TypeError(`kind "${name}" must be created by deadLettersOf`);
  const sender = createSender(reads.queue, rabbitmq, Math.ceil(handlerTimeout * SHARE_OF_TIMEOUT));
  const hasOwnKeep = keep === 'forever' || keep?.stored !== undefined;
  const keepFor = sendsBack.watch + (hasOwnKeep ? retentionOf(new Map(), kind).stored : DEFAULT_KEEP);
  const refuse = (why: string) => {
    // The operator will probably fix something in the broker next, so cached lookups would be stale.
    sender.clearCache();
    return new TransientError(`it was not sent back: ${why}`);
  };

  return async (message, { messageId, results, query, log }: HandlerContext) => {
    const letter = keptLetterOf(message);
    if (!letter || 'send' in results) return {};
    const broker = sender.begin();
    const plan = await planReturn(letter, sendsBack, broker);
    if ('refusal' in plan) throw refuse(plan.refusal);
    const { route } = plan;
    const { expiration, hashes } = letter.death;
    // Record the send before publishing, because the message can be dead-lettered again before the publisher confirm arrives.
    const cycle = await noteSending(query, { messageId, hashes, route }, keepFor);
    if (cycle === undefined) throw new InvalidMessageError('only a redrive sends a dead letter back');
    const mark = writeMark(messageId, cycle);
    const { refusal, warning } = await broker.send({
      ...plan,
      rawProperties: Buffer.from(letter.rawProperties, 'base64'),
      body: resetStamps(resetRetries(Buffer.from(letter.bytes, 'base64')), mark),
      changes: { mark, cc: route.cc, expiration, errorHeader: sendsBack.errorHeader },
    });
    if (refusal !== undefined) throw refuse(refusal);
    if (warning !== undefined) log.warn({ queue: route.queue }, `a dead letter was sent back, but ${warning}`);
    return new StepDone('send', { queue: route.queue }, sendsBack.watch);
  };
}
