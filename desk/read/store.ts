// Stores each delivery from a dead-letter queue, either as a new dead letter or as another failure of a redriven message.
import type { Message } from 'amqplib';
import { noteAttempts } from '../store/attempts.ts';
import { type Lookalike, readLookalikes } from '../store/retried.ts';
import { type NextDeath, noteFirstDeaths, readKnownLetters, settleDeaths } from '../store/sent-back.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import type { BeforeCommit, Receipt } from '../../db/destination/messages/receive.ts';
import { queryOf } from '../../db/pool.ts';
import { hashOf } from '../../messages/body.ts';
import type { ReceivedMessage } from '../../messages/incoming.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { type KeptMessage, messageAfter } from '../../messages/message.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { receiveAll, type Stored, type StoreOptions } from '../../plugins/queues/store.ts';
import { routeAfter } from './death.ts';
import { type Letter, letterOf, policyFor, queueHashOf, rowOf } from './delivery.ts';
import { deadOf } from './identity.ts';
import { type Candidate, recognize } from './recognize.ts';
import { takeBackReturned } from './returned.ts';
import { type Past, whyNoRetry } from './retry.ts';

type Sent = Candidate & { row: KeptMessage };

/** A letter that we have not recognized. `marked` is the letter that its header names, if that went to the same queue. */
type Unknown = Letter & { marked?: Sent | undefined };

const isCopied = ({ death }: Letter): boolean => death.last === 'copied';

export async function storeLetters(
  deliveries: readonly Message[],
  options: StoreOptions,
): Promise<Stored & { received: number; deadAgain: number }> {
  const letters = await identify(deliveries, options);
  const unknown: Unknown[] = [];
  const duplicates: ReceivedMessage[] = [];
  const { others, retried } = await options.retry(() => takeBackReturned(letters, options));
  // A framework's own copy goes on, so such a rejection is not the next death of a letter that we have sent.
  unknown.push(...others.filter(isCopied));
  // Loop until every dead letter is classified. One needs another pass if another process or another delivery in this batch changed its message row.
  for (let open = others.filter((letter) => !isCopied(letter)); open.length > 0;) {
    const round = await options.retry(() => classify(open, options));
    unknown.push(...round.unknown);
    duplicates.push(...round.duplicates);
    retried.push(...round.retried);
    open = round.open;
  }
  const { rows, beforeCommit } = await newRowsOf(unknown, options);
  const receipts = await receiveWithCheckpoint(
    [...rows, ...duplicates],
    withAttemptsNoted(unknown, options, beforeCommit),
    options,
  );
  retried.push(...rows.flatMap(({ retry, messageId }) => (retry ? messageId : [])));
  return {
    // One wake-up makes the lane set its timer for all of them.
    due: retried.slice(-1),
    isRepeatable: letters.every(getsReceipt),
    received: receipts.filter(({ status }) => status === 'new').length,
    deadAgain: letters.length - receipts.length,
  };
}

/** The checkpoint commits with the letters, so a database that has lost them also lacks it. */
async function receiveWithCheckpoint(
  rows: readonly ReceivedMessage[],
  next: BeforeCommit | undefined,
  options: StoreOptions,
): Promise<Receipt[]> {
  const progress = options.books?.progress;
  const deadLetterQueue = shownName(options.queueName, options.kind);
  if (rows.length === 0) {
    if (progress) await options.retry(() => progress.advance([deadLetterQueue]));
    return [];
  }
  const queues = [deadLetterQueue, ...rows.flatMap(({ dead }) => dead?.foreign?.queue ?? [])];
  let remember: (() => void) | undefined;
  const beforeCommit: BeforeCommit = async (client, inserted) => {
    remember = await progress?.checkpoint(client, queues);
    await next?.(client, inserted);
  };
  const receipts = await receiveAll(rows, { ...options, beforeCommit });
  remember?.();
  return receipts;
}

/** Identical deliveries are common without a message ID, or if several services may have parked them. We would rather store those twice. */
const getsReceipt = ({ hashes, death }: Letter): boolean => hashes.id !== undefined && !death.isAmbiguous;

