// The handler for `deadLettersOf` kinds. Its first step sends another program's dead letter back to that program's queue. If the message is
// not dead-lettered again within a waiting period, the second step marks it as stored.
import type { ConsumerConfiguration } from '../../../consumer/configuration.ts';
import { createRedriveReader, noteHazard, type Redrive } from '../../../db/destination/dead-letters/redrives.ts';
import { noteSending } from '../../../db/destination/dead-letters/sent-back.ts';
import { withBriefLock } from '../../../db/destination/locks.ts';
import { InvalidMessageError, TransientError, Unavailable } from '../../../messages/failure.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';
import { retentionOf } from '../../../messages/retention.ts';
import { type HandlerContext, StepDone } from '../../../messages/steps.ts';
import { describeHazard, type Hazard, obstacleIn } from '../../../rabbitmq/hazards/hazard.ts';
import { SHORT_TTL, standingHazards } from '../../../rabbitmq/hazards/sending.ts';
import { realName } from '../../../rabbitmq/topology.ts';
import { rememberingAll } from '../../../runtime/remembering.ts';
import { resetRetries } from './dramatiq.ts';
import { doubtAbout, type Following, isTakenInTime, mayHaveExpired, timeToFail } from './follow.ts';
import { createGate } from './gate.ts';
import { type KeptLetter, keptLetterOf } from './kept.ts';
import { writeMark } from './letter.ts';
import { type Plan, planReturn } from './route.ts';
import { type Broker, createSender, type Sent } from './sender.ts';
import { resetStamps } from './symfony.ts';

/** We give up on the broker after this fraction of `HANDLER_TIMEOUT` and report an outage. Unlike a handler timeout, that costs no attempt. */
const SHARE_OF_TIMEOUT = 2 / 3;
/** How long a dead letter can be resent, in milliseconds. The kind's `keep.stored` overrides this. */
const DEFAULT_KEEP = 7 * 24 * 3_600_000;
/** A letter that has waited for its queue for this many milliseconds is dead again, so that an operator can decide again. */
const LONGEST_WAIT = 24 * 3_600_000;
/** How often to check whether a service has taken a letter, in milliseconds. The interval grows with the age of the redrive. */
const FOLLOW = { shortest: 2_000, longest: 60_000 };
/** How old the depth of a limited queue may be when we send to it, in milliseconds. */
const FRESH = 5;
/** Only the most recent redrives are remembered. */
const MAX_REDRIVES = 1_000;

/** The result of the first step. */
interface SentTo {
  queue: string;
  following?: Following;
}

