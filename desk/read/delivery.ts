// Turns a delivery from a dead-letter queue into the letter that we store, and decides what its death leads to.
import { randomUUID } from 'node:crypto';
import type { Message } from 'amqplib';
import type { Pool } from '../../db/pool.ts';
import { timeOrderedId } from '../../messages/body.ts';
import { type Failure, LONGEST_STACK, storableError } from '../../messages/failure.ts';
import { foreignDeathOf } from '../../messages/foreign-death.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { policyOf, type RetryPolicy } from '../../messages/retries.ts';
import { retriesIn } from '../../messages/retry-rules.ts';
import { describeDelivery } from '../../rabbitmq/foreign/headers.ts';
import { rawPropertiesOf } from '../../rabbitmq/raw-properties.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { maskOfLetter } from '../fields/mask.ts';
import { titleOfLetter } from '../fields/title.ts';
import { firstAnswer, frameworksOf } from '../frameworks/all.ts';
import { messageOf, messageOfLetter, withMessageInside } from '../frameworks/message.ts';
import type { PlaceOfDeath, StoredLetter } from '../letter.ts';
import type { DeathToStore } from '../store/arrivals.ts';
import { UNRECORDED } from '../store/origins.ts';
import type { Books } from './bookkeeping.ts';
import { type Death, deathOf } from './death.ts';
import { hashesOf, identityOf, readMark } from './identity.ts';
import type { Seen } from './recognize.ts';
import { type Decision, decideRetry, type Past } from './retry.ts';

export interface LetterStoreOptions {
  kind: AnyKind;
  source: string;
  /** The broker's name for the dead-letter queue. */
  queueName: string;
  /** The ID of its virtual host. */
  virtualHost?: string | undefined;
  /** The name of that virtual host. An import does not need it. */
  virtualHostName?: string;
  /** The latest survey of that virtual host, if there is one. */
  survey?: Survey | undefined;
  pool: Pool;
  /** Repeats a step until it succeeds. Rejects on shutdown. */
  retry: <T>(step: () => Promise<T>) => Promise<T>;
  books?: Books | undefined;
  /** Throws if the broker has requeued the deliveries. */
  beforeCommit?: (() => void) | undefined;
  /** The default retries. An import has none. */
  policy?: RetryPolicy;
}

export interface ReadLetter extends Pick<Seen, 'hashes' | 'mark' | 'hasOwnId' | 'isFirstDelivery'> {
  delivery: Message;
  letter: StoredLetter;
  death: Death;
  /** If its framework rejects every failed attempt, this says how many came before this one. */
  retries: number | undefined;
}

function placeOf({ queue, inferredQueue, basis, exchange, routingKey, cc, expiration }: Death): PlaceOfDeath {
  return { queue, inferredQueue, basis, exchange, routingKey, cc: cc?.length ? cc : undefined, expiration };
}

export function readDelivery(delivery: Message, options: LetterStoreOptions): ReadLetter {
  const { kind, survey, queueName, virtualHost = UNRECORDED } = options;
  const { shown } = describeDelivery(delivery, queueName);
  const message = messageOf(shown, delivery.content);
  const death = deathOf(message, { errorHeader: kind.sendsBack?.errorHeader, survey, virtualHost: kind.virtualHost });
  const hashes = hashesOf(delivery, message);
  const letter: StoredLetter = {
    // Separate messages can be identical, so the ID cannot be derived from the delivery.
    messageId: timeOrderedId(Date.now(), randomUUID()),
    queue: queueName,
    exchange: shown.exchange,
    routingKey: shown.routingKey,
    headers: shown.headers,
    properties: shown.properties,
    body: delivery.content,
    rawProperties: rawPropertiesOf(delivery),
    virtualHost,
    death: placeOf(death),
    hashes,
  };
  return {
    delivery,
    letter: withMessageInside(letter, message),
    isFirstDelivery: !delivery.fields.redelivered,
    retries: firstAnswer(frameworksOf(message), (framework) => framework.retriesOf?.(message)),
    hashes,
    death,
    mark: readMark(message.headers),
    hasOwnId: identityOf(message).id !== undefined,
  };
}

/** Returns the delivery as the letter with this ID, which we have seen before. `death` can add what we remember of its route. */
export function asKnownLetter(read: ReadLetter, messageId: string, death = read.death): ReadLetter {
  const letter = { ...read.letter, messageId, death: placeOf(death) };
  return { ...read, death, letter: withMessageInside(letter, messageOfLetter(read.letter)) };
}

/** Returns undefined in an import, and if the letters of this queue get no retries. */
export function policyFor({ queue, inferredQueue }: Death, options: LetterStoreOptions): RetryPolicy | undefined {
  const { kind, policy, queueName, virtualHostName = '' } = options;
  const retries = retriesIn(kind.sendsBack?.retries, {
    name: queue ?? inferredQueue ?? queueName,
    virtualHost: virtualHostName,
  });
  return policy && retries && policyOf(retries, policy);
}

function decide(death: Death, past: Past, options: LetterStoreOptions): Decision {
  const isCopied = death.last === 'copied';
  if (!options.kind.sendsBack?.retries) return { why: isCopied ? 'framework_has_copy' : undefined };
  const policy = policyFor(death, options);
  const isExempt = options.policy !== undefined && policy === undefined && !isCopied;
  return isExempt ? { why: 'exempt' } : decideRetry(death, past, policy, Date.now());
}

/** Masks the texts of a death, and decides whether it leads to a retry. */
export function deathToStore({ letter, death }: ReadLetter, past: Past, options: LetterStoreOptions): DeathToStore {
  const { kind, queueName } = options;
  const { retry, why } = decide(death, past, options);
  const mask = maskOfLetter(kind, letter);
  const masked = mask ?? String;
  const error: Failure = {
    kind: 'transient',
    message: storableError(masked(death.message)) || 'an error without a message',
    ...(death.stack !== undefined && { stack: storableError(masked(death.stack), LONGEST_STACK) }),
  };
  const queue = masked(death.queue ?? death.inferredQueue ?? queueName);
  return {
    letter,
    error,
    foreign: { ...foreignDeathOf(queue, death.how, kind), notRetried: why },
    title: titleOfLetter(kind, letter, mask),
    diedAt: death.diedAt,
    retry,
  };
}
