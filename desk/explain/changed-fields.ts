// Deaths and retries change some headers of a letter. Those differ from recovered letters and live messages, but explain nothing.
import { rowsOf } from '../../db/pool.ts';
import { type Fields, isOfBody, isWithin } from '../../messages/fields/fields.ts';
import { changedFieldsOf } from '../fields/body.ts';
import { deadLetteringOf } from '../read/death.ts';
import type { SearchContext } from '../search/current.ts';
import { LETTER_COLUMNS, letterOfRow, type LetterRow } from '../store/letters.ts';
import type { SampledLetter } from './samples.ts';

/** Only a letter's framework knows which headers it changes. Letters with the same headers agree on that, so we read a few of each sort. */
const EXAMPLES = { perSort: 5, all: 200 };
/** In bytes. We recognize the framework of a larger letter by its headers alone. */
const LARGEST_BODY = 32 * 1024;

const READ = `
  select ${LETTER_COLUMNS}
    from (select message_id, virtual_host, body_hash, id_hash, death_hash, route, properties, read_from, chosen_queue,
                 case when octet_length(body) <= ${LARGEST_BODY} then body else '' end as body
            from ingestion.letters where message_id = any ($1::uuid[]) and body is not null) l`;

type Sample = readonly (SampledLetter & { fields: Fields; isRecovered: boolean })[];

/** Returns the kinds of the examples by their IDs. If there are too many sorts, the first letter of each is preferred. */
function examplesOf(sample: Sample): Map<string, string> {
  const counts = new Map<string, number>();
  const ranked = sample.flatMap(({ messageId, kind, queue, fields, isRecovered }) => {
    if (queue === null) return [];
    const sort = [kind, queue, isRecovered, ...[...fields.values.keys()].filter((name) => !isOfBody(name))].join();
    const rank = counts.get(sort) ?? 0;
    counts.set(sort, rank + 1);
    return rank < EXAMPLES.perSort ? { messageId, kind, rank } : [];
  });
  const examples = ranked.sort((a, b) => a.rank - b.rank).slice(0, EXAMPLES.all);
  return new Map(examples.map(({ messageId, kind }) => [messageId, kind]));
}

/** What the deaths and retries of some letters have done to them. */
export interface Changes {
  /** The fields that they have changed in at least one letter. */
  fields: string[];
  /** Whether a letter does not say how it had reached its queue. Its key and exchange are then those of its way to the dead-letter queue. */
  lacksRoute: boolean;
  /** Whether a service has published a letter to the dead-letter queue itself. It may have changed any header or property. */
  hasParked: boolean;
  /** Whether a letter has expired. It has then lost its property `expiration`. */
  hasExpired: boolean;
}

export async function readChanges({ pool, kinds }: SearchContext, sample: Sample): Promise<Changes> {
  const examples = examplesOf(sample);
  const letters = (await rowsOf<LetterRow>(pool, READ, [[...examples.keys()]])).map((row) => letterOfRow(row));
  const fields = letters.flatMap((letter) =>
    changedFieldsOf(letter, kinds.get(examples.get(letter.messageId) ?? '')?.sendsBack?.errorHeader),
  );
  return {
    fields: [...new Set(fields)],
    lacksRoute: letters.some(({ death }) => death.routingKey === undefined || death.exchange === undefined),
    hasParked: letters.some(({ headers, death }) => deadLetteringOf(headers, death.queue ?? '') === undefined),
    hasExpired: letters.some(({ death }) => death.basis === 'expiry'),
  };
}

function namesIn(all: readonly Fields[]): string[] {
  const names = new Set<string>();
  for (const { values } of all) for (const name of values.keys()) names.add(name);
  return [...names];
}

/** Removes these fields, and those within them. */
export function dropFields(all: readonly Fields[], dropped: readonly string[]): void {
  for (const name of namesIn(all))
    if (dropped.some((one) => isWithin(name, one))) for (const { values } of all) values.delete(name);
}

/** Whether a letter and a live message agree on a field, which includes that both lack it. */
function haveValueInCommon(name: string, letters: readonly Fields[], live: readonly Fields[]): boolean {
  const textOf = ({ values }: Fields) => JSON.stringify(values.get(name)?.map(String) ?? null);
  const ofLive = new Set(live.map(textOf));
  return letters.some((one) => ofLive.has(textOf(one)));
}

/** Lists the further fields in which letters differ from live messages only because they have died. The letters must still have all headers. */
export function changedSinceArrival(changes: Changes, all: readonly Fields[], live: readonly Fields[]): string[] {
  // A service may also park a message with a copy of an older `x-death`.
  const withoutDeath = all.filter(({ values }) => !values.has('header.x-death'));
  const letters = withoutDeath.length > 0 ? withoutDeath : all;
  const mayBeRewritten = changes.hasParked ? namesIn([...letters, ...live]).filter((name) => !isOfBody(name)) : [];
  return [
    'header.CC',
    ...(changes.lacksRoute ? ['key', 'exchange'] : []),
    ...(changes.hasExpired ? ['expiration'] : []),
    ...mayBeRewritten.filter((name) => !haveValueInCommon(name, letters, live)),
  ];
}