/** Gives each redelivery that has a receipt its earlier ID. Without one, this is its first delivery to us, whatever RabbitMQ says. */
async function identify(deliveries: readonly Message[], options: StoreOptions): Promise<Letter[]> {
  const { books, source } = options;
  const letters = deliveries.map((delivery) => letterOf(delivery, options));
  const entries = letters
    .filter(getsReceipt)
    .map(({ incoming, hashes, delivery }) => ({
      messageId: incoming.id,
      hash: hashes.death,
      isRedelivered: delivery.fields.redelivered,
    }));
  if (!books || entries.length === 0) return letters;
  const earlierIds = await options.retry(books.receipts.prepare(source, entries));
  return letters.map((letter) => {
    if (!getsReceipt(letter)) return letter;
    const id = earlierIds.get(letter.incoming.id);
    return id ? { ...letter, incoming: { ...letter.incoming, id } } : { ...letter, isFirstDelivery: true };
  });
}

/** If a framework rejects every attempt, the letter of the next one replaces the letter of the last. */
function withAttemptsNoted(
  letters: readonly Letter[],
  { virtualHost }: StoreOptions,
  next: BeforeCommit | undefined,
): BeforeCommit | undefined {
  const attempts = letters.flatMap(({ incoming, hashes, death, retries }) => {
    if (retries === undefined) return [];
    const identity = [virtualHost, death.queue ?? death.inferredQueue, incoming.metadata.headers?.type, hashes.body];
    return { messageId: incoming.id, messageHash: hashOf(JSON.stringify(identity)), retries };
  });
  if (attempts.length === 0) return next;
  return async (client, inserted) => {
    const ids = new Set(inserted);
    await noteAttempts(
      client,
      attempts.filter(({ messageId }) => ids.has(messageId)),
    );
    await next?.(client, inserted);
  };
}

/**
 * A letter that we do not recognize may still be a retry that its service has published again. So it inherits the deaths of the letter in
 * its header, or else of a recent send with its body or its ID. A wrong guess costs retries, but hides no letter.
 */
async function newRowsOf(letters: readonly Unknown[], options: StoreOptions) {
  const { kind, pool } = options;
  const candidates = letters.filter(
    ({ death }) => whyNoRetry(death, policyFor(death, options), Date.now()) === undefined,
  );
  if (candidates.length === 0)
    return { rows: letters.map((letter) => rowOf(letter, { deaths: 0 }, options)), beforeCommit: options.beforeCommit };

  const sought = candidates.map(({ hashes: { id, body }, hasOwnId, death }) => ({
    id,
    // Different tasks can have the same body.
    body: hasOwnId ? undefined : body,
    queueHash: queueHashOf(kind, death.queue ?? death.inferredQueue),
  }));
  const found = await options.retry(() => readLookalikes(queryOf(pool), sought));
  const lookalikes = new Map(candidates.map((letter): [Unknown | undefined, Lookalike[]] => [letter, []]));
  for (const one of found) if (namesOf(kind).includes(one.kind)) lookalikes.get(candidates[one.nth])?.push(one);
  const ancestors: string[] = [];
  const identities = new Set<string>();
  function pastOf(letter: Unknown): Past {
    const { marked, mark, hashes, delivery } = letter;
    const alike = lookalikes.get(letter) ?? [];
    const identity = JSON.stringify([hashes.id, hashes.body, letter.death.queue]);
    const isTwin = identities.has(identity) || alike.some(({ hasTwin }) => hasTwin);
    identities.add(identity);
    const isCopy = hashes.id !== undefined && isTwin;
    const isIndistinct = hashes.id === undefined && delivery.fields.redelivered && alike.length > 0;
    const ancestor = marked && mark ? { ...marked, cycle: mark.cycle } : alike.find(({ isOut }) => isOut);
    if (ancestor) ancestors.push(ancestor.messageId);
    return {
      deaths: ancestor?.cycle ?? 0,
      isOfOperator: ancestor?.isOfOperator,
      isInherited: !!ancestor,
      isCopy,
      isIndistinct,
    };
  }
  const built = letters.map((letter) => ({ ...letter, row: rowOf(letter, pastOf(letter), options) }));
  const beforeCommit: BeforeCommit = async (client, inserted) => {
    const ids = new Set(inserted);
    const waiting = built.flatMap(
      ({ row: { messageId, retry }, hashes, death: { inferredQueue = '', queue = inferredQueue } }) =>
        retry && ids.has(messageId) ? { messageId, hashes, route: { queue }, queueHash: queueHashOf(kind, queue) } : [],
    );
    await noteFirstDeaths(client, waiting, ancestors);
    options.beforeCommit?.();
  };
  return { rows: built.map(({ row }) => row), beforeCommit };
}

