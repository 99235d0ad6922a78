// The handler for `deadLettersOf` kinds. Its first step sends another program's dead letter back to that program's queue. If the message is
// not dead-lettered again within a waiting period, the second step marks it as stored.
import type { ConsumerConfiguration } from '../../../../consumer/configuration.ts';
import { type Origin, ORIGIN_OF_KIND } from '../../../../db/destination/dead-letters/origins.ts';
import {
  NO_REDRIVE,
  noteHazard,
  readRedrives,
  type Redrive,
} from '../../../../db/destination/dead-letters/redrives.ts';
import { readLookalikes } from '../../../../db/destination/dead-letters/retried.ts';
import { noteSending, type Sending, withdrawNote } from '../../../../db/destination/dead-letters/sent-back.ts';
import { withBriefLock } from '../../../../db/destination/locks.ts';
import { InvalidMessageError, TransientError, Unavailable } from '../../../../messages/failure.ts';
import { type AnyKind, type Kinds, namesOf } from '../../../../messages/message-kind.ts';
import { retentionOf } from '../../../../messages/retention.ts';
import { type HandlerContext, type Query, StepDone } from '../../../../messages/steps.ts';
import { describeHazard, type Hazard, hazard, obstacleIn } from '../../../../rabbitmq/hazards/hazard.ts';
import { twoRetriers } from '../../../../rabbitmq/hazards/retries.ts';
import { SHORT_TTL, standingHazards } from '../../../../rabbitmq/hazards/sending.ts';
import { realName } from '../../../../rabbitmq/topology.ts';
import { rememberingAll } from '../../../../runtime/remembering.ts';
import { surveyorOf } from '../../inspect.ts';
import { deadLetterQueueOf, hashOfQueue, queuesOf } from '../../queue.ts';
import { createBreaker } from './brake.ts';
import { resetRetries } from '../frameworks/dramatiq.ts';
import { doubtAbout, type Following, isTakenInTime, mayHaveExpired, timeToFail } from './follow.ts';
import { createGate } from './gate.ts';
import { gathering } from './gather.ts';
import { type KeptLetter, keptLetterOf } from '../kept.ts';
import { writeMark } from '../letter.ts';
import { belongsTo, fromElsewhere } from '../origin.ts';
import { type Plan, planReturn } from './route.ts';
import { type Broker, createSender, type Sent } from './broker.ts';
import { resetStamps } from '../frameworks/symfony.ts';
import type { Refused } from './target.ts';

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

