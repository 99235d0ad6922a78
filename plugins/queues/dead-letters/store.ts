// Stores each delivery from a dead-letter queue, either as a new dead letter or as another failure of a redriven message.
import type { Message } from 'amqplib';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import {
  type LetterHashes,
  type NextDeath,
  readSentLetters,
  settleDeaths,
} from '../../../db/destination/dead-letters/sent-back.ts';
import { type ReceivedMessage, receivedMessageOf, type Incoming } from '../../../messages/incoming.ts';
import { namesOf } from '../../../messages/message-kind.ts';
import { type KeptMessage, messageAfter } from '../../../messages/message.ts';
import { recordLastAttempts } from '../../../messages/record.ts';
import { recordInQueue } from '../../../rabbitmq/attempt-records.ts';
import { rawPropertiesOf } from '../../../rabbitmq/raw-properties.ts';
import { incomingOf, receiveAll, type Stored, type StoreOptions } from '../store.ts';
import { type Death, deathOf, routeAfter } from './death.ts';
import type { KeptLetter } from './kept.ts';
import { deadOf, hashesOf, readMark } from './letter.ts';
import { type Candidate, recognize, type Seen } from './recognize.ts';

/** A delivery, with the message to store if it turns out to be a new dead letter. */
interface Letter extends Omit<Seen, 'isStored'> {
  delivery: Message;
  incoming: Incoming;
  received: ReceivedMessage;
  death: Death;
}

type Sent = Candidate & { row: KeptMessage };

export async function storeLetters(
  deliveries: readonly Message[],
  options: StoreOptions,
): Promise<Stored & { received: number; deadAgain: number }> {
  const letters = deliveries.map((delivery) => letterOf(delivery, options));
  const toStore: ReceivedMessage[] = [];
  // Loop until every dead letter is classified. One needs another pass if another process or another delivery in this batch changed its message row.
  for (let open = letters; open.length > 0;) {
    const round = await options.retry(() => classify(open, options));
    toStore.push(...round.toStore);
    open = round.open;
  }
  const receipts = await receiveAll(toStore, options);
  return {
    due: [],
    isRepeatable: letters.every(({ hashes }) => hashes.id !== undefined),
    received: receipts.filter(({ status }) => status === 'new').length,
    deadAgain: letters.length - toStore.length,
  };
}

function letterOf(delivery: Message, options: StoreOptions): Letter {
  const incoming = incomingOf(delivery, options.kind, options);
  const headers = incoming.metadata.headers ?? {};
  const death = deathOf(headers, {
    deadLetterQueue: options.queueName,
    body: delivery.content,
    errorHeader: options.kind.sendsBack?.errorHeader,
  });
  const hashes = hashesOf(delivery);
  // The key is a hash of the whole delivery, because different dead letters can share a message ID. Deliveries without an ID get no key,
  // because two identical deliveries may be separate messages.
  const key = hashes.id === undefined ? undefined : hashes.death;
  const received = receivedMessageOf({ ...deadIncoming(delivery, incoming, death, hashes), key });
  return { delivery, incoming, received, hashes, death, mark: readMark(headers) };
}

function deadIncoming(delivery: Message, incoming: Incoming, death: Death, hashes: LetterHashes): Incoming {
  const { queue, basis, exchange, routingKey, cc, expiration } = death;
  const metadata: Omit<KeptLetter, 'bytes'> = {
    ...incoming.metadata,
    death: { queue, basis, exchange, routingKey, cc, expiration, hashes },
    rawProperties: rawPropertiesOf(delivery).toString('base64'),
  };
  // The data is only used for display at the desk, so a non-JSON body is not an error.
  const payload = 'error' in incoming.payload ? { data: undefined } : incoming.payload;
  return { ...incoming, metadata, payload, keepsBytes: true, redelivered: false, dead: deadOf(death) };
}

/**
 * Marks redriven messages that failed again as dead. In the result, `toStore` has the new dead letters and duplicates. `open` has the
 * deliveries that must be classified again.
 */
async function classify(
  letters: readonly Letter[],
  options: StoreOptions,
): Promise<{ toStore: ReceivedMessage[]; open: Letter[] }> {
  const { kind, kinds, pool, publish, attemptLogTtl } = options;
  const marked = letters.flatMap(({ mark }) => mark?.messageId ?? []);
  const alike = letters.flatMap(({ mark, hashes }) => (mark || hashes.id === undefined ? [] : hashes));
  const sent = marked.length + alike.length > 0 ? await readSentLetters(pool, namesOf(kind), marked, alike) : [];
  if (sent.length === 0) return { toStore: letters.map(({ received }) => received), open: [] };

  const rows = await readMessages(
    pool,
    [...sent, ...letters.map(({ received }) => received)].map(({ messageId }) => messageId),
  );
  const candidates = sent.flatMap((one): Sent | [] => {
    const row = rows.get(one.messageId);
    return row ? { ...one, row } : [];
  });
  const toStore: ReceivedMessage[] = [];
  const open: Letter[] = [];
  const deaths = new Map<string, NextDeath & { letter: Letter }>();
  const unrecorded: KeptMessage[] = [];
  for (const letter of letters) {
    const verdict = recognize({ ...letter, isStored: rows.has(letter.received.messageId) }, candidates);
    if (!verdict) {
      toStore.push(letter.received);
      continue;
    }
    const { messageId, row } = verdict.letter;
    // Record the last attempt before the new failure overwrites it. Do this for duplicates too, since the previous process may have crashed
    // before recording the failure.
    if (!row.isErased) unrecorded.push(row);
    if (verdict.is === 'duplicate' || row.isErased) toStore.push({ ...letter.received, messageId, formerIds: [] });
    else if (deaths.has(messageId)) open.push(letter);
    else deaths.set(messageId, { ...nextDeathOf(letter, verdict.letter), letter });
  }

  const recording = { kinds, maxAttemptsOf: () => 1, record: recordInQueue(publish, attemptLogTtl) };
  await recordLastAttempts(unrecorded, recording);
  const settled = new Set(deaths.size > 0 ? await settleDeaths(pool, [...deaths.values()]) : []);
  const dead: KeptMessage[] = [];
  for (const [messageId, { letter, before, arrived, dead: outcome }] of deaths) {
    const message = { ...before, body: arrived.body, asciiBody: undefined, content: undefined };
    const attempt = { message, endedAt: new Date(), durationMs: undefined };
    if (settled.has(messageId)) dead.push(messageAfter({ ...attempt, outcome: { state: 'dead', ...outcome } }));
    else open.push(letter);
  }
  await recordLastAttempts(dead, recording);
  return { toStore, open };
}

function nextDeathOf({ delivery, incoming, hashes, death: found }: Letter, { row, route: sent }: Sent): NextDeath {
  const { messageId: id, source } = row;
  const route = routeAfter(sent, found);
  const { message, stack, expiration, hasTime, diedAt } = found;
  const death = { message, stack, expiration, hasTime, diedAt, ...route };
  const arrived = receivedMessageOf({ ...deadIncoming(delivery, incoming, death, hashes), id, source });
  const dead = arrived.dead ?? { ...deadOf(death), title: undefined };
  return { before: row, arrived, dead, hashes, route };
}