interface Round {
  unknown: Unknown[];
  duplicates: ReceivedMessage[];
  /** The deliveries that must be classified again. */
  open: Letter[];
  /** The IDs of the letters that wait for another retry. */
  retried: string[];
}

/** Settles the deaths of letters that we have sent back, and sorts out the other deliveries. */
async function classify(letters: readonly Letter[], options: StoreOptions): Promise<Round> {
  const { kind, kinds, pool, record } = options;
  const round: Round = { unknown: [], duplicates: [], open: [], retried: [] };
  const marked = letters.flatMap(({ mark }) => mark?.messageId ?? []);
  const alike = letters.flatMap(({ mark, hashes }) => (mark || hashes.id === undefined ? [] : hashes));
  const parked = letters.flatMap(({ mark, hashes, death }) => (!mark && death.isParked ? hashes : []));
  if (marked.length + alike.length + parked.length === 0) return { ...round, unknown: [...letters] };
  const sent = await readKnownLetters(pool, namesOf(kind), { marked, alike, parked });
  if (sent.length === 0) return { ...round, unknown: [...letters] };

  const rows = await readMessages(pool, [
    ...sent.map(({ messageId }) => messageId),
    ...letters.flatMap(({ incoming, isFirstDelivery }) => (isFirstDelivery ? [] : incoming.id)),
  ]);
  const candidates = sent.flatMap((one): Sent | [] => {
    const row = rows.get(one.messageId);
    return row ? { ...one, row } : [];
  });
  const deaths = new Map<string, NextDeath & { letter: Letter }>();
  const unrecorded: KeptMessage[] = [];
  for (const letter of letters) {
    const { mark, death, incoming } = letter;
    const verdict = recognize({ ...letter, isStored: rows.has(incoming.id) }, candidates);
    if (!verdict) {
      const isNamed = ({ messageId, route }: Sent) => messageId === mark?.messageId && route.queue === death.queue;
      round.unknown.push({ ...letter, marked: candidates.find(isNamed) });
      continue;
    }
    const { messageId, row } = verdict.letter;
    // Record the last attempt before the new failure overwrites it. Do this for duplicates too, since the previous process may have crashed
    // before recording the failure.
    if (!row.isErased) unrecorded.push(row);
    if (verdict.is === 'duplicate' || row.isErased)
      round.duplicates.push(rowOf(letter, { deaths: Infinity }, options, row));
    else if (deaths.has(messageId)) round.open.push(letter);
    else deaths.set(messageId, { ...nextDeathOf(letter, verdict.letter, options), letter });
  }

  const recording = { kinds, maxAttemptsOf: () => 1, record };
  await recordLastAttempts(unrecorded, recording);
  const settled = new Set(deaths.size > 0 ? await settleDeaths(pool, [...deaths.values()]) : []);
  const dead: KeptMessage[] = [];
  for (const [messageId, { letter, before, arrived, dead: outcome, retry }] of deaths) {
    const message = { ...before, body: arrived.body, asciiBody: undefined, content: undefined };
    const attempt = { message, endedAt: new Date(), durationMs: undefined };
    if (!settled.has(messageId)) round.open.push(letter);
    else if (retry) round.retried.push(messageId);
    else dead.push(messageAfter({ ...attempt, outcome: { state: 'dead', ...outcome } }));
  }
  await recordLastAttempts(dead, recording);
  return round;
}

function nextDeathOf(
  letter: Letter,
  { messageId, row, route: sent, isOfOperator, isUnknown }: Sent,
  options: StoreOptions,
): NextDeath {
  const route = routeAfter(sent, letter.death);
  const { message, stack, expiration, hasTime, diedAt, last, how, isParked } = letter.death;
  const death = { message, stack, expiration, hasTime, diedAt, last, how, isParked, ...route };
  // A retry that was canceled too late has no operation.
  const past = {
    deaths: row.cycle,
    isOfOperator: isOfOperator === true || (row.state === 'dead' && !isUnknown) || row.state === 'discarded',
  };
  const arrived = rowOf({ ...letter, death }, past, options, row);
  const dead = arrived.dead ?? { ...deadOf(death), title: undefined };
  const queueHash = queueHashOf(options.kind, route.queue);
  return { messageId, before: row, arrived, dead, hashes: letter.hashes, route, queueHash, retry: arrived.retry };
}