export function createSendBack(kind: AnyKind, configuration: ConsumerConfiguration, kinds: Kinds): AnyKind['handle'] {
  const { rabbitmq, handlerTimeout } = configuration;
  const { name, sendsBack, keep } = kind;
  const all = queuesOf(kinds);
  const reads = all.find((one) => one.kind.name === name);
  if (!reads || !sendsBack) throw new TypeError(`kind "${name}" must be created by deadLettersOf`);
  const { watch, errorHeader } = sendsBack;
  const { queue: own, retriesOf } = reads;
  const readFrom = (letter: KeptLetter) => deadLetterQueueOf(own, rabbitmq, letter.queue);
  const timeout = Math.ceil(handlerTimeout * SHARE_OF_TIMEOUT);
  const sender = createSender(own, rabbitmq, surveyorOf(rabbitmq, own, rabbitmq), timeout);
  const hasOwnKeep = keep === 'forever' || keep?.stored !== undefined;
  const keepFor = watch + (hasOwnKeep ? retentionOf(new Map(), kind).stored : DEFAULT_KEEP);
  const gateOf = rememberingAll((_queue: string) => createGate());
  const hashOf = rememberingAll((queue: string) => hashOfQueue(own, queue));
  const mayRetry = createBreaker(watch);
  const readRedrive = gathering(readRedrives);
  const readAlike = gathering(readLookalikes);
  const readOrigin = gathering((query) => query<Origin>(ORIGIN_OF_KIND, [namesOf(kind)]));
  const note = gathering((query, sends: readonly Sending[]) => noteSending(query, sends, keepFor));
  const redrives = new Set<string | null>();
  const rivals = all.filter((one) => one !== reads && one.queue.url === own.url && one.kind.sendsBack?.retries);

  async function begin({ query, messageId }: HandlerContext, retry?: KeptLetter['retry']) {
    const found = retry ? undefined : await readRedrive(query, messageId);
    const age = Date.now() - (retry?.dueAt ?? Date.now());
    const redrive: Redrive = found?.rows.find((row) => row.messageId === messageId) ?? { ...NO_REDRIVE, age };
    if (redrives.size > MAX_REDRIVES) redrives.clear();
    if (!redrives.has(redrive.id)) sender.forget();
    redrives.add(redrive.id);
    return { redrive, broker: await sender.begin() };
  }

  /** The reader of this kind reports a wrong virtual host. Its letters wait, because another consumer may have the right one. */
  async function requireOrigin(letter: KeptLetter, broker: Broker, query: Query): Promise<void> {
    const [origin] = (await readOrigin(query, undefined)).rows;
    if (!origin || !(await broker.isAt(origin.host)))
      throw new Unavailable(`the virtual host of the letters of ${name}`);
    if (!belongsTo(letter, origin)) throw notSent(fromElsewhere(name));
  }

  /** Two of our kinds can get the same death if there is no survey, or until their readers have seen the next one. */
  async function findRival(letter: KeptLetter, queue: string, query: Query): Promise<Hazard | undefined> {
    if (rivals.length === 0) return undefined;
    const { nth, rows } = await readAlike(query, { ...letter.death.hashes, id: undefined, queueHash: hashOf(queue) });
    const rival = rivals.find((one) => rows.some((row) => row.nth === nth && row.kind === one.kind.name));
    return rival && twoRetriers(queue, [readFrom(letter), realName(rabbitmq, rival.queue.name)]);
  }

  async function publish(letter: KeptLetter, plan: Plan, broker: Broker, context: HandlerContext): Promise<Sent> {
    const { messageId, attempt, query } = context;
    const { route } = plan;
    const { retry } = letter;
    const { expiration, hashes } = letter.death;
    const queueHash = sendsBack?.retries || retry ? hashOf(route.queue) : undefined;
    // Record the send before publishing, because the message can be dead-lettered again before the publisher confirm arrives.
    const noted = await note(query, { messageId, hashes, route, queueHash, attempt, retry: retry?.cycle });
    const cycle = noted.rows.find((row) => row.messageId === messageId)?.cycle;
    if (cycle === undefined) throw new InvalidMessageError('only a redrive sends a dead letter back');
    const mark = writeMark(messageId, cycle);
    const dropsAfter = dropsAfterIn(plan);
    const dropsAt = performance.now() + dropsAfter;
    const bytes = Buffer.from(letter.bytes, 'base64');
    const sent = await broker.send({
      ...plan,
      rawProperties: Buffer.from(letter.rawProperties, 'base64'),
      body: retry ? bytes : resetStamps(resetRetries(bytes), mark),
      changes: { mark, cc: route.cc, expiration, errorHeader, keepsCounters: retry !== undefined },
    });
    if ('refusal' in sent || 'waitsFor' in sent) {
      await withdrawNote(query, messageId, cycle);
      return sent;
    }
    if (dropsAfter >= SHORT_TTL || (await isTakenInTime(route.queue, dropsAt, broker))) return sent;
    throw new TransientError(describeHazard(mayHaveExpired(route.queue)));
  }

  async function send(letter: KeptLetter, context: HandlerContext): Promise<StepDone> {
    const { query, log } = context;
    const { retry } = letter;
    const { redrive, broker } = await begin(context, retry);
    await requireOrigin(letter, broker, query);
    const refuse = ({ refusal, isMissing }: Refused) =>
      retry && isMissing
        ? holdOrGiveUp(letter.death.queue ?? '', hazard('wait', refusal, 'Start its service'), redrive)
        : notSent(refusal);
    const deadLetterQueue = readFrom(letter);
    const options = { ...sendsBack, watch, deadLetterQueue, isCanary: redrive.isCanary, retriesOf: retry && retriesOf };
    const plan = await planReturn(letter, options, broker);
    if ('refusal' in plan) throw refuse(plan);
    if (redrive.isCanceled && obstacleIn(plan.hazards)) throw notSent('its redrive was canceled');
    const { queue } = plan.route;
    const rival = retry && (await findRival(letter, queue, query));
    if (rival) throw notSent(describeHazard(rival));
    const isLimited = redrive.isCanary || plan.hazards.some(({ room }) => room !== undefined);
    const readDepth = async (since = isLimited ? performance.now() - FRESH : undefined) => {
      const depth = await broker.depthOf(queue, since);
      return typeof depth === 'object' ? depth : undefined;
    };
    const tight = plan.hazards.find(({ isTight }) => isTight);
    const sent = await gateOf(queue).pass(plan.hazards, readDepth, async (): Promise<Sent> => {
      if (retry && !(await mayRetry(query, hashOf(queue))))
        throw new Unavailable(`the service of queue ${queue}`, { scope: 'group' });
      if (!tight) return publish(letter, plan, broker, context);
      // The gate only counts the letters of this process, and those of two processes could fill such a queue.
      const inTurn = async () =>
        standingHazards([tight], await readDepth(performance.now())).length > 0
          ? undefined
          : publish(letter, plan, broker, context);
      return (await withBriefLock(query, `sending to ${name} ${queue}`, timeout, inTurn)) ?? { waitsFor: tight };
    });
    if ('refusal' in sent) throw refuse(sent);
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
      { queue, deadLetterQueue: redrive.isCanary ? readFrom(letter) : undefined },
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
    // The death before a retry is the first attempt of its cycle. A redrive has none, even if its letter was once meant to be retried.
    if (letter && !sent) return send(context.attempt > 1 ? letter : { ...letter, retry: undefined }, context);
    return letter && sent?.following ? follow(letter, sent.queue, sent.following, context) : {};
  };
}

const dropsAfterIn = ({ hazards }: Plan): number => Math.min(...hazards.map(({ dropsAfter = Infinity }) => dropsAfter));

const notSent = (why: string) => new TransientError(`it was not sent back: ${why}`);

/** The letters of a queue form a group, so they all wait while one of them probes the queue. */
const holdOrGiveUp = (queue: string, obstacle: Hazard, { age }: Redrive): Error =>
  age < LONGEST_WAIT
    ? new Unavailable(`queue ${queue} (${describeHazard(obstacle)})`, { scope: 'group' })
    : notSent(`it has waited for a day, because ${describeHazard(obstacle)}`);
