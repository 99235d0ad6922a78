// Claims sends, publishes their letters, and records the broker's answers. A letter that the broker has confirmed is never published again
// while this process lives, however long the database takes to record that.
import type { Pool } from '../../db/pool.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { type Hazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import { SHORT_TTL } from '../../rabbitmq/hazards/sending.ts';
import { inTime } from '../../runtime/abort.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { DeskContext } from '../context.ts';
import { reportSent } from '../events.ts';
import { messageOfLetter, propertiesOfLetter } from '../frameworks/message.ts';
import { contentHashesOf, writeMark } from '../read/identity.ts';
import { sendersOf } from '../read/progress.ts';
import { type Backlog, type Claim, claimSends, confirmSends, withdrawSends } from '../store/due-sends.ts';
import { updateHashes } from '../store/letters.ts';
import { findQueueIds } from '../store/queues.ts';
import { CHECK_SERVICE } from '../store/sends.ts';
import type { Answer, Broker, Outgoing } from './broker.ts';
import { endUnsent, type Refusal } from './failed.ts';
import { obstacleOf, type Planned } from './planning.ts';
import { bodyFor } from './properties.ts';
import { detourOf, isTakenInTime, mayHaveExpired } from './timing.ts';
import { noteWait } from './waits.ts';

export interface Dispatched {
  /** The number of letters that the broker has confirmed. */
  sent: number;
  refusals: Refusal[];
  /** These letters have to wait for `obstacle`. */
  left: Planned[];
  obstacle: Hazard | undefined;
}

/** Rejects with `Unavailable` if the connection to the broker was lost. */
export type Dispatch = (backlog: Backlog, letters: readonly Planned[], broker: Broker) => Promise<Dispatched>;

/** If a claim takes longer than this many milliseconds, our lock may have expired, and another consumer may be sending the letters. */
const SLOW_CLAIM = 10_000;
const TOO_SLOW = hazard('wait', 'the database answers too slowly', 'Letters continue once it answers in time');
/** We show that we wait for the broker's confirmations after this many milliseconds. */
const SLOW_CONFIRMATION = 5_000;
const UNCONFIRMED = 'RabbitMQ has not confirmed the last letters yet. Check whether it has a memory or disk alarm';

/** RabbitMQ accepts a TTL of up to ten years, but a header can claim any. In milliseconds. */
const LONGEST_TTL = 3_650 * 24 * 3_600_000;

type Prepared = Planned & Claim & { outgoing: Outgoing };

const dropsAfterOf = ({ plan }: Planned): number =>
  plan.hazards.reduce((shortest, { dropsAfter = Infinity }) => Math.min(shortest, dropsAfter), Infinity);

/** The rules by which we identify a framework's messages can change, and we will apply today's to the next death. */
function outdatedHashesAmong(sends: readonly Prepared[]) {
  return sends.flatMap(({ messageId, letter: { hashes }, outgoing: { changes, properties } }) => {
    const current = contentHashesOf(changes.message, properties.messageId);
    return current.body === hashes.body && current.id === hashes.id ? [] : { messageId, ...current };
  });
}