export function createSendBack(kind: AnyKind, { rabbitmq, handlerTimeout }: ConsumerConfiguration): AnyKind['handle'] {
  const { name, reads, sendsBack, keep } = kind;
  if (!reads || !sendsBack) throw new TypeError(`kind "${name}" must be created by deadLettersOf`);
  const { watch, errorHeader } = sendsBack;
  const deadLetterQueue = realName(rabbitmq, reads.queue.name);
  const timeout = Math.ceil(handlerTimeout * SHARE_OF_TIMEOUT);
  const sender = createSender(reads.queue, rabbitmq, timeout);
  const hasOwnKeep = keep === 'forever' || keep?.stored !== undefined;
  const keepFor = watch + (hasOwnKeep ? retentionOf(new Map(), kind).stored : DEFAULT_KEEP);
  const gateOf = rememberingAll((_queue: string) => createGate());
  const readRedrive = createRedriveReader();
  const redrives = new Set<string | null>();

  async function begin({ query, messageId }: HandlerContext): Promise<{ redrive: Redrive; broker: Broker }> {
    const redrive = await readRedrive(query, messageId);
    if (redrives.size > MAX_REDRIVES) redrives.clear();
    if (!redrives.has(redrive.id)) sender.forget();
    redrives.add(redrive.id);
    return { redrive, broker: await sender.begin() };
  }

  async function publish(letter: KeptLetter, plan: Plan, broker: Broker, context: HandlerContext): Promise<Sent> {
    const { messageId, query } = context;
    const { route } = plan;
    const { expiration, hashes } = letter.death;
    // Record the send before publishing, because the message can be dead-lettered again before the publisher confirm arrives.
    const cycle = await noteSending(query, { messageId, hashes, route }, keepFor);
    if (cycle === undefined) throw new InvalidMessageError('only a redrive sends a dead letter back');
    const mark = writeMark(messageId, cycle);
    const dropsAfter = dropsAfterIn(plan);
    const dropsAt = performance.now() + dropsAfter;
    const sent = await broker.send({
      ...plan,
      rawProperties: Buffer.from(letter.rawProperties, 'base64'),
      body: resetStamps(resetRetries(Buffer.from(letter.bytes, 'base64')), mark),
      changes: { mark, cc: route.cc, expiration, errorHeader },
    });
    if ('refusal' in sent || 'waitsFor' in sent || dropsAfter >= SHORT_TTL) return sent;
    if (await isTakenInTime(route.queue, dropsAt, broker)) return sent;
    throw new TransientError(describeHazard(mayHaveExpired(route.queue)));
  }

  async function send(letter: KeptLetter, context: HandlerContext): Promise<StepDone> {
    const { query, log } = context;
    const { redrive, broker } = await begin(context);
    const plan = await planReturn(letter, { ...sendsBack, watch, deadLetterQueue, isCanary: redrive.isCanary }, broker);
    if ('refusal' in plan) throw notSent(plan.refusal);
    if (redrive.isCanceled && obstacleIn(plan.hazards)) throw notSent('its redrive was canceled');
    const { queue } = plan.route;
    const readDepth = async (since = performance.now() - FRESH) => {
      const depth = await broker.depthOf(queue, since);
      return typeof depth === 'object' ? depth : undefined;
    };
    const tight = plan.hazards.find(({ isTight }) => isTight);
    const sent = await gateOf(queue).pass(plan.hazards, readDepth, async (): Promise<Sent> => {
      if (!tight) return publish(letter, plan, broker, context);
      // The gate only counts the letters of this process, and those of two processes could fill such a queue.
      const inTurn = async () =>
        standingHazards([tight], await readDepth(performance.now())).length > 0
          ? undefined
          : publish(letter, plan, broker, context);
      return (await withBriefLock(query, `sending to ${name} ${queue}`, timeout, inTurn)) ?? { waitsFor: tight };
    });
    if ('refusal' in sent) throw notSent(sent.refusal);
    await noteHazard(query, redrive, queue, 'waitsFor' in sent ? describeHazard(sent.waitsFor) : undefined);
    if ('waitsFor' in sent) throw holdOrGiveUp(queue, sent.waitsFor, redrive);
    if (sent.warning !== undefined) log.warn({ queue }, `a dead letter was sent back, but ${sent.warning}`);

    const dropsAfter = dropsAfterIn(plan);
    const mayExpire = dropsAfter >= SHORT_TTL && dropsAfter < Infinity;
    if (!redrive.isCanary && !mayExpire) return new StepDone('send', { queue }, watch);
    const { survey } = broker.view;
    const following: Following = {
      ahead: Math.max(0, Math.min(Number.MAX_SAFE_INTEGER, (await readDepth().catch(() => undefined))?.ready ?? 0) - 1),
      finished: survey?.queues.get(queue)?.statistics?.finished,
      dropsAt: mayExpire ? Date.now() + dropsAfter : undefined,
    };
    const delay = redrive.isCanary ? Math.max(watch, timeToFail(letter, queue, survey)) : watch;
    return new StepDone('send', { queue, following }, Math.min(delay, mayExpire ? dropsAfter / 2 : Infinity));
  }

  async function follow(letter: KeptLetter, queue: string, following: Following, context: HandlerContext) {
    const { redrive, broker } = await begin(context);
    if (!redrive.isCanary && following.dropsAt === undefined) return {};
    const doubt = await doubtAbout(
      following,
      { queue, deadLetterQueue: redrive.isCanary ? deadLetterQueue : undefined },
      broker,
    );
    if (doubt?.verdict === 'refuse') throw new TransientError(describeHazard(doubt));
    await noteHazard(context.query, redrive, queue, doubt && describeHazard(doubt));
    if (doubt) {
      const delay = Math.min(FOLLOW.longest, Math.max(FOLLOW.shortest, redrive.age / 10));
      return new StepDone('send', { queue, following: { ...following, isLate: true } }, delay);
    }
    if (!following.isLate && following.dropsAt === undefined) return {};
    const delay = redrive.isCanary ? Math.max(watch, timeToFail(letter, queue, broker.view.survey)) : watch;
    return new StepDone('send', { queue }, delay);
  }

  return async (message, context: HandlerContext) => {
    const letter = keptLetterOf(message);
    const sent = context.results.send as SentTo | undefined;
    if (letter && !sent) return send(letter, context);
    return letter && sent?.following ? follow(letter, sent.queue, sent.following, context) : {};
  };
}

const dropsAfterIn = ({ hazards }: Plan): number => Math.min(...hazards.map(({ dropsAfter = Infinity }) => dropsAfter));

const notSent = (why: string) => new TransientError(`it was not sent back: ${why}`);

/** The letters of a queue form a group, so they all wait while one of them probes the queue. */
const holdOrGiveUp = (queue: string, obstacle: Hazard, { age }: Redrive): Error =>
  age < LONGEST_WAIT
    ? new Unavailable(`queue ${queue}`, { scope: 'group' })
    : notSent(`it has waited for a day, because ${describeHazard(obstacle)}`);
