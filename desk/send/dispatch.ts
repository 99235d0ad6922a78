// Publishes letters along their plan, as their service should receive them.
import type { NewSend } from '../store/sends.ts';
import type { LetterHashes } from '../letter.ts';
import type { SendingBack } from '../../messages/from.ts';
import { retentionOf } from '../../messages/retention.ts';
import type { Hazard } from '../../rabbitmq/hazards/hazard.ts';
import { SHORT_TTL } from '../../rabbitmq/hazards/sending.ts';
import { hashOfQueue, type ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import type { StoredLetter } from '../letter.ts';
import { contentHashesOf, writeMark } from '../read/identity.ts';
import { messageOfLetter, propertiesOfLetter } from '../frameworks/message.ts';
import { lastDeathOf } from '../read/death.ts';
import type { Batch } from './batch.ts';
import type { Outgoing } from './broker.ts';
import { type Due, NOT_DUE, sendOf } from './due.ts';
import { CHECK_SERVICE } from './failed.ts';
import { bodyFor } from './properties.ts';
import type { Plan } from './route.ts';
import { detourOf, isTakenInTime, mayHaveExpired } from './timing.ts';
import { transmit } from './transmit.ts';

/** How long a dead letter can be resent, in milliseconds. The kind's `keep.stored` overrides this. */
const DEFAULT_KEEP = 7 * 24 * 3_600_000;

/** The stored hashes describe the letter as it arrived, and an edit may have changed it since. */
const currentHashesOf = (letter: StoredLetter): LetterHashes => ({
  ...letter.death.hashes,
  ...contentHashesOf(messageOfLetter(letter), propertiesOfLetter(letter).messageId),
});

export type Dispatch = ReturnType<typeof createDispatch>;

export function createDispatch({ kind, queue: own }: ReadQueue, { watch, errorHeader }: SendingBack) {
  const { keep } = kind;
  const hasOwnKeep = keep === 'forever' || keep?.stored !== undefined;
  const keepFor = watch + (hasOwnKeep ? retentionOf(new Map(), kind).stored : DEFAULT_KEEP);

  function outgoingOf({ letter, origin, standing }: Due, { route }: Plan): Outgoing {
    const mark = writeMark(standing.messageId, standing.cycle);
    const message = messageOfLetter(letter);
    const keepsCounters = origin === 'retry';
    return {
      properties: propertiesOfLetter(letter),
      body: bodyFor({ message, mark, keepsCounters }),
      changes: { message, mark, cc: route.cc, expiration: letter.death.expiration, errorHeader, keepsCounters },
    };
  }

  /** Deals with each letter according to the broker's answer. Resolves with the hazard for which further letters have to wait, if any. */
  return async (batch: Batch, letters: readonly Due[], plan: Plan): Promise<Hazard | undefined> => {
    const { query, broker } = batch;
    const { route, hazards, deadLetterQueue } = plan;
    const { queue } = route;
    const dropsAfter = Math.min(...hazards.map((one) => one.dropsAfter ?? Infinity));
    // These letters may return without our header, and this hash puts them into the index by which we then find them.
    const mayLoseMark = ({ origin, letter: { headers = {} } }: Due) =>
      origin === 'retry' || lastDeathOf(headers)?.queue !== queue;
    const needsHash = kind.sendsBack?.retries !== undefined || letters.some(mayLoseMark);
    const queueHash = needsHash ? hashOfQueue(own, queue) : undefined;
    const sends = letters.map((due): NewSend & { due: Due } => ({
      ...sendOf(due, queue, deadLetterQueue),
      due,
      identity: { messageId: due.standing.messageId, hashes: currentHashesOf(due.letter), route, queueHash },
      canaryDetour: due.standing.isCanary ? detourOf(due.letter, queue, broker.view.survey) : undefined,
      dropsAfter: dropsAfter >= SHORT_TTL && dropsAfter < Infinity ? dropsAfter : undefined,
    }));

    const delivery = { isInTime: true };
    async function publish(started: readonly { due: Due }[]) {
      const dropsAt = performance.now() + dropsAfter;
      const answers = await broker.send(
        plan,
        started.map(({ due }) => outgoingOf(due, plan)),
      );
      for (const [n, answer] of answers.entries()) if ('isConfirmed' in answer) started[n]?.due.onConfirmed(queue);
      // The watcher is too slow for a short TTL.
      if (dropsAfter < SHORT_TTL && answers.some((answer) => 'isConfirmed' in answer))
        delivery.isInTime = await isTakenInTime(queue, dropsAt, broker).catch(() => false);
      return answers;
    }
    const answers = await transmit(sends, { query, keepFor, publish });

    let obstacle: Hazard | undefined;
    for (const send of sends) {
      const [{ due }, answer] = [send, answers.get(send)];
      if (!answer) due.resolve(NOT_DUE);
      else if ('error' in answer) due.resolve(answer);
      else if ('refusal' in answer) batch.refuse(due, answer, queue);
      else if ('waitsFor' in answer) {
        obstacle = answer.waitsFor;
        batch.hold(due, queue, obstacle);
      } else if (!delivery.isInTime) batch.fail(due, 'unknown', `${mayHaveExpired(queue)}. ${CHECK_SERVICE}`, queue);
      else {
        if (answer.warning !== undefined) due.log.warn({ queue }, `a dead letter was sent back, but ${answer.warning}`);
        due.resolve({ queue });
      }
    }
    return obstacle;
  };
}