export function createDispatch(kind: AnyKind, pool: Pool, context: DeskContext): Dispatch {
  const { logger, cutOff } = context;
  const errorHeader = kind.sendsBack?.errorHeader;

  function outgoingOf({ messageId, cycle, origin, letter, plan }: Planned): Outgoing {
    const mark = writeMark(messageId, cycle);
    const message = messageOfLetter(letter);
    const keepsCounters = origin === 'retry';
    return {
      plan,
      properties: propertiesOfLetter(letter),
      body: bodyFor({ message, mark, keepsCounters }),
      changes: { message, mark, cc: plan.route.cc, expiration: letter.death.expiration, errorHeader, keepsCounters },
    };
  }

  async function prepare({ operation, queue }: Backlog, letters: readonly Planned[], { view }: Broker) {
    const deadLetterQueues = letters.flatMap(({ plan }) => plan.deadLetterQueue ?? []);
    const idOf = await findQueueIds(pool, kind.name, deadLetterQueues);
    return letters.map((send): Prepared => {
      const { route, deadLetterQueue } = send.plan;
      const dropsAfter = dropsAfterOf(send);
      return {
        ...send,
        outgoing: outgoingOf(send),
        route,
        deadLetterQueue: deadLetterQueue === undefined ? undefined : idOf(deadLetterQueue),
        canaryDetour: operation?.isCanary ? detourOf(send.letter, queue, view.survey) : undefined,
        dropsAfter: dropsAfter >= SHORT_TTL && dropsAfter <= LONGEST_TTL ? Math.floor(dropsAfter) : undefined,
      };
    });
  }

  /** Repeats a write until it succeeds, because the broker's answer exists nowhere else. Only a shutdown ends that. */
  const record = <T>(write: () => Promise<T>): Promise<T> =>
    retry(write, {
      stop: cutOff,
      onFailure(err, failures) {
        if (failures === 1)
          logger.warn({ err }, "recording RabbitMQ's answer to sent letters failed and will be retried");
      },
    });

  async function publish(backlog: Backlog, letters: readonly Prepared[], broker: Broker): Promise<Answer[]> {
    // Retries have lost their order anyway, and are faster without it.
    const sending = broker.send(
      letters.map(({ outgoing }) => outgoing),
      backlog.operation !== null,
    );
    if (!(await inTime(sending, SLOW_CONFIRMATION)))
      void noteWait(pool, kind, backlog, UNCONFIRMED).catch(() => undefined);
    return sending;
  }

  /** The watcher is too slow for a short TTL. Resolves with those of the letters that may have expired. */
  async function findExpired({ queue }: Backlog, confirmed: readonly Planned[], sentAt: number, broker: Broker) {
    const shortLived = confirmed.filter((send) => dropsAfterOf(send) < SHORT_TTL);
    if (shortLived.length === 0) return [];
    const dropsAt = sentAt + Math.min(...shortLived.map(dropsAfterOf));
    if (await isTakenInTime(queue, dropsAt, broker).catch(() => false)) return [];
    return shortLived.map((send): Refusal => ({
      send,
      why: `${mayHaveExpired(queue)}. ${CHECK_SERVICE}`,
      wasSent: true,
    }));
  }

  return async (backlog, letters, broker) => {
    const { operation } = backlog;
    const result: Dispatched = { sent: 0, refusals: [], left: [], obstacle: undefined };
    const claims = await prepare(backlog, letters, broker);
    await updateHashes(pool, outdatedHashesAmong(claims));
    const claimedAt = performance.now();
    const claimed = await claimSends(pool, { operation: operation?.id, lane: context.lanes.of(kind.name) }, claims);
    const sentAt = performance.now();
    if (sentAt - claimedAt > SLOW_CLAIM) {
      await record(() => withdrawSends(pool, claimed));
      return { ...result, left: claimed, obstacle: TOO_SLOW };
    }

    const answers = await publish(backlog, claimed, broker);
    const [confirmed, declined]: [Planned[], Planned[]] = [[], []];
    let lostConnection: { error: unknown } | undefined;
    for (const [n, answer] of answers.entries()) {
      const send = claimed[n] as Planned;
      if ('error' in answer) lostConnection = answer;
      else if ('isConfirmed' in answer) {
        confirmed.push(send);
        if (answer.warning !== undefined)
          logger.warn(
            { messageId: send.messageId, queue: backlog.queue },
            `a dead letter was sent back, but ${answer.warning}`,
          );
      } else {
        declined.push(send);
        const obstacle = 'waitsFor' in answer ? answer.waitsFor : obstacleOf(send, answer);
        if (obstacle) result.left.push(send);
        else if ('refusal' in answer) result.refusals.push({ send, why: answer.refusal });
        result.obstacle ??= obstacle;
      }
    }

    // These end first, because the watcher would take their absence from the queue for a delivery.
    const expired = await findExpired(backlog, confirmed, sentAt, broker);
    await record(() => endUnsent(pool, kind, { ...context, queue: backlog.queue }, expired));
    await record(() => confirmSends(pool, confirmed, operation?.hasTarget === true));
    await record(() => withdrawSends(pool, declined));
    if (confirmed.length > 0) sendersOf(context.configuration.rabbitmq).add(kind.name);
    reportSent(context, kind, confirmed);
    if (lostConnection) throw lostConnection.error;
    return { ...result, sent: confirmed.length };
  };
}
