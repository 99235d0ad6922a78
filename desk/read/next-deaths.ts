// Finds the deliveries that are letters which we have sent, and stores their deaths.
import { readUnknownMessages } from '../../db/destination/totals.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { type NextDeath, updateLetters } from '../store/arrivals.ts';
import { type KnownLetter, readKnownLetters } from '../store/lookalikes.ts';
import { routeAfter } from './death.ts';
import { asKnownLetter, deathToStore, type LetterStoreOptions, type ReadLetter } from './delivery.ts';
import type { Unknown } from './first-deaths.ts';
import { recognize } from './recognize.ts';

interface Round {
  unknown: Unknown[];
  /** This has the source of the known letter for each duplicate. */
  sourcesOfDuplicates: string[];
  /** These deliveries must be looked up again, because their letter has changed meanwhile. */
  open: ReadLetter[];
}

export async function storeNextDeaths(letters: readonly ReadLetter[], options: LetterStoreOptions): Promise<Round> {
  const { kind, pool } = options;
  const round: Round = { unknown: [], sourcesOfDuplicates: [], open: [] };
  const known = await readKnownLetters(pool, namesOf(kind), {
    marked: letters.flatMap(({ mark }) => mark?.messageId ?? []),
    alike: letters.flatMap(({ mark, hashes }) => (mark || hashes.id === undefined ? [] : hashes)),
    parked: letters.flatMap(({ mark, hashes, death }) => (!mark && death.isParked ? hashes : [])),
  });
  if (known.length === 0) return { ...round, unknown: [...letters] };

  const redelivered = letters.flatMap(({ letter, isFirstDelivery }) => (isFirstDelivery ? [] : letter.messageId));
  const unstored = redelivered.length > 0 ? await readUnknownMessages(pool, redelivered) : undefined;
  const byId = new Map(known.map((one): [string | undefined, KnownLetter] => [one.messageId, one]));
  const deaths = new Map<string, NextDeath & { read: ReadLetter }>();
  for (const read of letters) {
    const named = byId.get(read.mark?.messageId);
    const isStored = !read.isFirstDelivery && unstored?.has(read.letter.messageId) === false;
    // A delivery with our header can only be the letter that the header names.
    const verdict = recognize({ ...read, isStored }, read.mark ? [named ?? []].flat() : known);
    if (!verdict) round.unknown.push({ ...read, marked: named?.route.queue === read.death.queue ? named : undefined });
    else if (verdict.is === 'duplicate' || verdict.letter.row.isErased)
      round.sourcesOfDuplicates.push(verdict.letter.source);
    else if (deaths.has(verdict.letter.messageId)) round.open.push(read);
    else deaths.set(verdict.letter.messageId, { ...nextDeathOf(read, verdict.letter, options), read });
  }

  const stored = await updateLetters(pool, kind, [...deaths.values()]);
  for (const { letter } of stored) deaths.delete(letter.messageId);
  round.open.push(...[...deaths.values()].map(({ read }) => read));
  return round;
}

function nextDeathOf(read: ReadLetter, known: KnownLetter, options: LetterStoreOptions): NextDeath {
  const { messageId, row, route, isOfOperator, isUnknown } = known;
  const { message, stack, expiration, hasTime, diedAt, last, how, isParked } = read.death;
  const death = { message, stack, expiration, hasTime, diedAt, last, how, isParked, ...routeAfter(route, read.death) };
  const past = { deaths: row.cycle, isOfOperator: isOfOperator === true || (row.state === 'dead' && !isUnknown) };
  return { ...deathToStore(asKnownLetter(read, messageId, death), past, options), before: row };
}
